/** Sets a manifest, and verifies that the cluster recorded exactly that. */
import { fromHex, type ClusterId, type Sha256Hex } from '@witan/core';
import {
  encodeAttachments,
  isTransitionSignatureValid,
  transitionHash,
  statementIn,
  scopesAt,
  type Approval,
  type Attachments,
  type HighWaterMark,
  type RecoveryHeader,
  type SignedTransition,
  type ValidatedManifest,
  type Transition,
} from '@witan/manifest';
import { UserService } from '@witan/protocol';
import { approvalMessage, packManifest, RemoteError } from '@witan/transport';
import type { Anchors } from '../connection/anchors.ts';
import { checkAuthorities } from '../trust/certificates.ts';
import type { Attempt } from '../connection/connector.ts';
import { checkListed, type AppraisalSettings } from '../trust/coordinator-verifier.ts';
import { isSimulated } from '../responses/deployment.ts';
import { ClientError } from '../errors.ts';
import { recoveryHeaderFromWire } from '../responses/recovery-shares.ts';
import { markFromWire, transitionFromWire } from '../wire.ts';
import type { SeenManifest } from '../responses/to-record.ts';

/** A manifest change and its approvals. */
export interface SetManifestRequest {
  readonly clusterId: ClusterId;
  /** Hash of the transition that the change builds on; `NO_TRANSITION` for the first manifest. */
  readonly previousTransition: Sha256Hex;
  readonly manifest: ValidatedManifest;
  /** The content of the manifest's revisions that the cluster does not have yet. */
  readonly attachments?: Attachments | undefined;
  /** Signatures over `approvalBytes` of exactly this change, or scoped approvals. */
  readonly approvals: readonly Approval[];
}

/** The change as the cluster recorded it. */
export interface SetManifestResult {
  readonly transition: SignedTransition;
  readonly transitionHash: Sha256Hex;
  /** DER. */
  readonly rootCertificate: Uint8Array;
  /** DER. */
  readonly meshCaCertificate: Uint8Array;
  readonly historyPublicKey: Uint8Array;
  readonly mark: HighWaterMark;
  readonly simulated: boolean;
  /**
   * The owners' encrypted shares; absent where no owner holds one, or where another update
   * has followed already.
   */
  readonly recoveryHeader?: RecoveryHeader;
}

/**
 * @param requestKey 16 bytes, the same for every attempt
 * @throws ClientError; RemoteError, TransportError
 */
export async function sendManifest(
  attempt: Attempt,
  request: SetManifestRequest,
  requestKey: Uint8Array,
  anchors: Anchors,
  settings: AppraisalSettings,
): Promise<SetManifestResult> {
  const { connection, timeoutMs } = attempt;
  const { manifest, clusterId } = request;
  anchors.checkCluster(clusterId);
  // Only a Coordinator that the manifest lists may learn it.
  await checkListed(connection.peer, manifest.coordinators, settings);
  const wire = await connection.unary(
    UserService.method.setManifest,
    {
      requestKey,
      manifest: await packManifest(manifest.bytes),
      attachments: encodeAttachments(request.attachments),
      previousTransition: fromHex(request.previousTransition),
      approvals: request.approvals.map(approvalMessage),
    },
    { timeoutMs },
  );
  const transition = transitionFromWire(wire.transition);
  const { mark } = markFromWire(wire.highWaterMark);
  const hash = transitionHash(transition.transition, settings.crypto);
  checkTransition(transition, request, wire.historyPublicKey, settings);
  checkMark(mark, transition, hash);
  checkAuthorities(wire.rootCertificate, wire.meshCaCertificate);
  const simulated =
    isSimulated(manifest, wire.rootCertificate) ||
    connection.peer.claims?.claims.simulated === true;
  const isNewest = mark.generation === transition.transition.generation;
  const header = isNewest
    ? recoveryHeaderFromWire(wire.recoveryHeader, clusterId, manifest)
    : undefined;
  return {
    transition,
    transitionHash: hash,
    rootCertificate: wire.rootCertificate,
    meshCaCertificate: wire.meshCaCertificate,
    historyPublicKey: wire.historyPublicKey,
    mark,
    simulated,
    ...(header === undefined ? {} : { recoveryHeader: header }),
  };
}

