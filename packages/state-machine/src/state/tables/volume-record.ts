/**
 * The record of one encrypted volume, and the rule for which disk may open it.
 *
 * Each label on the disk has a counter. The cluster issues a counter, the holder writes it to the
 * disk, and then confirms it. The holder can crash between these steps, and requests can arrive
 * late or twice, so the confirmed counter and all counters issued since are valid. Counters are
 * never reused, even by a later volume with the same name.
 */
import {
  badValue,
  field,
  Secret,
  unixMillis,
  type Codec,
  type Sha256Hex,
  type UnixMillis,
} from '@witan/core';
import {
  VOLUME_CHANGE_CHARS_MAX,
  VOLUME_ID_BYTES,
  volumeNameOfText,
  volumeNameText,
  type VolumeName,
} from '@witan/manifest';
import { VOLUME_KEY_BYTES } from '../../limits.ts';
import { refused, type Refused } from '../refusals.ts';

/** In the order of their encoding. */
const VOLUME_STATES = ['creating', 'ready', 'accepted', 'reset', 'erased', 'unknown'] as const;

/**
 * - `creating`: a pod is formatting a disk, which has no data yet.
 * - `ready`: the volume is in use, and is never formatted again.
 * - `accepted`: owners chose the one disk that may open next.
 * - `reset`: owners allowed a new, empty volume.
 * - `erased`: owners deleted the key.
 * - `unknown`: a recovery may have lost the volume's creation, so owners must accept or reset it.
 */
export type VolumeState = (typeof VOLUME_STATES)[number];

/** The volume ID and counter of a disk's label. */
export interface DiskVersion {
  /** 32 hex digits. */
  readonly id: string;
  readonly counter: number;
}

/** The pod that opened the volume last. */
export interface VolumeHolder {
  /** SHA-256 of the pod's random token. */
  readonly tokenSha256: Sha256Hex;
  /** The first counter issued to this pod. It may mount once this or a later one is confirmed. */
  readonly firstCounter: number;
}

/** The replicated state of one volume. Immutable. */
export interface VolumeRecord {
  readonly name: VolumeName;
  readonly state: VolumeState;
  /** Absent after `erase`, and before the first disk is formatted or opened. */
  readonly current: { readonly id: string; readonly key: Secret } | undefined;
  /** The size that the holder reported last. */
  readonly sizeBytes: number;
  readonly confirmed: number;
  /** The leader's clock at the last confirmation; 0 if there was none. For information only. */
  readonly confirmedAtMs: UnixMillis;
  /** The counters from this one to `issued` are pending. Absent if there are none. */
  readonly pendingFrom: number | undefined;
  /** The highest counter ever issued under this name. */
  readonly issued: number;
  /** Labels up to this counter belong to an erased volume, and can never be accepted. */
  readonly erasedUpTo: number;
  readonly holder: VolumeHolder | undefined;
  /** Present in the state `accepted`. */
  readonly accepted: DiskVersion | undefined;
  /** Number of changes that owners have made. */
  readonly changes: number;
}

/** Why a pod's request for a volume was refused. */
export type VolumeCode =
  /** The manifest does not give the workload this volume or ordinal. */
  | 'VOLUME_NOT_LISTED'
  /** The manifest does not give the workload the ordinal for which it requests a certificate. */
  | 'ORDINAL_NOT_LISTED'
  /** The volume has been formatted before, but the disk is blank. */
  | 'VOLUME_DISK_BLANK'
  /** The disk belongs to another volume. */
  | 'VOLUME_DISK_FOREIGN'
  /** The disk is an older copy of the volume, or not the copy that owners accepted. */
  | 'VOLUME_DISK_STALE'
  /** The cluster has no record of this disk's label, because a recovery lost state. */
  | 'VOLUME_RECORD_BEHIND'
  /** A recovery lost state, so the cluster cannot tell whether a blank disk is the first one. */
  | 'VOLUME_STATE_UNKNOWN'
  /** The cluster has no key for the accepted disk, and cannot decrypt the escrow in its label. */
  | 'VOLUME_ESCROW_UNAVAILABLE'
  /** Owners have erased the volume. */
  | 'VOLUME_ERASED'
  /** The cluster has reached its limit of volume records. */
  | 'VOLUMES_FULL'
  /** Another pod began to create the volume later. */
  | 'VOLUME_CREATION_SUPERSEDED'
  /** The counter was not issued to this pod, or a later one is confirmed. */
  | 'VOLUME_COUNTER_UNKNOWN'
  /** The pod has not opened the volume, or was displaced. */
  | 'VOLUME_NOT_HOLDER';

/** A recovery can lose issued counters, so each epoch begins above those of all earlier epochs. */
const COUNTERS_PER_EPOCH = 1_000_000_000;

/** The record of a name that was never used, or only with counters up to `erasedUpTo`. */
export function emptyRecord(
  { workload, volume, ordinal }: VolumeName,
  erasedUpTo: number = 0,
): VolumeRecord {
  return {
    name: { workload, volume, ordinal },
    state: 'creating',
    current: undefined,
    sizeBytes: 0,
    confirmed: 0,
    confirmedAtMs: unixMillis(0),
    pendingFrom: undefined,
    issued: erasedUpTo,
    erasedUpTo,
    holder: undefined,
    accepted: undefined,
    changes: 0,
  };
}

