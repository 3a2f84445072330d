/** Rotation status and rotation steps. */
import { fromHex, toHex, type ClusterId, type Sha256Hex } from '@witan/core';
import { rotationText, type Approval, type RotationStep } from '@witan/manifest';
import {
  RotationService,
  type CaStatus,
  type RotationRecord,
  type SeedStatus,
} from '@witan/protocol';
import { approvalMessage } from '@witan/transport';
import type { Attempt } from '../connection/connector.ts';
import { ClientError } from '../errors.ts';
import {
  clusterIdFromWire,
  digestFromWire,
  plainText,
  joiningFromWire,
  type JoiningView,
} from '../wire.ts';
import { checkRoot, type Anchors } from '../connection/anchors.ts';

/** A step, as the cluster recorded it. */
export interface RecordedRotation {
  readonly number: number;
  /** The step in words. */
  readonly step: string;
  /** A secret's version, or the number of a CA; 0 for sealing keys. */
  readonly version: number;
  readonly transitionHash: string;
  /** SHA-256 of the owners' public keys, hex. */
  readonly approvedBy: readonly string[];
  readonly timeMs: number;
  readonly index: number;
}

/** The status of a CA rotation. */
export interface CaProgress {
  readonly phase: string;
  /** Number of the active CA; 0 for the original one. */
  readonly active: number;
  /** Number of keys whose newest valid certificate predates the latest step. */
  readonly holdersLeft: number;
  readonly workloadsLeft: readonly string[];
}

/** The status of a seed rotation. */
export interface SeedProgress {
  readonly phase: string;
  /** Number of the active seed; 1 for the bootstrap seed. */
  readonly number: number;
  /** The value that owners approve with `seed activate`: 64 hex digits, once it is recorded. */
  readonly commitment: string | undefined;
  /** Slots whose members are not known to hold the next seed. */
  readonly slotsLeft: readonly string[];
  /** Keys and secrets that still derive from a previous seed. */
  readonly neededBy: readonly string[];
  /** Workloads with running pods that are too old to follow. Absent if none, or not asked for. */
  readonly stranded?: readonly string[];
}

/** The status of all rotations, read from one consistent state. */
export interface RotationsAnswer extends JoiningView {
  readonly clusterId: ClusterId;
  readonly epoch: number;
  readonly transitionHash: Sha256Hex;
  /** The latest 4,096 steps. The next one is signed with the last `number`. */
  readonly records: readonly RecordedRotation[];
  readonly root: CaProgress;
  readonly meshCa: CaProgress;
  readonly seed: SeedProgress;
  /** Whether a new generation of sealing keys is still to begin. */
  readonly sealingPending: boolean;
}

/** The root CAs that clients of the workloads have to trust. */
export interface RootCertificates {
  /** DER: the active root CA, and a second one during a rotation. Empty from older replicas. */
  readonly certificates: readonly Uint8Array[];
  readonly isRotating: boolean;
}

/** A rotation step and its approvals. */
export interface RotateRequest {
  readonly clusterId: ClusterId;
  readonly previousTransition: Sha256Hex;
  /** Number of earlier steps that the owners saw. */
  readonly number: number;
  readonly step: RotationStep;
  /** Signatures over `rotationBytes` of exactly this step. */
  readonly approvals: readonly Approval[];
}

const TEXT_CHARS_MAX = 100;

/** @throws ClientError; errors of the channel */
export async function fetchRotations(
  attempt: Attempt,
  withStranded: boolean = false,
): Promise<RotationsAnswer> {
  const { connection, timeoutMs } = attempt;
  const wire = await connection.unary(
    RotationService.method.getRotations,
    { withStranded },
    { timeoutMs },
  );
  return {
    clusterId: clusterIdFromWire(wire.clusterId),
    epoch: Number(wire.epoch),
    transitionHash: digestFromWire('transition hash', wire.transitionHash),
    records: wire.records.map(recordFromWire),
    root: caFromWire(wire.root),
    meshCa: caFromWire(wire.meshCa),
    seed: seedFromWire(wire.seed),
    sealingPending: wire.sealingPending,
    ...joiningFromWire(wire),
  };
}

/** @throws ClientError CLIENT_PIN_MISMATCH unless the pinned root is active; channel errors */
export async function fetchRootCertificates(
  { connection, timeoutMs }: Attempt,
  anchors: Anchors,
): Promise<RootCertificates> {
  const wire = await connection.unary(RotationService.method.getRotations, {}, { timeoutMs });
  const [active] = wire.rootCertificates;
  if (active !== undefined) checkRoot(anchors.known.rootCertificate, active, []);
  const isRotating = caFromWire(wire.root).phase !== 'idle';
  return { certificates: wire.rootCertificates, isRotating };
}

/**
 * @param requestKey 16 bytes, the same for every attempt
 * @throws ClientError CLIENT_CONFLICT, CLIENT_REQUEST_REFUSED, and CLIENT_ANSWER_MALFORMED where
 *   another step is recorded; errors of the channel
 */
export async function sendRotation(
  attempt: Attempt,
  request: RotateRequest,
  requestKey: Uint8Array,
  anchors: Anchors,
): Promise<RecordedRotation> {
  const { connection, timeoutMs } = attempt;
  anchors.checkCluster(request.clusterId);
  const step = rotationText(request.step);
  const wire = await connection.unary(
    RotationService.method.rotate,
    {
      requestKey,
      previousTransition: fromHex(request.previousTransition),
      number: BigInt(request.number),
      step,
      approvals: request.approvals.map(approvalMessage),
    },
    { timeoutMs },
  );
  const record = wire.record === undefined ? undefined : recordFromWire(wire.record);
  if (record?.step !== step) {
    const fields = { part: 'rotation', expected: step, found: record?.step ?? '' };
    throw new ClientError('CLIENT_ANSWER_MALFORMED', fields);
  }
  return record;
}

function recordFromWire(wire: RotationRecord): RecordedRotation {
  return {
    number: Number(wire.number),
    step: plain(wire.step),
    version: Number(wire.version),
    transitionHash: toHex(wire.transitionHash),
    approvedBy: wire.approvedBy.map((fingerprint) => toHex(fingerprint)),
    timeMs: Number(wire.timeMs),
    index: Number(wire.index),
  };
}

function caFromWire(wire: CaStatus | undefined): CaProgress {
  return {
    phase: plain(wire?.phase ?? ''),
    active: Number(wire?.active ?? 0n),
    holdersLeft: Number(wire?.holdersLeft ?? 0n),
    workloadsLeft: wire?.workloadsLeft.map(plain) ?? [],
  };
}

function seedFromWire(wire: SeedStatus | undefined): SeedProgress {
  const commitment = wire?.commitment ?? new Uint8Array(0);
  return {
    phase: plain(wire?.phase ?? 'idle'),
    number: Number(wire?.number ?? 1n),
    commitment: commitment.byteLength === 32 ? toHex(commitment) : undefined,
    slotsLeft: wire?.slotsLeft.map(plain) ?? [],
    neededBy: wire?.neededBy.map(plain) ?? [],
    ...(wire !== undefined && wire.stranded.length > 0 && { stranded: wire.stranded.map(plain) }),
  };
}

/** Text for a terminal: short, and without control characters. */
function plain(text: string): string {
  return plainText(text, TEXT_CHARS_MAX);
}
