/**
 * The Coordinator builds that a pod accepts, if its initdata names owners instead of builds. The
 * clients of one process share an instance, so that a retired build stays refused.
 */
import { isDeepStrictEqual } from 'node:util';
import type { ClusterId } from '@witan/core';
import { nodeCrypto } from '@witan/keys';
import type { ClusterBinding, Floor } from '@witan/manifest';
import { TransportError, type ChannelVerifier, type ConnectOptions } from '@witan/transport';
import type { Connection } from './connector.ts';
import {
  coordinatorVerifier,
  type AppraisalSettings,
  type CoordinatorClaims,
} from './coordinator-verifier.ts';
import { ClientError } from './errors.ts';
import { fetchNewest } from './history-excerpt.ts';
import { askAsWorkload } from './history.ts';
import { followOwners, readApproved, type Approved, type AskPage } from './owner-history.ts';
import type { Connected } from './stalls.ts';

/** Opens one connection, whose peer has passed the verifier in the options. */
export type Dial = (
  options: ConnectOptions<CoordinatorClaims>,
) => Promise<Connected<CoordinatorClaims>>;

/** Accepts any peer. Use the channel only for data that needs no trust. */
export const UNVERIFIED: ChannelVerifier<CoordinatorClaims> = {
  evidenceTypes: ['snp', 'tdx'],
  verify: () =>
    Promise.resolve({ ok: true, claims: undefined, validUntilMs: Number.MAX_SAFE_INTEGER }),
};

export class ApprovedBuilds {
  #known: Approved;
  readonly #open = new Set<Connection>();

  constructor({ approvers, checkpoint, clusterId }: ClusterBinding) {
    this.#known = { coordinators: [], approvers, checkpoint, clusterId };
  }

  /** The cluster whose owners approved the builds. They must not serve the pod for another one. */
  get clusterId(): ClusterId | undefined {
    return this.#known.clusterId;
  }

  /**
   * Connects to a Coordinator of an approved build. A peer of an unknown build is asked for the
   * history and nothing else, and its evidence is then appraised against what the owners signed.
   *
   * @param leftMs timeout for connecting and reading the history
   * @throws ClientError as `followOwners`; RemoteError, TransportError
   */
  async connect(
    dial: Dial,
    options: ConnectOptions<CoordinatorClaims>,
    settings: AppraisalSettings,
    leftMs: number,
  ): ReturnType<Dial> {
    const endsAtMs = performance.now() + leftMs;
    const before = this.#known;
    let followed: Approved | undefined;
    let isHandshake = true;
    let refusal = new TransportError('CONNECTION_CLOSED');
    const verify: typeof UNVERIFIED.verify = async (request) => {
      const { coordinators } = followed ?? this.#known;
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
    if (connection.peer.claims === undefined) {
      try {
        followed = await this.#follow(connection, endsAtMs, settings);
        if (!(await connection.reverify())) throw refusal;
        // Not earlier: owners do not sign the newest transition itself, so any peer can alter it.
        this.#advance(followed);
        followed = undefined;
      } catch (error) {
        connection.close('not approved');
        throw error;
      }
    }
    // Another connection may have brought a later manifest in the meantime.
    if (this.#known !== before && !(await connection.reverify())) throw refusal;
    this.#open.add(connection);
    void connection.closed.then(() => this.#open.delete(connection));
    return connected;
  }

  /**
   * Adopts the manifest that an approved Coordinator has sent. An older state is ignored, because
   * the host can start an approved build on old disks.
   *
   * @param isAfterLoss the owners have given up the state that was known so far
   * @throws ClientError CLIENT_MANIFEST_INVALID
   */
  learn(floor: Floor, manifest: Uint8Array, isAfterLoss: boolean = false): void {
    const { clusterId, generation, transitionHash } = floor;
    const approved = readApproved(manifest, nodeCrypto);
    const next = { ...approved, clusterId, checkpoint: { generation, transitionHash } };
    this.#advance(next, isAfterLoss);
  }

  async #follow(
    connection: Connection,
    endsAtMs: number,
    { crypto }: AppraisalSettings,
  ): Promise<Approved> {
    const newest = await fetchNewest(connection, Math.max(1, endsAtMs - performance.now()));
    const pages = pagesOf(connection, endsAtMs);
    try {
      return await followOwners(this.#known, pages, crypto, newest);
    } catch (error) {
      if (newest === undefined || !(error instanceof ClientError)) throw error;
      // The replica may only be lagging, so ask again with a quorum read.
      return await followOwners(this.#known, pages, crypto);
    }
  }

  #advance(next: Approved, isAfterLoss = false): void {
    const { clusterId = next.clusterId, checkpoint } = this.#known;
    const isOlder = (next.checkpoint?.generation ?? 0) < (checkpoint?.generation ?? 0);
    if (clusterId !== next.clusterId || (isOlder && !isAfterLoss)) return;
    if (isDeepStrictEqual(next, this.#known)) return;
    this.#known = next;
    for (const connection of this.#open) void connection.reverify();
  }
}

function pagesOf(connection: Connection, endsAtMs: number): AskPage {
  return (from, to, withManifests) => {
    const timeoutMs = endsAtMs - performance.now();
    if (timeoutMs <= 0) throw new TransportError('CALL_DEADLINE_EXCEEDED');
    return askAsWorkload(
      connection,
      { fromGeneration: BigInt(from), toGeneration: BigInt(to), withManifests },
      { timeoutMs },
    );
  };
}
