/**
 * The `use-volume` command: the steps by which an attested pod creates, opens and keeps a volume.
 *
 * It has no request key, because periodic steps would evict the stored results of other requests.
 * Instead, a repeated or late step never invalidates the label that is on the holder's disk. No
 * result, refusal or audit entry contains a key or a token.
 */
import {
  badValue,
  field,
  type Codec,
  type Generation,
  type Secret,
  type Sha256Hex,
  type UnixMillis,
} from '@witan/core';
import { hasOrdinal, volumeNameText, type LeafEvent, type VolumeName } from '@witan/manifest';
import type { CommandType, MutableState } from '../command-type.ts';
import { VOLUME_RECORDS_MAX } from '../../limits.ts';
import { refused, type Refused } from '../refusals.ts';
import { CERTIFICATES } from '../certificates/table.ts';
import type { StateView } from '../view.ts';
import {
  diskText,
  isHeldBy,
  isValidCounter,
  mayCreate,
  nextCounter,
  refuseDisk,
  refuseUnknown,
  refuseVolume,
  volumeId,
  volumeKey,
  volumeName,
  type DiskVersion,
  type VolumeRecord,
} from '../tables/volume-record.ts';
import { forgetVolumes } from '../tables/erased-volumes.ts';
import type { PodInstance } from '../tables/volume-table.ts';

/** Begins a volume on a blank disk. The serving replica chooses a random ID and key. */
interface Create {
  readonly kind: 'create';
  readonly id: string;
  readonly key: Secret;
}

/** Records that the disk is formatted. */
interface Ready {
  readonly kind: 'ready';
  readonly id: string;
  readonly sizeBytes: number;
}

/** Makes the pod the holder and issues a counter. The serving replica authenticated the label. */
interface Open extends DiskVersion {
  readonly kind: 'open';
  readonly tokenSha256: Sha256Hex;
  /** The size in the label. */
  readonly sizeBytes: number;
  /** The key from the label's escrow, if the record has no key for this ID. */
  readonly key: Secret | undefined;
}

/** Issues a counter to the holder. A larger size grows the volume. */
interface Advance {
  readonly kind: 'advance';
  readonly tokenSha256: Sha256Hex;
  readonly sizeBytes: number;
}

/** Records that the label with this counter is on the disk, which invalidates all earlier ones. */
interface Confirm {
  readonly kind: 'confirm';
  readonly tokenSha256: Sha256Hex;
  readonly counter: number;
}

export type VolumeStep = Create | Ready | Open | Advance | Confirm;

export interface UseVolumeCommand {
  readonly kind: 'use-volume';
  readonly name: VolumeName;
  /** The manifest that the pod's evidence was appraised against. */
  readonly generation: Generation;
  readonly request: VolumeStep;
  /** The leader's clock. */
  readonly timeMs: UnixMillis;
}

/** The contents of the label that `create`, `open` and `advance` issue. */
export interface VolumeUsed extends DiskVersion {
  readonly kind: 'volume-used';
  readonly sizeBytes: number;
}

const { digest: tokenSha256, u64, variant } = field;

/** In the order of their encoding. */
const STEPS: readonly field.Variant<VolumeStep>[] = [
  variant<Create>('create', { id: volumeId, key: volumeKey }),
  variant<Ready>('ready', { id: volumeId, sizeBytes: u64 }),
  variant<Open>('open', {
    tokenSha256,
    id: volumeId,
    counter: u64,
    sizeBytes: u64,
    key: field.optional(volumeKey),
  }),
  variant<Advance>('advance', { tokenSha256, sizeBytes: u64 }),
  variant<Confirm>('confirm', { tokenSha256, counter: u64 }),
];

const STEP: Codec<VolumeStep> = {
  write(writer, step) {
    const tag = STEPS.findIndex(({ kind }) => kind === step.kind);
    STEPS[tag]?.write(writer.u8(tag), step);
  },
  read(reader) {
    const codec = STEPS[reader.u8()];
    if (codec === undefined) throw badValue('an unknown volume step');
    return codec.read(reader);
  },
};

