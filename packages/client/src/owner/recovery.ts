/**
 * Full recovery: submits an owner's share and reads the progress. Responses come from one attested
 * replica without a cluster, so they are unsigned and do not raise the floor. The result is
 * verified afterwards through the deployment, its history and its high-water mark.
 */
import { fromHex, toHex, type ClusterId, type Secret, type Sha256Hex } from '@witan/core';
import {
  decodeRecoveryHeaderUnverified,
  encodeFloor,
  ManifestError,
  type Floor,
  type RecoveryHeader,
  type Approval,
} from '@witan/manifest';
import {
  RecoveryProgress_SeedSource,
  RecoveryService,
  type GetRecoveryResponse,
  type RecoveryProgress as WireProgress,
} from '@witan/protocol';
import { approvalMessage, packManifest, unpackManifest } from '@witan/transport';
import type { Anchors } from '../connection/anchors.ts';
import type { Attempt } from '../connection/connector.ts';
import { ClientError } from '../errors.ts';
import { clusterIdFromWire, plainText } from '../wire.ts';

/** An owner's share and authorisation. */
export interface ShareSubmission {
  /** As `keys`, encodeShare makes it. */
  readonly share: Secret;
  /** The newest state that the owner has seen. The cluster never recovers to an older one (I6). */
  readonly floor: Floor | undefined;
  /** Slots that the owner gives up: recovery proceeds without their state. */
  readonly acceptMissing: readonly string[];
  /** The replica must pass no secret on: the owner accepts only certain machines (I12). */
  readonly noForwarding?: boolean;
  /** Also hand the share to every other endpoint that passes attestation, as far as it answers. */
  readonly toAllEndpoints?: boolean;
  /** A manifest to activate during recovery, replacing the previous one. */
  readonly nextManifest?: {
    readonly manifest: Uint8Array;
    readonly approvals: readonly Approval[];
  };
}

/** The reason why a cluster is still sealed, for display. */
export interface RecoveryObstacleView {
  /** Such as SHARES_MISSING, STATE_MISSING, BELOW_FLOOR; see docs/operate/recovery.md. */
  readonly code: string;
  readonly slots: readonly string[];
  readonly expected: string;
  readonly found: string;
  /** SHA-256 of the public key of the owner whose floor blocks the recovery, hex. */
  readonly owner: string;
}

/** The progress of a recovery, as one replica sees it. */
export interface RecoveryView {
  /** Hex; empty while no replica says which cluster it was. */
  readonly clusterId: string;
  readonly shares: {
    readonly received: number;
    /** 0 while no recovery header is known. */
    readonly threshold: number;
    /** Fingerprints of owners, hex. */
    readonly owners: readonly string[];
    readonly missing: readonly string[];
  };
  /** The source of the seed; `none` until it is available. */
  readonly seed: 'none' | 'memory' | 'shares' | 'provider';
  /** Slots of the best known state's configuration, and those that have answered. */
  readonly expected: readonly string[];
  readonly answered: readonly string[];
  readonly best?: {
    readonly epoch: number;
    readonly term: number;
    readonly index: number;
    readonly generation: number;
    readonly transitionHash: string;
    /** Whether it was read with the seed; otherwise it is what disks claim. */
    readonly verified: boolean;
  };
  readonly givenUp: readonly { readonly slot: string; readonly owners: readonly string[] }[];
  /** Absent once nothing blocks the recovery. */
  readonly obstacle?: RecoveryObstacleView;
}

/** The result of submitting a share. */
export interface SubmittedShare {
  readonly endpoint: string;
  /** Whose share it is, hex. */
  readonly owner: string;
  readonly progress: RecoveryView | undefined;
}

const SEEDS: Readonly<Record<RecoveryProgress_SeedSource, RecoveryView['seed']>> = {
  [RecoveryProgress_SeedSource.UNSPECIFIED]: 'none',
  [RecoveryProgress_SeedSource.MEMORY]: 'memory',
  [RecoveryProgress_SeedSource.SHARES]: 'shares',
  [RecoveryProgress_SeedSource.PROVIDER]: 'provider',
};
const TEXT_CHARS_MAX = 300;
const LIST_MAX = 64;

/**
 * Submits a share to an attested replica (I1) that names the expected cluster (I12).
 *
 * @throws ClientError CLIENT_OTHER_CLUSTER, CLIENT_NOT_SERVED; RemoteError, TransportError
 */
export async function sendShare(
  attempt: Attempt,
  submission: ShareSubmission,
  anchors: Anchors,
): Promise<SubmittedShare> {
  const { connection, endpoint, timeoutMs } = attempt;
  const recovering = (await fetchRecovery(attempt, anchors))?.clusterId ?? '';
  const { clusterId: joined } = connection.peer;
  if (joined !== undefined) anchors.checkCluster(clusterIdFromWire(joined));
  // It could not check the share yet, and might join another cluster next.
  else if (recovering === '') throw new ClientError('CLIENT_NOT_SERVED', { endpoint });
  const { floor, share, acceptMissing, nextManifest } = submission;
  // A copy, because the message outlives the call; wiped when the answer is here.
  const bytes = Uint8Array.from(share.expose());
  try {
    const wire = await connection.unary(
      RecoveryService.method.submitShare,
      {
        share: bytes,
        floor: floor === undefined ? new Uint8Array(0) : encodeFloor(floor),
        acceptMissing: [...acceptMissing],
        noForwarding: submission.noForwarding === true,
        ...(nextManifest && {
          nextManifest: {
            manifest: await packManifest(Uint8Array.from(nextManifest.manifest)),
            approvals: nextManifest.approvals.map(approvalMessage),
          },
        }),
      },
      { timeoutMs },
    );
    return { endpoint, owner: toHex(wire.owner), progress: recoveryView(wire.progress) };
  } finally {
    bytes.fill(0);
  }
}

