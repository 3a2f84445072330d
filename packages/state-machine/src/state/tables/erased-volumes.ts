/**
 * Replaces the records of erased volumes with one counter above all their labels (I15, I17). A name
 * without a record refuses every label up to that counter, and issues only higher ones.
 */
import { field } from '@witan/core';
import { hasOrdinal, type VolumeName } from '@witan/manifest';
import type { Section } from '../../encoding/sections.ts';
import * as limits from '../../limits.ts';
import type { MutableState } from '../command-type.ts';
import type { StateView } from '../view.ts';
import { lossEpochOf } from './salts.ts';
import { countersBefore } from './volume-record.ts';

export const FORGOTTEN_VOLUMES: Section<number> = { tag: 35, codec: field.u64 };

/** Whether the active manifest lists the volume. */
export function isListed({ manifest }: Pick<StateView, 'manifest'>, name: VolumeName): boolean {
  const workload = manifest?.workloads.get(name.workload);
  return (
    workload?.encryptedVolumes.includes(name.volume) === true && hasOrdinal(workload, name.ordinal)
  );
}

/**
 * Drops the records of erased volumes that the manifest does not list. Their approvals cannot be
 * replayed: a name without a record must be listed, which takes another transition.
 *
 * @param keptMax up to this many stay while the table has room
 */
export function forgetVolumes(
  { volumes, sections }: MutableState,
  view: StateView,
  keptMax: number = limits.DELETED_KEPT_MAX,
): void {
  if (view.versions.inUse < limits.PRUNING_SINCE) return;
  const hasRoom = volumes.size < limits.VOLUME_RECORDS_MAX;
  // A higher counter would also refuse the disks whose records a recovery has lost (I16).
  const mayBeLost = volumes.forgottenUpTo < countersBefore(lossEpochOf(view));
  if (hasRoom && (volumes.erased.size <= keptMax || mayBeLost)) return;
  for (const record of volumes.erased.values()) {
    if (isListed(view, record.name)) continue;
    volumes.forget(record);
    sections.set(FORGOTTEN_VOLUMES, volumes.forgottenUpTo);
  }
}