export const USE_VOLUME: CommandType<UseVolumeCommand, VolumeUsed> = {
  tag: 9,
  since: () => 3,
  codec: variant<UseVolumeCommand>('use-volume', {
    name: volumeName,
    generation: field.generationNumber,
    request: STEP,
    timeMs: field.time,
  }),
  result: {
    codec: variant<VolumeUsed>('volume-used', { id: volumeId, counter: u64, sizeBytes: u64 }),
  },

  decide(command, { view }) {
    const { name, generation, request: step, timeMs } = command;
    if (generation !== view.generation) {
      return { kind: 'stale-generation', expected: view.generation, found: generation };
    }
    const before = view.volumes.get(name);
    const after = refuseUnlisted(view, name) ?? stepped(before, command, view);
    if ('kind' in after) return after;
    const { current, issued, sizeBytes } = after;
    const disk = { id: current?.id ?? '', counter: step.kind === 'create' ? 0 : issued };
    return {
      result: { kind: 'volume-used', ...disk, sizeBytes },
      apply(state) {
        putVolume(state, after, timeMs);
        if (step.kind === 'create') forgetVolumes(state, view);
      },
      audit: () => ({ timeMs, events: eventsOf(command, before, after) }),
    };
  },
};

/** Stores a record, and revokes the certificates of a holder that it displaces. */
export function putVolume(state: MutableState, record: VolumeRecord, timeMs: UnixMillis): void {
  const { holder } = state.volumes.get(record.name);
  if (holder !== undefined && holder.tokenSha256 !== record.holder?.tokenSha256)
    state.sections.table(CERTIFICATES).revokePruned();
  if (state.volumes.put(record, timeMs)) state.unrenewed.forget();
}

/** Refuses a volume or ordinal that the active manifest does not list. */
export function refuseUnlisted(view: StateView, name: VolumeName): Refused | undefined {
  const workload = view.manifest?.workloads.get(name.workload);
  if (workload === undefined || !workload.encryptedVolumes.includes(name.volume)) {
    const expected = workload?.encryptedVolumes.join(', ') || 'no volume';
    return refuseVolume('VOLUME_NOT_LISTED', { name }, expected, name.volume);
  }
  if (hasOrdinal(workload, name.ordinal)) return undefined;
  const { start, count } = workload.ordinals;
  const expected = `an ordinal from ${start} to ${start + count - 1}`;
  return refuseVolume('VOLUME_NOT_LISTED', { name }, expected, name.ordinal);
}

/** Refuses a new record once the table is full. */
export function refuseFull(view: StateView, name: VolumeName): Refused | undefined {
  if (view.volumes.hasRoomFor(name)) return undefined;
  return refuseVolume('VOLUMES_FULL', { name }, VOLUME_RECORDS_MAX, VOLUME_RECORDS_MAX + 1);
}

/** Refuses credentials for an unlisted ordinal, or for a pod that does not hold all its volumes. */
export function refuseInstance(
  view: Pick<StateView, 'manifest' | 'volumes'>,
  workloadName: string,
  instance: PodInstance | undefined,
): Refused | undefined {
  const workload = view.manifest?.workloads.get(workloadName);
  if (workload === undefined) return undefined;
  const ordinal = instance?.ordinal ?? workload.ordinals.start;
  if (!hasOrdinal(workload, ordinal)) {
    const { start, count } = workload.ordinals;
    return refused('ORDINAL_NOT_LISTED', workloadName, `${start} to ${start + count - 1}`, ordinal);
  }
  const missing = workload.encryptedVolumes
    .map((volume) => view.volumes.get({ workload: workloadName, volume, ordinal }))
    .find((record) => !isHeldBy(record, instance?.tokenSha256));
  return missing && notHolder(missing);
}

function stepped(
  record: VolumeRecord,
  { request: step, timeMs }: UseVolumeCommand,
  view: StateView,
): VolumeRecord | Refused {
  switch (step.kind) {
    case 'create':
      return refuseFull(view, record.name) ?? create(record, step);
    case 'ready':
      return ready(record, step);
    case 'open':
      return refuseDisk(record, step) ?? open(record, step, view.epoch);
    case 'advance': {
      if (record.holder?.tokenSha256 !== step.tokenSha256) return notHolder(record);
      const sizeBytes = Math.max(record.sizeBytes, step.sizeBytes);
      return issueCounter({ ...record, sizeBytes }, view.epoch);
    }
    case 'confirm':
      return confirm(record, step, timeMs);
    default:
      return step satisfies never;
  }
}