/**
 * @returns undefined where no recovery is under way
 * @throws ClientError CLIENT_OTHER_CLUSTER; RemoteError, TransportError
 */
export async function fetchRecovery(
  attempt: Attempt,
  anchors: Anchors,
): Promise<RecoveryView | undefined> {
  const { progress } = await askRecovery(attempt, anchors);
  return recoveryView(progress);
}

/**
 * See `Client.getRecoveredManifest`.
 *
 * @returns `idle` if the replica is not recovering
 * @throws as `fetchRecovery`
 */
export async function fetchRecoveredManifest(
  attempt: Attempt,
  anchors: Anchors,
  transition: Sha256Hex,
): Promise<Uint8Array | 'sealed' | 'idle' | 'too-old'> {
  const request = { manifestOf: fromHex(transition) };
  const { progress, manifest } = await askRecovery(attempt, anchors, request);
  if (progress === undefined) return 'idle';
  if (manifest === undefined) return 'too-old';
  return manifest.byteLength === 0 ? 'sealed' : await unpackManifest(manifest);
}

async function askRecovery(
  { connection, timeoutMs }: Attempt,
  anchors: Anchors,
  request: { readonly manifestOf?: Uint8Array } = {},
): Promise<GetRecoveryResponse> {
  const wire = await connection.unary(RecoveryService.method.getRecovery, request, { timeoutMs });
  const { progress } = wire;
  // A genuine replica with the disk of another cluster: what it says is about that cluster.
  if (progress !== undefined && progress.clusterId.byteLength > 0) {
    anchors.checkCluster(clusterIdFromWire(progress.clusterId));
  }
  return wire;
}

/**
 * The newest recovery header on the disks of a sealed cluster. A host can forge it; the owner, and
 * then the cluster, detect that from its contents.
 *
 * @returns undefined if there is none
 * @throws ClientError CLIENT_OTHER_CLUSTER; RemoteError, TransportError
 */
export async function fetchRecoveryHeader(
  attempt: Attempt,
  anchors: Anchors,
  cluster: ClusterId,
): Promise<RecoveryHeader | undefined> {
  const { recoveryHeaders } = await askRecovery(attempt, anchors);
  const headers = recoveryHeaders.slice(0, LIST_MAX).flatMap((bytes) => decodedHeader(bytes));
  return headers
    .filter(({ clusterId }) => clusterId === cluster)
    .toSorted((left, right) => right.resharing - left.resharing)[0];
}

function decodedHeader(bytes: Uint8Array): readonly RecoveryHeader[] {
  try {
    return [decodeRecoveryHeaderUnverified(bytes)];
  } catch (error) {
    if (error instanceof ManifestError) return [];
    throw error;
  }
}

/**
 * Converts a progress message for display.
 *
 * @throws ClientError CLIENT_ANSWER_MALFORMED
 */
export function recoveryView(wire: WireProgress | undefined): RecoveryView | undefined {
  if (wire === undefined) return undefined;
  const { obstacle, bestEpoch } = wire;
  const seed = SEEDS[wire.seed];
  if (seed === undefined) throw new ClientError('CLIENT_ANSWER_MALFORMED', { part: 'recovery' });
  return {
    clusterId: toHex(wire.clusterId),
    shares: {
      received: wire.sharesReceived,
      threshold: wire.sharesThreshold,
      owners: digests(wire.owners),
      missing: digests(wire.ownersMissing),
    },
    seed,
    expected: texts(wire.slotsExpected),
    answered: texts(wire.slotsAnswered),
    ...(bestEpoch === 0n
      ? {}
      : {
          best: {
            epoch: Number(bestEpoch),
            term: Number(wire.bestTerm),
            index: Number(wire.bestIndex),
            generation: Number(wire.bestGeneration),
            transitionHash: toHex(wire.bestTransitionHash),
            verified: wire.bestVerified,
          },
        }),
    givenUp: wire.givenUp
      .slice(0, LIST_MAX)
      .map(({ slot, owners }) => ({ slot: plain(slot), owners: digests(owners) })),
    ...(obstacle === undefined
      ? {}
      : {
          obstacle: {
            code: plain(obstacle.code),
            slots: texts(obstacle.slots),
            expected: plain(obstacle.expected),
            found: plain(obstacle.found),
            owner: toHex(obstacle.owner),
          },
        }),
  };
}

function digests(list: readonly Uint8Array[]): readonly string[] {
  return list.slice(0, LIST_MAX).map(toHex);
}

function texts(list: readonly string[]): readonly string[] {
  return list.slice(0, LIST_MAX).map(plain);
}

/** Text for a terminal: short, and without control characters. */
function plain(text: string): string {
  return plainText(text, TEXT_CHARS_MAX);
}
