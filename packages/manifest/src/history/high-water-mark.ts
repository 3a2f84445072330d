/**
 * High-water marks and floors (I6). Every response carries a high-water mark signed by the history
 * key. A client stores the highest one it has seen as its floor and rejects anything below it.
 */
import {
  field,
  type ClusterId,
  type Codec,
  type Crypto,
  type Epoch,
  type Generation,
  type Sha256Hex,
  type UnixMillis,
} from '@witan/core';
import { ManifestError } from '../errors.ts';
import { MERKLE_HASH_BYTES, type TreeHead } from '../merkle/index.ts';
import { decodeRecord, labelled, signedFormat, type SignedFormat } from '../records.ts';

const RECORD_BYTES_MAX = 512;

/** The highest state that a client has seen. */
export interface Floor {
  readonly clusterId: ClusterId;
  readonly epoch: Epoch;
  /** Index in the replicated log; it keeps growing across epochs. */
  readonly commitIndex: number;
  readonly generation: Generation;
  /** Hash of the newest transition; `NO_TRANSITION` in generation 0. */
  readonly transitionHash: Sha256Hex;
}

/** A summary of the cluster's state, to be signed. */
export interface HighWaterMark extends Floor {
  /** Time on the signing replica; informational only. */
  readonly timeMs: UnixMillis;
  /** Head of the audit log in this state. */
  readonly log: TreeHead;
}

/** A high-water mark signed by the cluster's history key. */
export interface SignedHighWaterMark {
  readonly mark: HighWaterMark;
  /** ECDSA P-256 with SHA-256 over `highWaterMarkBytes`, r || s, 64 bytes. */
  readonly signature: Uint8Array;
}

/** Result of comparing a mark with a floor. Every kind but `ok` must be rejected. */
export type FloorVerdict =
  | { readonly kind: 'ok' }
  | {
      readonly kind: 'other-cluster' | 'fork';
      readonly expected: string;
      readonly found: string;
    }
  | {
      readonly kind: 'lower-epoch' | 'lower-index' | 'lower-generation';
      readonly expected: number;
      readonly found: number;
    };

const FLOOR_FIELDS: field.Fields<Floor> = {
  clusterId: field.clusterId,
  epoch: field.epoch,
  commitIndex: field.u64,
  generation: field.generationNumber,
  transitionHash: field.digest,
};
const FLOOR = labelled<Floor>('witan/floor/v1', FLOOR_FIELDS);

/** The canonical encoding of a mark, also inside other records. */
export const MARK: Codec<HighWaterMark> = labelled<HighWaterMark>('witan/high-water-mark/v2', {
  ...FLOOR_FIELDS,
  timeMs: field.time,
  log: field.struct<TreeHead>({ size: field.u64, root: field.fixed(MERKLE_HASH_BYTES) }),
});

type Format = SignedFormat<'mark', HighWaterMark>;
const FORMAT: Format = signedFormat('signed high-water mark', 'mark', RECORD_BYTES_MAX, MARK);

/** The exact bytes that the history key signs. */
export const highWaterMarkBytes: Format['bytes'] = FORMAT.bytes;

/**
 * @returns the mark, now known to come from the holders of the history key
 * @throws ManifestError MARK_SIGNATURE_INVALID
 */
export function verifyHighWaterMark(
  signed: SignedHighWaterMark,
  historyPublicKey: Uint8Array,
  crypto: Crypto,
): HighWaterMark {
  if (!FORMAT.isValid(signed, historyPublicKey, crypto)) {
    throw new ManifestError('MARK_SIGNATURE_INVALID', {
      path: 'high-water mark',
      expected: 'a signature by the history key',
      found: 'another signature',
    });
  }
  return signed.mark;
}

/** Canonical encoding of a mark and its signature. */
export const encodeSignedHighWaterMark: Format['encode'] = FORMAT.encode;

/** @throws ManifestError RECORD_MALFORMED */
export const decodeSignedHighWaterMark: Format['decode'] = FORMAT.decode;

/** Canonical encoding of a floor, as recovery requests carry it. */
export function encodeFloor(floor: Floor): Uint8Array {
  return field.encode(FLOOR, floor);
}

/** @throws ManifestError RECORD_MALFORMED */
export function decodeFloor(bytes: Uint8Array): Floor {
  return decodeRecord('floor', bytes, RECORD_BYTES_MAX, FLOOR.read);
}

/** The floor that a client keeps after it accepted `mark`. */
export function floorOf(mark: HighWaterMark): Floor {
  const { clusterId: cluster, epoch: era, commitIndex, generation: number, transitionHash } = mark;
  return { clusterId: cluster, epoch: era, commitIndex, generation: number, transitionHash };
}

/**
 * Compares a mark with a floor (I6). No component may be lower, even in a higher epoch, because a
 * recovery resumes at or above every acknowledged index. The same generation with a different
 * transition is a fork; `compareHistoryToFloor` detects forks in earlier generations.
 */
export function compareToFloor(mark: Floor, floor: Floor): FloorVerdict {
  if (mark.clusterId !== floor.clusterId) {
    return { kind: 'other-cluster', expected: floor.clusterId, found: mark.clusterId };
  }
  if (mark.epoch < floor.epoch) {
    return { kind: 'lower-epoch', expected: floor.epoch, found: mark.epoch };
  }
  if (mark.commitIndex < floor.commitIndex) {
    return { kind: 'lower-index', expected: floor.commitIndex, found: mark.commitIndex };
  }
  if (mark.generation < floor.generation) {
    return { kind: 'lower-generation', expected: floor.generation, found: mark.generation };
  }
  const sameGeneration = mark.generation === floor.generation;
  if (sameGeneration && mark.transitionHash !== floor.transitionHash) {
    return { kind: 'fork', expected: floor.transitionHash, found: mark.transitionHash };
  }
  return { kind: 'ok' };
}