/** Returns the lowest counter that no label can have yet. */
export function nextCounter({ issued }: VolumeRecord, epoch: number): number {
  return Math.max(issued, countersBefore(epoch)) + 1;
}

/** No earlier epoch has issued a higher counter. */
export function countersBefore(epoch: number): number {
  return (epoch - 1) * COUNTERS_PER_EPOCH;
}

/** Returns true if the record has no key, and serves only to refuse old disks. */
export function isErased({ state, current }: VolumeRecord): boolean {
  return state === 'erased' || (state === 'reset' && current === undefined);
}

/** Returns true if a blank disk may be formatted for this record. */
export function mayCreate({ state }: VolumeRecord): boolean {
  return state === 'creating' || state === 'reset';
}

/** Returns true if the counter is the confirmed one or a pending one. */
export function isValidCounter(record: VolumeRecord, counter: number): boolean {
  const { confirmed, pendingFrom = Infinity, issued } = record;
  return counter === confirmed || (counter >= pendingFrom && counter <= issued);
}

/** Returns true if the pod with this token has completed opening the volume, and still holds it. */
export function isHeldBy(
  { holder, confirmed }: VolumeRecord,
  tokenSha256: Sha256Hex | undefined,
): boolean {
  return (
    holder !== undefined && holder.tokenSha256 === tokenSha256 && confirmed >= holder.firstCounter
  );
}

/** Refuses a disk that may not open the volume. The caller must authenticate the label. */
export function refuseDisk(record: VolumeRecord, disk: DiskVersion): Refused | undefined {
  const { state, current, accepted, confirmed, issued, erasedUpTo } = record;
  const refuse = (code: VolumeCode, expected: string): Refused =>
    refuseVolume(code, record, expected, diskText(disk));
  if (state === 'erased' || (disk.counter > 0 && disk.counter <= erasedUpTo)) {
    return refuse('VOLUME_ERASED', 'a volume that was not erased');
  }
  if (accepted !== undefined) {
    if (disk.id !== accepted.id) return refuse('VOLUME_DISK_FOREIGN', diskText(accepted));
    if (disk.counter !== accepted.counter) return refuse('VOLUME_DISK_STALE', diskText(accepted));
    return undefined;
  }
  if (state !== 'ready' || current === undefined) {
    const isLost = disk.counter > issued;
    if (state === 'unknown' && !isLost) return refuseUnknown(record, diskText(disk));
    return refuse(isLost ? 'VOLUME_RECORD_BEHIND' : 'VOLUME_DISK_FOREIGN', 'a blank disk');
  }
  const expected = diskText({ id: current.id, counter: confirmed });
  if (disk.id !== current.id) return refuse('VOLUME_DISK_FOREIGN', expected);
  if (isValidCounter(record, disk.counter)) return undefined;
  return refuse(disk.counter > issued ? 'VOLUME_RECORD_BEHIND' : 'VOLUME_DISK_STALE', expected);
}

/** Refuses a disk for a volume in the state `unknown`. */
export function refuseUnknown(record: VolumeRecord, found: string): Refused {
  return refuseVolume('VOLUME_STATE_UNKNOWN', record, 'a decision of the owners', found);
}

/** Creates a refusal whose path is the volume's name. */
export function refuseVolume(
  code: Refused['code'],
  { name }: Pick<VolumeRecord, 'name'>,
  expected: string | number,
  found: string | number,
): Refused {
  return refused(code, volumeNameText(name), expected, found);
}

/** Formats a label's identity with the values that `witan volume accept` takes. */
export function diskText({ id, counter }: DiskVersion): string {
  return `id ${id} counter ${counter}`;
}

export const volumeName: Codec<VolumeName> = field.asText(
  VOLUME_CHANGE_CHARS_MAX,
  volumeNameText,
  volumeNameOfText,
  'a malformed volume name or change',
);
export const volumeId: Codec<string> = field.hex(VOLUME_ID_BYTES);
export const volumeKey: Codec<Secret> = {
  write: (writer, key) => writer.fixed(key.expose()),
  read: (reader) => new Secret(reader.fixed(VOLUME_KEY_BYTES)),
};

export const VOLUME_RECORD: Codec<VolumeRecord> = field.struct<VolumeRecord>({
  name: volumeName,
  state: field.oneOf(VOLUME_STATES, () => badValue('an unknown volume state')),
  current: field.optional(field.struct({ id: volumeId, key: volumeKey })),
  sizeBytes: field.u64,
  confirmed: field.u64,
  confirmedAtMs: field.time,
  pendingFrom: field.optional(field.u64),
  issued: field.u64,
  erasedUpTo: field.u64,
  holder: field.optional(field.struct({ tokenSha256: field.digest, firstCounter: field.u64 })),
  accepted: field.optional(field.struct({ id: volumeId, counter: field.u64 })),
  changes: field.u64,
});
