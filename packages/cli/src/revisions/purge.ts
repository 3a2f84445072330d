/** Deletes unused values, volumes and transit keys. Only `--delete-data` leads here (I16). */
import { ClientError, type ApproveResult, type Client } from '@witan/client';
import { itemText, PRUNING_SINCE, PURGE_ITEMS_MAX, type UnusedItem } from '@witan/manifest';
import type { CommandContext } from '../context.ts';
import { CliError, missingOption } from '../errors.ts';
import { readRetained, withoutRetained, type RetainedBy } from './retained.ts';
import { trusted } from '../trust/trust.ts';
import { removeWorkloads } from '../approvals/application-update.ts';
import { purgeChange, type Change } from '../approvals/change.ts';
import { collect, sendEach, type CollectOptions } from '../approvals/one-by-one.ts';
import type { Updated, UpdateOptions } from '../approvals/submit.ts';

/** Updates of other applications that may come between signing and sending. */
const CONFLICTS_MAX = 128;

/** A change after which the owners have to act again. */
interface Unfinished {
  readonly names: readonly string[];
  readonly change: Change;
  readonly result: ApproveResult;
}

/** @returns undefined once all items are deleted */
export async function purgeItems(
  context: CommandContext,
  options: CollectOptions,
  client: Client,
  items: readonly UnusedItem[],
): Promise<Unfinished | 'prepared' | undefined> {
  for (let at = 0, conflicts = 0; at < items.length;) {
    const deployment = await client.getDeployment();
    if (deployment.kind === 'founded') throw new ClientError('CLIENT_NO_MANIFEST');
    const change = purgeChange(deployment, items.slice(at, at + PURGE_ITEMS_MAX));
    context.printer.note(change.note);
    const collected = await collect(context, options, deployment.manifest, change);
    if (collected.kind === 'prepared') return 'prepared';
    try {
      const result = await sendEach(client, change, collected.approvals);
      if (!result.inEffect || options.attach !== undefined)
        return { names: collected.names, change, result };
      at += PURGE_ITEMS_MAX;
    } catch (error) {
      conflicts += 1;
      const isConflict = error instanceof ClientError && error.code === 'CLIENT_CONFLICT';
      if (!isConflict || conflicts === CONFLICTS_MAX) throw error;
    }
  }
  return undefined;
}

/** Call this before anything is removed. @throws CliError CLI_USAGE; ClientError */
export async function requirePurging(client: Client): Promise<void> {
  const { versionInUse, members } = await client.getMembers();
  const old = members.filter(({ version }) => Math.max(version, versionInUse) < PRUNING_SINCE);
  if (old.length === 0) return;
  const message =
    'these Coordinators are unreachable or too old to delete data; run witan upgrade, or omit ' +
    '--delete-data';
  const slots = old.map(({ slot }) => slot).join(', ');
  throw new CliError('CLI_USAGE', message, { fields: { slots } });
}

/** Removes an application. Its data stays without `deleteData`. */
export function removeApplication(
  context: CommandContext,
  application: string,
  options: UpdateOptions & { readonly keepsRevisions?: boolean; readonly deleteData?: boolean },
): Promise<Updated> {
  const remove = (): Promise<Updated> => removeWorkloads(context, application, options);
  if (options.deleteData !== true) return remove();
  return removeWithData(context, application, options, remove);
}

/**
 * Removes an application, and then deletes its held values and the volumes and transit keys of its
 * workloads. Values from `witan secret set`, and those that another workload receives or a
 * revision of another application lists, stay.
 *
 * @throws CliError CLI_APPROVALS_PENDING; ClientError
 */
export async function removeWithData(
  context: CommandContext,
  application: string,
  options: UpdateOptions,
  remove: () => Promise<Updated>,
): Promise<Updated> {
  const { client } = await trusted(context, options);
  try {
    await requirePurging(client);
    const retainedBy = await readRetained(context, options, client, application);
    if (retainedBy === undefined) {
      const expected = 'a key to read what other revisions use; or run witan purge afterwards';
      throw missingOption({ option: '--owner-key', expected });
    }
    const { names, prefixes } = await dataOf(context, client, application, retainedBy);
    const patterns = [...names.keys(), ...prefixes.map((one) => `'${one}*'`)].join(' ');
    // Afterwards the cluster no longer knows whose they were, so an interrupted run needs this.
    const command = `witan purge ${patterns} --delete-data`;
    if (patterns !== '') context.printer.note(`The removal is followed by: ${command}\n`);
    const updated = await remove();
    if (updated.status === 'pending' && patterns !== '')
      context.printer.note('No data was deleted. Run that command once the removal is approved.\n');
    if (updated.status !== 'set') return updated;
    const own = (await client.listUnused()).filter((item) => {
      const text = itemText(item);
      return names.get(text) === item.version || prefixes.some((one) => text.startsWith(one));
    });
    const items = withoutRetained(context, retainedBy, own);
    if ((await purgeItems(context, options, client, items)) === undefined) return updated;
    const message = 'the application is removed, and other owners must approve deleting its data';
    throw new CliError('CLI_APPROVALS_PENDING', message, {
      fields: { command: `${command} --propose` },
    });
  } finally {
    client.close();
  }
}

/** `names` has versions, so that a value which is set in the meantime stays. */
async function dataOf(
  context: CommandContext,
  client: Client,
  application: string,
  retainedBy: RetainedBy,
): Promise<{ readonly names: ReadonlyMap<string, number>; readonly prefixes: readonly string[] }> {
  const deployment = await client.getDeployment();
  if (deployment.kind === 'founded') throw new ClientError('CLIENT_NO_MANIFEST');
  const { secrets } = await client.listSecrets();
  const held = secrets.filter((one) => one.application === application);
  const items = held.map(({ name, version }): UnusedItem => ({ kind: 'secret', name, version }));
  const prefixes: string[] = [];
  const { workloads, applications } = deployment.manifest;
  const own = [...workloads.values()].filter((one) => one.application === application);
  if (own.length === 0 && applications.has(application)) {
    context.printer.note(
      'Warning: its workloads were removed earlier, so their volumes and transit keys stay. ' +
        "Find them with witan purge '*'.\n",
    );
  }
  for (const workload of own) {
    for (const key of workload.transitKeys)
      items.push({ kind: 'transit-key', name: `${workload.name}/${key}`, version: 0 });
    for (const one of workload.encryptedVolumes) prefixes.push(`volume/${workload.name}/${one}/`);
  }
  const free = withoutRetained(context, retainedBy, items);
  return { names: new Map(free.map((item) => [itemText(item), item.version])), prefixes };
}
