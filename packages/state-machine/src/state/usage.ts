/** How much of each limit the replicated state uses. See docs/operate/limits.md. */
import {
  IMPORTED_BYTES_MAX,
  IMPORTED_NAMES_MAX,
  MANIFEST_BYTES_MAX,
  WORKLOADS_MAX,
} from '@witan/manifest';
import * as limits from '../limits.ts';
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
  const { manifest, secrets } = view;
  const rows: Record<string, readonly [used: number, limit: number]> = {
    manifest_bytes: [manifest?.bytes.byteLength ?? 0, MANIFEST_BYTES_MAX],
    workloads: [manifest?.workloads.size ?? 0, WORKLOADS_MAX],
    certificate_records: [view.issuedCount, limits.ISSUED_MAX],
    secret_names: [secrets.size, IMPORTED_NAMES_MAX],
    secret_bytes: [rounded(secrets.bytes), IMPORTED_BYTES_MAX],
    revision_bytes: [rounded(view.revisions.bytes), limits.REVISIONS_BYTES_MAX],
    volume_records: [view.volumes.size, limits.VOLUME_RECORDS_MAX],
  };
  return Object.entries(rows).map(([name, [used, limit]]) => ({ name, used, limit }));
}