function create(record: VolumeRecord, { id, key }: Create): VolumeRecord | Refused {
  if (mayCreate(record)) {
    const counters = { confirmed: 0, pendingFrom: undefined };
    return { ...record, ...counters, state: 'creating', current: { id, key }, sizeBytes: 0 };
  }
  if (record.state === 'erased') {
    return refuseVolume('VOLUME_ERASED', record, 'a volume that owners have reset', 'a blank disk');
  }
  if (record.state === 'unknown') return refuseUnknown(record, 'a blank disk');
  const disk = record.accepted ?? { id: record.current?.id ?? '', counter: record.confirmed };
  return refuseVolume('VOLUME_DISK_BLANK', record, diskText(disk), 'a blank disk');
}

function ready(record: VolumeRecord, { id, sizeBytes }: Ready): VolumeRecord | Refused {
  const { state, current } = record;
  if (current?.id === id && state === 'creating') return { ...record, state: 'ready', sizeBytes };
  if (current?.id === id && state === 'ready') return record;
  return refuseVolume('VOLUME_CREATION_SUPERSEDED', record, current?.id ?? state, id);
}

/** The newest opener wins at once: a dead pod cannot be told from a paused one (I5). */
function open(record: VolumeRecord, step: Open, epoch: number): VolumeRecord | Refused {
  const { id, counter } = step;
  const key = record.current?.id === id ? record.current.key : step.key;
  if (key === undefined) {
    return refuseVolume('VOLUME_ESCROW_UNAVAILABLE', record, 'a key', diskText(step));
  }
  const holder = record.holder?.tokenSha256 === step.tokenSha256 ? record.holder : undefined;
  // The size belongs to the disk, which may be a snapshot. The first label predates the size, and
  // a holder's late duplicate must not undo its growth.
  const isSizeKept = counter === 0 || holder !== undefined;
  const opened = issueCounter(
    {
      ...withConfirmed(record, counter),
      state: 'ready',
      current: { id, key },
      accepted: undefined,
      sizeBytes: Math.max(step.sizeBytes, isSizeKept ? record.sizeBytes : 0),
      issued: Math.max(record.issued, counter),
    },
    epoch,
  );
  const newHolder = { tokenSha256: step.tokenSha256, firstCounter: opened.issued };
  return { ...opened, holder: holder ?? newHolder };
}

function confirm(record: VolumeRecord, step: Confirm, timeMs: UnixMillis): VolumeRecord | Refused {
  const { holder } = record;
  if (holder?.tokenSha256 !== step.tokenSha256) return notHolder(record);
  if (step.counter < holder.firstCounter || !isValidCounter(record, step.counter)) {
    return refuseVolume('VOLUME_COUNTER_UNKNOWN', record, record.issued, step.counter);
  }
  return { ...withConfirmed(record, step.counter), confirmedAtMs: timeMs };
}

/** Invalidates the counters below `confirmed`. Later pending ones stay valid. */
function withConfirmed(record: VolumeRecord, confirmed: number): VolumeRecord {
  const from = Math.max(record.pendingFrom ?? Infinity, confirmed + 1);
  return { ...record, confirmed, pendingFrom: from <= record.issued ? from : undefined };
}

function issueCounter(record: VolumeRecord, epoch: number): VolumeRecord {
  const issued = nextCounter(record, epoch);
  // The label on the disk may be a pending one from before a recovery. The range then includes the
  // counters that the recovery skipped, but any label with one of them is newer than `confirmed`.
  return { ...record, issued, pendingFrom: record.pendingFrom ?? issued };
}

function notHolder(record: VolumeRecord): Refused {
  const found = record.holder === undefined ? 'no holder' : 'another or an unconfirmed holder';
  return refuseVolume('VOLUME_NOT_HOLDER', record, 'this pod as the holder', found);
}

/** Every release of a key is logged before the key is sent (I3). Periodic steps are not logged. */
function eventsOf(
  { name, request: step }: UseVolumeCommand,
  before: VolumeRecord,
  after: VolumeRecord,
): readonly LeafEvent[] {
  const event = (action: string, counter: number): readonly LeafEvent[] => {
    const id = after.current?.id ?? '';
    return [{ kind: 'volume', action, volume: volumeNameText(name), id, counter }];
  };
  if (step.kind === 'create') return event('create', 0);
  if (step.kind === 'open') return event('open', step.counter);
  if (step.kind === 'ready' && before.state !== 'ready') return event('ready', 0);
  return after.sizeBytes > before.sizeBytes ? event('grow', after.issued) : [];
}
