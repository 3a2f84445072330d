/**
 * The checkpoint that a floor keeper stores for a cluster (I6): the highest mark, the recovery that
 * began its epoch, and the replica that wrote it. Two partitioned groups of replicas can both
 * recover into the same epoch; the recovery hash identifies which one wrote the checkpoint.
 */
import { field, slotName, type Crypto, type Sha256Hex, type SlotName } from '@witan/core';
import { ManifestError } from '../errors.ts';
import { MARK, type Floor, type HighWaterMark } from './high-water-mark.ts';
import type { SignedRecovery } from '../recovery/recovery.ts';
import { labelled, signedFormat, type SignedFormat } from '../records.ts';

const RECORD_BYTES_MAX = 768;

/** The floor keeper's checkpoint, without its signature. */
export interface FloorCheckpoint {
  readonly mark: HighWaterMark;
  /** Hash of the recovery record that began the mark's epoch; `NO_TRANSITION` in the first. */
  readonly recovery: Sha256Hex;
  readonly writtenBy: SlotName;
}

/** A checkpoint signed by the cluster's history key. */
export interface SignedFloorCheckpoint {
  readonly kept: FloorCheckpoint;
  /** ECDSA P-256 with SHA-256 over `floorCheckpointBytes`, r || s, 64 bytes. */
  readonly signature: Uint8Array;
}

const CODEC = labelled<FloorCheckpoint>('witan/kept-mark/v1', {
  mark: MARK,
  recovery: field.digest,
  writtenBy: field.slot,
});

type Format = SignedFormat<'kept', FloorCheckpoint>;
const FORMAT: Format = signedFormat('kept mark', 'kept', RECORD_BYTES_MAX, CODEC);

/** The exact bytes that the history key signs. */
export const floorCheckpointBytes: Format['bytes'] = FORMAT.bytes;

/** Canonical encoding of a checkpoint and its signature, as stored by the floor keeper. */
export const encodeFloorCheckpoint: Format['encode'] = FORMAT.encode;

/** @throws ManifestError RECORD_MALFORMED */
export const decodeFloorCheckpoint: Format['decode'] = FORMAT.decode;

/**
 * @param historyPublicKeys DER SubjectPublicKeyInfo; one for each seed that the cluster has had
 * @returns the checkpoint, verified to be signed by one of these keys
 * @throws ManifestError MARK_SIGNATURE_INVALID
 */
export function verifyFloorCheckpoint(
  signed: SignedFloorCheckpoint,
  historyPublicKeys: readonly Uint8Array[],
  crypto: Crypto,
): FloorCheckpoint {
  if (historyPublicKeys.some((key) => FORMAT.isValid(signed, key, crypto))) return signed.kept;
  throw new ManifestError('MARK_SIGNATURE_INVALID', {
    path: 'kept mark',
    expected: 'a signature by a history key of the cluster',
    found: 'another signature',
  });
}

/**
 * Pseudo-slot for the floor keeper in a recovery's accepted missing slots. With it, owners unseal
 * the cluster although the floor keeper is unreachable or its checkpoint is ahead of every disk.
 */
export const FLOOR_KEEPER_GIVEN_UP: SlotName = slotName('floor-keeper');

/** The parts of a state that are compared with a checkpoint. */
export interface ComparableState extends Pick<Floor, 'clusterId' | 'epoch' | 'commitIndex'> {
  /** Hash of the newest recovery; `NO_TRANSITION` for none. */
  readonly recoveryHead: Sha256Hex;
  /** All recoveries, oldest first. */
  readonly recoveries: readonly SignedRecovery[];
}

/** Result of comparing a state with a checkpoint. */
export type CheckpointRelation =
  /** The state includes everything up to the checkpoint. */
  | 'covers'
  /** The state is an earlier one of the same recovery. */
  | 'behind'
  /** The checkpoint is from another recovery, from which this state does not descend. */
  | 'apart';

/**
 * A later epoch covers the checkpoint only if it was recovered from a state that did. Its own index
 * proves nothing, because an epoch recovered from an old copy also keeps counting up.
 */
export function relationToKept(
  state: ComparableState,
  { mark, recovery }: FloorCheckpoint,
): CheckpointRelation {
  if (state.clusterId !== mark.clusterId || state.epoch < mark.epoch) return 'apart';
  if (state.epoch === mark.epoch) {
    if (state.recoveryHead !== recovery) return 'apart';
    return state.commitIndex >= mark.commitIndex ? 'covers' : 'behind';
  }
  const next = state.recoveries.find((signed) => signed.recovery.epoch > mark.epoch)?.recovery;
  const goesOn =
    next !== undefined &&
    next.previous === recovery &&
    next.from.epoch === mark.epoch &&
    next.from.index >= mark.commitIndex;
  return goesOn ? 'covers' : 'apart';
}

/**
 * Whether owners overrode the floor keeper in any recovery from the checkpoint's epoch up to the
 * state's.
 */
export function isKeeperOverruled(
  { recoveries }: ComparableState,
  { mark }: FloorCheckpoint,
): boolean {
  return recoveries.some(
    ({ recovery }) =>
      recovery.epoch >= mark.epoch && recovery.acceptedMissing.includes(FLOOR_KEEPER_GIVEN_UP),
  );
}
