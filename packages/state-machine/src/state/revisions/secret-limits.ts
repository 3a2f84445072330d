/** The size limits that imported secrets and the held values of revisions share. */
import {
  IMPORTED_BYTES_MAX,
  IMPORTED_BYTES_PER_WORKLOAD_MAX,
  IMPORTED_NAMES_MAX,
  type Workload,
} from '@witan/manifest';
import { refused, type Refused } from '../refusals.ts';
import { sizeOf, type SecretRecord, type SecretsView } from '../tables/secret-table.ts';

/** Refuses records that do not fit into the table. @param freed records that are dropped */
export function refuseFull(
  table: SecretsView,
  records: readonly SecretRecord[],
  freed: number,
): Refused | undefined {
  let [size, bytes] = [table.size - freed, table.bytes];
  for (const record of records) {
    if (table.get(record.name).version === 0) size += 1;
    bytes += sizeOf(record) - sizeOf(table.get(record.name));
  }
  if (size > IMPORTED_NAMES_MAX) {
    return refused('SECRETS_FULL', 'names', `at most ${IMPORTED_NAMES_MAX} names`, size);
  }
  if (bytes <= IMPORTED_BYTES_MAX) return undefined;
  return refused('SECRETS_FULL', 'values', `at most ${IMPORTED_BYTES_MAX} bytes in total`, 'more');
}

/**
 * A pod receives all its secrets in one message. New values and new manifests must both respect it.
 *
 * @param changed records that are about to replace those in the table
 */
export function refuseLargeWorkload(
  table: Pick<SecretsView, 'get'>,
  workloads: Iterable<Workload>,
  changed: readonly SecretRecord[] = [],
): Refused | undefined {
  const next = new Map(changed.map((record) => [record.name, record]));
  for (const { name: workload, importedSecrets } of workloads) {
    const sizes = importedSecrets.map((name) => sizeOf(next.get(name) ?? table.get(name)));
    if (sizes.reduce((sum, size) => sum + size, 0) <= IMPORTED_BYTES_PER_WORKLOAD_MAX) continue;
    const path = `workloads.${workload}.importedSecrets`;
    const expected = `at most ${IMPORTED_BYTES_PER_WORKLOAD_MAX} bytes in total`;
    return refused('SECRETS_OF_WORKLOAD_TOO_LARGE', path, expected, 'more');
  }
  return undefined;
}