/** The manifest to store. After a scoped update, only `getDeployment` tells the merged one. */
export function seenAfter(
  request: SetManifestRequest,
  result: SetManifestResult,
): SeenManifest | undefined {
  if (statementIn(request) !== undefined) return undefined;
  const anchor = { ...result.transition.transition, transitionHash: result.transitionHash };
  return { mark: result.mark, manifest: request.manifest, scopes: scopesAt(anchor) };
}

/** A manifest that is not fully approved yet. */
export interface CheckManifestRequest extends Pick<SetManifestRequest, 'manifest' | 'approvals'> {
  /** Fingerprints of all owners who will approve; empty if that is not known. */
  readonly signers: readonly Sha256Hex[];
}

/**
 * @returns what the replica could not check
 * @throws ClientError; RemoteError, TransportError
 */
export async function askAboutManifest(
  { connection, timeoutMs }: Attempt,
  { manifest, approvals, signers }: CheckManifestRequest,
  settings: AppraisalSettings,
): Promise<readonly string[]> {
  await checkListed(connection.peer, manifest.coordinators, settings);
  const request = {
    manifest: await packManifest(manifest.bytes),
    approvals: approvals.map(approvalMessage),
    signers: signers.map((one) => fromHex(one)),
  };
  try {
    return (await connection.unary(UserService.method.checkManifest, request, { timeoutMs }))
      .unchecked;
  } catch (error) {
    if (!(error instanceof RemoteError) || error.status !== 'UNIMPLEMENTED') throw error;
    return ['the rules of Coordinators older than 0.3.0, which have no dry run'];
  }
}

function checkTransition(
  signed: SignedTransition,
  request: SetManifestRequest,
  historyPublicKey: Uint8Array,
  { crypto }: AppraisalSettings,
): void {
  const { transition } = signed;
  const pairs: readonly (readonly [string, string, string])[] = [
    ['cluster id', request.clusterId, transition.clusterId],
    ...signedParts(request, transition),
    ['approvals', ownersOf(request.approvals), ownersOf(transition.approvals)],
  ];
  for (const [part, expected, found] of pairs) {
    if (expected === found) continue;
    throw new ClientError('CLIENT_TRANSITION_INVALID', { part, expected, found });
  }
  if (!isTransitionSignatureValid(signed, historyPublicKey, crypto)) {
    const fields = {
      part: 'signature',
      expected: 'a signature by the history key',
      found: 'another',
    };
    throw new ClientError('CLIENT_TRANSITION_INVALID', fields);
  }
}

/** What was signed, and what the transition has instead. The leader merges a scoped update. */
export function signedParts(
  request: Pick<SetManifestRequest, 'manifest' | 'previousTransition' | 'approvals'>,
  transition: Transition,
): readonly (readonly [string, string, string])[] {
  const statement = statementIn(request);
  if (statement !== undefined)
    return [['scope', JSON.stringify(statement), JSON.stringify(statementIn(transition) ?? {})]];
  return [
    ['manifest digest', request.manifest.digest, transition.manifestDigest],
    ['previous transition', request.previousTransition, transition.previous],
  ];
}

function ownersOf(approvals: readonly Approval[]): string {
  const owners = new Set(approvals.map(({ ownerFingerprint }) => ownerFingerprint));
  return [...owners].toSorted().join(',');
}

/** The mark is at least as new as the change; another update may have followed already. */
function checkMark(mark: HighWaterMark, { transition }: SignedTransition, hash: Sha256Hex): void {
  const { generation, transitionHash: newest } = mark;
  if (generation > transition.generation && mark.clusterId === transition.clusterId) return;
  if (generation === transition.generation && newest === hash) return;
  const fields = { part: 'high-water mark', expected: hash, found: newest };
  throw new ClientError('CLIENT_TRANSITION_INVALID', fields);
}
