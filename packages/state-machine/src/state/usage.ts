/** How much of each limit the replicated state uses. See docs/operate/limits.md. */
import { byteLengthOf } from '@witan/core';
import {
  APPLICATIONS_MAX,
  IMPORTED_BYTES_MAX,
  IMPORTED_NAMES_MAX,
  MANIFEST_BYTES_MAX,
  SEEDS_MAX,
  WORKLOADS_MAX,
  RECOVERIES_MAX,
} from '@witan/manifest';
import * as limits from '../limits.ts';
import { isCrowded } from './certificates/records.ts';
import { transitKeyUsage } from './commands/transit-keys.ts';
import { LAST_APPROVED } from './tables/last-approved.ts';
import type { StateView } from './view.ts';

/** A limit at which requests are refused. */
export interface Usage {
  /** The `resource` label of the gauges. */
  readonly name: string;
  readonly used: number;
  readonly limit: number;
}

/** Usage is public, and an exact size would give away the length of a changed value. */
const STEP_BYTES = 64 * 1024;
const rounded = (bytes: number): number => Math.ceil(bytes / STEP_BYTES) * STEP_BYTES;

export function usageOf(view: StateView): readonly Usage[] {
  const { manifest, secrets, rotations } = view;
  const prunes = view.versions.inUse >= limits.PRUNING_SINCE;
  const [deleted, erased] = prunes
    ? [secrets.table.deleted.size, view.volumes.erased.size]
    : [0, 0];
  const approved = (view.sections.get(LAST_APPROVED) ?? []).map((one) => one.manifest);
  const rows: Record<string, readonly [used: number, limit: number]> = {
    manifest_bytes: [manifest?.bytes.byteLength ?? 0, MANIFEST_BYTES_MAX],
    last_approved_bytes: [byteLengthOf(approved), limits.LAST_APPROVED_BYTES_MAX],
    applications: [manifest?.applications.size ?? 0, APPLICATIONS_MAX],
    recoveries: [view.recoveries.length, RECOVERIES_MAX],
    workloads: [manifest?.workloads.size ?? 0, WORKLOADS_MAX],
    certificate_records: [view.issuedCount, limits.ISSUED_MAX],
    secret_names: [secrets.size - deleted, IMPORTED_NAMES_MAX],
    secret_bytes: [rounded(secrets.bytes), IMPORTED_BYTES_MAX],
    revision_bytes: [rounded(view.revisions.bytes), limits.REVISIONS_BYTES_MAX],
    volume_records: [view.volumes.size - erased, limits.VOLUME_RECORDS_MAX],
    transit_keys: transitKeyUsage(view),
    rotated_secrets: [rotations.pruned.size, limits.ROTATED_NAMES_MAX],
    seed_rotations: [rotations.seeds.records.length, SEEDS_MAX],
    root_rotations: [rotations.rootLinks.length, limits.ROOT_LINKS_MAX],
  };
  return Object.entries(rows).map(([name, [used, limit]]) => ({ name, used, limit }));
}

/** Whether a table that only `PRUNING_SINCE` prunes, merges or archives is filling up. */
export function isPruningDue(view: StateView): boolean {
  const { log, secrets, volumes, rotations, slotChanges } = view;
  const shares = [
    log.size / limits.LOG_LEAVES_KEPT_MAX,
    log.bytes / limits.LOG_LEAVES_BYTES_MAX,
    secrets.table.size / IMPORTED_NAMES_MAX,
    volumes.size / limits.VOLUME_RECORDS_MAX,
    rotations.count / limits.ROTATIONS_MAX,
    slotChanges.length / limits.SLOT_CHANGES_MAX,
  ];
  return Math.max(...shares) >= 3 / 4 || isCrowded(view);
}
