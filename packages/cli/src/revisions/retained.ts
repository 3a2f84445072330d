/** Finds what a rollback needs. The Coordinators do not read a revision's workloads (I16). */
import type { Client } from '@witan/client';
import { fieldsOf } from '@witan/core';
import { itemText, volumeNameOfText, type UnusedItem } from '@witan/manifest';
import type { Fields } from '../applications/parts.ts';
import type { ClusterOptions, CommandContext } from '../context.ts';
import { openSigners } from '../owner-keys/signer.ts';
import { storedKeys } from '../workspace/stored.ts';
import { Revisions } from './store.ts';

/** Names an application with a retained revision that lists the item. */
export type RetainedBy = (item: UnusedItem) => string | undefined;

/**
 * @param removed an application whose revisions do not count
 * @returns undefined if there are earlier revisions, and no key to read them with
 * @throws CliError CLI_REVISION_UNREADABLE, and owner key errors; ClientError
 */
export async function readRetained(
  context: CommandContext,
  options: ClusterOptions & { readonly ownerKey?: readonly string[] },
  client: Client,
  removed?: string,
): Promise<RetainedBy | undefined> {
  const deployment = await client.getDeployment();
  if (deployment.kind === 'founded') return () => undefined;
  const { applications, workloads } = deployment.manifest;
  const running = new Set([...workloads.values()].map(({ application }) => application));
  const withHistory = [...applications].filter(
    ([name, { revisions }]) => name !== removed && (revisions.length > 1 || !running.has(name)),
  );
  if (withHistory.length === 0) return () => undefined;
  const signers = await openSigners(
    context,
    options.ownerKey ?? (await storedKeys(context, options)),
  );
  if (signers.length === 0) return undefined;
  const byName = new Map<string, { application: string; workload: Fields }[]>();
  for (const [application] of withHistory) {
    const { all } = await Revisions.of(application, { context, client, deployment, signers });
    for (const [own, workload] of all.flatMap(({ part }) => [...part.workloads])) {
      for (const name of namesIn(own, workload)) {
        const uses = byName.get(name) ?? [];
        uses.push({ application, workload });
        byName.set(name, uses);
      }
    }
  }
  return (item) => {
    const volume = item.kind === 'volume' ? volumeNameOfText(item.name) : undefined;
    if (volume === undefined) return byName.get(itemText(item))?.[0]?.application;
    const listing = byName.get(`volume/${volume.workload}/${volume.volume}`);
    return listing?.find(({ workload }) => hasOrdinal(workload, volume.ordinal))?.application;
  };
}

/** A workload's items, without ordinals. A deployer's record can have anything in these fields. */
function namesIn(name: string, workload: Fields): readonly string[] {
  const prefixes = {
    importedSecrets: 'secret',
    brokerSecrets: 'secret',
    encryptedVolumes: `volume/${name}`,
    transitKeys: `transit-key/${name}`,
  };
  return Object.entries(prefixes).flatMap(([field, prefix]) =>
    [workload[field]].flat().flatMap((one) => (typeof one === 'string' ? `${prefix}/${one}` : [])),
  );
}

function hasOrdinal({ ordinals }: Fields, ordinal: number): boolean {
  const { start = 0, count = 1 } = fieldsOf(ordinals);
  if (typeof start !== 'number' || typeof count !== 'number') return false;
  return ordinal >= start && ordinal < start + count;
}

/** The items that no retained revision lists. Prints a line for each of the others. */
export function withoutRetained(
  { printer }: CommandContext,
  retainedBy: RetainedBy,
  items: readonly UnusedItem[],
): readonly UnusedItem[] {
  return items.filter((item) => {
    const application = retainedBy(item);
    if (application === undefined) return true;
    printer.note(
      `Keeping ${itemText(item)}: a revision of ${application} uses it. To delete it, pass its ` +
        'full name to witan purge.\n',
    );
    return false;
  });
}
