/** Connects a pod to a Coordinator whose build it may not know yet (I12). */
import { VERIFIABLE_TYPES } from '@witan/attestation';
import {
  RemoteError,
  TransportError,
  type ChannelVerifier,
  type ConnectOptions,
} from '@witan/transport';
import type { Approved, ApprovedBuilds } from '../trust/approved-builds.ts';
import type { Connection } from './connector.ts';
import {
  coordinatorVerifier,
  type AppraisalSettings,
  type CoordinatorClaims,
} from '../trust/coordinator-verifier.ts';
import { ClientError } from '../errors.ts';
import { failureOf } from './failures.ts';
import { fetchNewest } from './history-excerpt.ts';
import { askAsWorkload, pagesOf } from './history.ts';
import { followOwners } from '../trust/owner-history.ts';
import type { Connected } from './stalls.ts';

/** Opens one connection, whose peer has passed the verifier in the options. */
export type Dial = (
  options: ConnectOptions<CoordinatorClaims>,
) => Promise<Connected<CoordinatorClaims>>;

/** Accepts any peer. Use the channel only for data that needs no trust. */
export const UNVERIFIED: ChannelVerifier<CoordinatorClaims> = {
  evidenceTypes: VERIFIABLE_TYPES,
  verify: () =>
    Promise.resolve({ ok: true, claims: undefined, validUntilMs: Number.MAX_SAFE_INTEGER }),
};

/**
 * Connects to a Coordinator of an approved build. A peer of an unknown build is asked for the
 * history and nothing else, and its evidence is then appraised against what the owners signed.
 *
 * @param leftMs timeout for connecting and reading the history
 * @throws ClientError as `followOwners`; RemoteError, TransportError
 */
export async function connectApproved(
  builds: ApprovedBuilds,
  dial: Dial,
  options: ConnectOptions<CoordinatorClaims>,
  settings: AppraisalSettings,
  leftMs: number,
): ReturnType<Dial> {
  const endsAtMs = performance.now() + leftMs;
  const before = builds.known;
  let followed: Approved | undefined;
  let isHandshake = true;
  let refusal = new TransportError('CONNECTION_CLOSED');
  const verify: typeof UNVERIFIED.verify = async (request) => {
    const { coordinators } = followed ?? builds.known;
    const verdict = await coordinatorVerifier(coordinators, settings).verify(request);
    if (verdict.ok) return verdict;
    if (isHandshake) return await UNVERIFIED.verify(request);
    const fields = { verifierCode: verdict.code, detail: verdict.detail };
    refusal = new TransportError('EVIDENCE_REFUSED', 'the build is not approved', fields);
    return verdict;
  };
  const connected = await dial({ ...options, verifier: { ...UNVERIFIED, verify } });
  const { connection } = connected;
  isHandshake = false;
  if (connection.peer.claims === undefined || builds.needsHistory) {
    try {
      // The peer can delay its response until the pod has learned that the signers were removed.
      let from: Approved;
      do {
        from = builds.known;
        followed = await follow(from, connection, endsAtMs, settings);
        if (!(await connection.reverify())) throw refusal;
      } while (builds.known !== from);
      // Not earlier: owners do not sign the newest transition itself, so any peer can alter it.
      builds.advance(followed);
      followed = undefined;
    } catch (error) {
      connection.close('not approved');
      throw withoutAuthority(error, connected.endpoint);
    }
  }
  // Another connection may have brought a later manifest in the meantime.
  if (builds.known !== before && !(await connection.reverify())) throw refusal;
  void connection.closed.then(builds.onChange(() => void connection.reverify()));
  return connected;
}

/** Callers act on a refusal, such as by fencing a volume, but anyone can send this one. */
function withoutAuthority(error: unknown, endpoint: string): unknown {
  if (!(error instanceof RemoteError)) return error;
  if (failureOf(error, endpoint).error.code !== 'CLIENT_REQUEST_REFUSED') return error;
  const fields = { endpoint, expected: 'the history', found: error.detail?.code ?? error.status };
  return new ClientError('CLIENT_HISTORY_UNAPPROVED', fields, error);
}

async function follow(
  known: Approved,
  connection: Connection,
  endsAtMs: number,
  { crypto }: AppraisalSettings,
): Promise<Approved> {
  const newest = await fetchNewest(connection, Math.max(1, endsAtMs - performance.now()));
  const pages = pagesOf(askAsWorkload, connection, endsAtMs);
  try {
    return await followOwners(known, pages, crypto, newest);
  } catch (error) {
    if (newest === undefined || !(error instanceof ClientError)) throw error;
    // The replica may only be lagging, so ask again with a quorum read.
    return await followOwners(known, pages, crypto);
  }
}
