/**
 * The `change-volume` command: owners accept a disk, reset a volume, or erase it. Each change
 * displaces the holder. Only `erase` deletes the key, so a mistaken `accept` or `reset` can be
 * undone until a pod has acted on it.
 */
import { field } from '@witan/core';
import {
  VOLUME_CHANGE,
  volumeChangeText,
  volumeNameText,
  type LeafEvent,
  type VolumeAction,
  type VolumeChange,
} from '@witan/manifest';
import { approvedBy } from '../log-leaves.ts';
import type { Refused } from '../refusals.ts';
import type { StateView } from '../view.ts';
import {
  diskText,
  mayCreate,
  nextCounter,
  refuseVolume,
  type VolumeRecord,
} from '../tables/volume-record.ts';
import { forgetVolumes, FORGOTTEN_VOLUMES } from '../tables/erased-volumes.ts';
import { putVolume, refuseFull, refuseUnlisted } from './use-volume.ts';
import {
  approvedCommand,
  type ApprovedCommand,
  type ApprovedCommandType,
} from './approved-command.ts';

export type ChangeVolumeCommand = ApprovedCommand<'change-volume', VolumeAction>;

export interface VolumeChanged {
  readonly kind: 'volume-changed';
  /** The number of this change of the volume, from 1. */
  readonly number: number;
  /** Number of owners who approved. */
  readonly count: number;
}

export type ChangeVolumeCode =
  /** The volume was changed after the owners signed. */
  | 'VOLUME_NUMBER_STALE'
  /** The volume already is in the requested state. */
  | 'VOLUME_UNCHANGED';

type Definition = ApprovedCommandType<ChangeVolumeCommand, VolumeChanged, VolumeAction>;

export const CHANGE_VOLUME: Definition = approvedCommand({
  kind: 'change-volume',
  change: VOLUME_CHANGE,
  tag: 10,
  section: FORGOTTEN_VOLUMES,
  since: () => 3,
  result: {
    tag: 6,
    codec: field.variant<VolumeChanged>('volume-changed', { number: field.u64, count: field.u64 }),
  },
  precheck: (action, { view }) => refuseVolumeChange(view, action),

  outcome({ number }, view, { requestKey }) {
    const result = view.resultOf(requestKey);
    const isIt = result?.kind === 'volume-changed' && result.number === number + 1;
    return isIt ? { count: result.count } : undefined;
  },

  effect({ change, approvals, timeMs }, { view }) {
    const { record: after, event } = changedVolume(view, change);
    const volume = volumeNameText(change);
    return {
      result: { kind: 'volume-changed', number: after.changes, count: approvals.length },
      apply(state) {
        putVolume(state, after, timeMs);
        forgetVolumes(state, view);
        state.proposals.drop('volume', (other) => volumeNameText(other.change) === volume);
      },
      audit: () => ({
        timeMs,
        events: [...approvedBy(approvals, `volume ${volumeChangeText(change)}`), event],
      }),
    };
  },
});

/** Refuses a change that does not fit the volume's record, regardless of approvals. */
function refuseVolumeChange(
  view: StateView,
  { number, change }: VolumeAction,
): Refused | undefined {
  const record = view.volumes.get(change);
  // A record outlives its manifest entry, so that owners can still erase it.
  const isUnused = record.current === undefined && record.changes === 0;
  const unlisted = isUnused ? refuseUnlisted(view, change) : undefined;
  if (unlisted !== undefined) return unlisted;
  if (number !== record.changes) {
    return refuseVolume('VOLUME_NUMBER_STALE', record, record.changes, number);
  }
  const isErased = record.state === 'erased';
  if (change.action === 'accept' && (isErased || change.counter <= record.erasedUpTo)) {
    return refuseVolume('VOLUME_ERASED', record, 'a volume that was not erased', diskText(change));
  }
  if ((change.action === 'reset' && mayCreate(record)) || (change.action === 'erase' && isErased)) {
    const found = isErased ? 'an erased volume' : 'a volume that already takes a blank disk';
    return refuseVolume('VOLUME_UNCHANGED', record, `a volume to ${change.action}`, found);
  }
  return refuseFull(view, change);
}

/** The record after a change, and its audit entry. */
export function changedVolume(
  view: StateView,
  change: VolumeChange,
): { readonly record: VolumeRecord; readonly event: LeafEvent } {
  const before = view.volumes.get(change);
  const record = changed(before, change, view.epoch);
  const disk = record.accepted ?? { id: before.current?.id ?? '', counter: before.confirmed };
  const volume = volumeNameText(change);
  return { record, event: { kind: 'volume', action: change.action, volume, ...disk } };
}

function changed(record: VolumeRecord, change: VolumeChange, epoch: number): VolumeRecord {
  const closed = {
    ...record,
    changes: record.changes + 1,
    holder: undefined,
    pendingFrom: undefined,
    accepted: undefined,
  };
  if (change.action === 'accept') {
    return { ...closed, state: 'accepted', accepted: { id: change.id, counter: change.counter } };
  }
  if (change.action === 'reset') return { ...closed, state: 'reset' };
  // This also covers earlier volumes with this name, and labels that a recovery has forgotten.
  const erasedUpTo = nextCounter(record, epoch) - 1;
  return { ...closed, state: 'erased', current: undefined, sizeBytes: 0, erasedUpTo };
}
