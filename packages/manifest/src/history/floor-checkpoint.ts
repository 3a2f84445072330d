/**
 * The checkpoint that a floor keeper stores for a cluster (I6): the highest mark, the recovery that
 * began its epoch, and the replica that wrote it. Two partitioned groups of replicas can both
 * recover into the same epoch; the recovery hash identifies which one wrote the checkpoint.
 */
import {
  CanonicalWriter,
  sha256Hex,
  slotName,
  type Crypto,
  type Sha256Hex,
  type SlotName,
} from '@witan/core';
import { ManifestError } from '../errors.ts';
import {
  highWaterMarkBytes,
  readHighWaterMark,
  type Floor,
  type HighWaterMark,
} from './high-water-mark.ts';
import type { SignedRecovery } from '../recovery/recovery.ts';
import { decodeRecord, expectLabel, readDigest, SIGNATURE_BYTES, writeDigest } from '../records.ts';

const LABEL = 'witan/kept-mark/v1';
const RECORD_BYTES_MAX = 768;
const SLOT_BYTES_MAX = 63;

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

/** The exact bytes that the history key signs. */
export function floorCheckpointBytes({ mark, recovery, writtenBy }: FloorCheckpoint): Uint8Array {
  const writer = new CanonicalWriter().text(LABEL).fixed(highWaterMarkBytes(mark));
  writeDigest(writer, recovery);
  return writer.text(writtenBy).finish();
}

/** Canonical encoding of a checkpoint and its signature, as stored by the floor keeper. */
export function encodeFloorCheckpoint({ kept, signature }: SignedFloorCheckpoint): Uint8Array {
  return new CanonicalWriter().fixed(floorCheckpointBytes(kept)).bytes(signature).finish();
}

/** @throws ManifestError RECORD_MALFORMED */
export function decodeFloorCheckpoint(bytes: Uint8Array): SignedFloorCheckpoint {
  return decodeRecord('kept mark', bytes, RECORD_BYTES_MAX, (reader) => {
    expectLabel(reader, LABEL);
    const mark = readHighWaterMark(reader);
    const recovery = sha256Hex(readDigest(reader));
    const writtenBy = slotName(reader.text(SLOT_BYTES_MAX));
    return { kept: { mark, recovery, writtenBy }, signature: reader.bytes(SIGNATURE_BYTES) };
  });
}

/**
 * @param historyPublicKeys DER SubjectPublicKeyInfo; one for each seed that the cluster has had
 * @returns the checkpoint, verified to be signed by one of these keys
 * @throws ManifestError MARK_SIGNATURE_INVALID
 */
export function verifyFloorCheckpoint(
  { kept, signature }: SignedFloorCheckpoint,
  historyPublicKeys: readonly Uint8Array[],
  crypto: Crypto,
): FloorCheckpoint {
  const data = floorCheckpointBytes(kept);
  const isValid = historyPublicKeys.some((publicKey) =>
    crypto.verify({ algorithm: 'ecdsa-p256-sha256', publicKey, data, signature }),
  );
  if (isValid) return kept;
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
export interface KeepableState extends Pick<Floor, 'clusterId' | 'epoch' | 'commitIndex'> {
  /** Hash of the newest recovery; `NO_TRANSITION` for none. */
  readonly recoveryHead: Sha256Hex;
  /** All recoveries, oldest first. */
  readonly recoveries: readonly SignedRecovery[];
}

/** Result of comparing a state with a checkpoint. */
export type RelationToKept =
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
  state: KeepableState,
  { mark, recovery }: FloorCheckpoint,
): RelationToKept {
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
  { recoveries }: KeepableState,
  { mark }: FloorCheckpoint,
): boolean {
  return recoveries.some(
    ({ recovery }) =>
      recovery.epoch >= mark.epoch && recovery.acceptedMissing.includes(FLOOR_KEEPER_GIVEN_UP),
  );
}
