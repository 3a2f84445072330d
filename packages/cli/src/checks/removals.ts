/** What the cluster knows about earlier removals, for the checks against stale files (I15). */
import type { Client, Removals, SettledDeployment } from '@witan/client';
import { MANIFESTS_KEPT_BYTES_MAX, MANIFESTS_KEPT_MAX, type RemovalKind } from '@witan/manifest';
import type { CommandContext } from '../context.ts';

/** A cluster that has a manifest. */
export interface Asked {
  readonly context: CommandContext;
  readonly client: Client;
  readonly deployment: SettledDeployment;
}

/** Bounds the time of a check that reads earlier manifests. */
export const SEARCHED_MAX: number = 256;

const notified = new WeakSet<Client>();

/**
 * Tells the user if the answer may be incomplete.
 *
 * @returns also the newest generation to search, if manifests from before the cluster's records
 *   may show more. Later ones are not needed, so releases cannot end the search (I17)
 */
export async function removalsOf(
  { context, client, deployment }: Asked,
  kind: RemovalKind,
  ids: readonly string[],
): Promise<Pick<Removals, 'found'> & { readonly searchFrom?: number }> {
  const { found, unknownUpTo } = await client.getRemovals(kind, ids);
  // The first manifest removes nothing.
  if (unknownUpTo <= 1 || ids.every((id) => found.has(id))) return { found };
  const { generation } = deployment.mark;
  const fitting = Math.floor(MANIFESTS_KEPT_BYTES_MAX / deployment.manifest.bytes.byteLength);
  const unchecked = Math.min(unknownUpTo, generation - Math.min(MANIFESTS_KEPT_MAX, fitting) + 1);
  if (unchecked > 1 && !notified.has(client)) {
    notified.add(client);
    context.printer.note(
      `Note: the cluster has no record of what was removed up to generation ${unchecked}. ` +
        'Check that this update brings back no owner, image or workload of that time.\n',
    );
  }
  if (kind === 'application') return { found };
  const searchFrom = Math.min(unknownUpTo, generation);
  const isAvailable =
    generation - searchFrom < SEARCHED_MAX ||
    (await client.getManifests({ from: searchFrom, to: searchFrom })).length > 0;
  return isAvailable ? { found, searchFrom } : { found };
}
