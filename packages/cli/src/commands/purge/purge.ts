/** `witan purge`. */
import type { Client } from '@witan/client';
import { itemText, type UnusedItem } from '@witan/manifest';
import { reportGiven, type CollectOptions } from '../../approvals/one-by-one.ts';
import { purgeItems } from '../../revisions/purge.ts';
import { certificateOf } from '../../certificates/stored.ts';
import type { CommandContext } from '../../context.ts';
import { missingOption } from '../../errors.ts';
import { readRetained, withoutRetained } from '../../revisions/retained.ts';
import { withClient, type TrustOptions } from '../../trust/trust.ts';

type Options = TrustOptions & CollectOptions & { readonly deleteData?: boolean };

/** @throws CliError for owner keys; ClientError */
export async function purge(
  context: CommandContext,
  patterns: readonly string[],
  options: Options,
): Promise<void> {
  await withClient(context, options, async (client) => {
    const { clusterId } = await client.getDeployment();
    const unused = await client.listUnused();
    const matching = unused.filter((item) => patterns.some((one) => matches(one, itemText(item))));
    const unnamed = matching.filter((item) => !patterns.includes(itemText(item)));
    const kept = await certificatesAmong(client, unnamed);
    for (const item of kept)
      context.printer.note(
        `Keeping ${itemText(item)}: only its full name matches a certificate.\n`,
      );
    const others = unnamed.filter((item) => !kept.has(item));
    const free = new Set(await unretained(context, options, client, others));
    const found = matching.filter((item) => free.has(item) || patterns.includes(itemText(item)));
    const deleted = options.deleteData === true;
    const open = deleted ? await purgeItems(context, options, client, found) : undefined;
    if (open === 'prepared') return;
    if (open !== undefined) return reportGiven(context, open.names, open.change, open.result);
    const items = found.map(itemText);
    const text = deleted
      ? `Deleted items: ${items.length}.\n`
      : `${items.join('\n')}\nNothing was changed. To delete these items, add --delete-data.\n`;
    context.printer.result<'Purge'>(
      { ok: true, clusterId, items, deleted },
      items.length === 0 ? 'No unused item matches.\n' : text,
    );
  });
}

/** Without a key, a list may have too many items, but a deletion must not. */
async function unretained(
  context: CommandContext,
  options: Options,
  client: Client,
  items: readonly UnusedItem[],
): Promise<readonly UnusedItem[]> {
  if (items.length === 0) return items;
  const retainedBy = await readRetained(context, options, client);
  if (retainedBy !== undefined) return withoutRetained(context, retainedBy, items);
  if (options.deleteData === true) {
    const expected = 'a key to read what earlier revisions use, or full names instead of patterns';
    throw missingOption({ option: '--owner-key', expected });
  }
  context.printer.note('Warning: without --owner-key, this includes what earlier revisions use.\n');
  return items;
}

/** A key is unused while its request is with the CA, and may have no other copy (I16). */
async function certificatesAmong(
  client: Client,
  items: readonly UnusedItem[],
): Promise<ReadonlySet<UnusedItem>> {
  const { secrets } = await client.listSecrets();
  const ofCharts = new Set(secrets.filter(({ leftOver }) => leftOver).map(({ name }) => name));
  return new Set(
    items.filter(
      ({ kind, name }) =>
        kind === 'secret' && certificateOf(name) !== undefined && !ofCharts.has(name),
    ),
  );
}

/** Whether a whole name matches a pattern in which `*` stands for any characters. */
export function matches(pattern: string, name: string): boolean {
  const [first = '', ...parts] = pattern.split('*');
  const last = parts.pop();
  if (last === undefined) return name === first;
  let at = first.length;
  for (const part of parts) {
    const found = name.indexOf(part, at);
    if (found < 0) return false;
    at = found + part.length;
  }
  return name.startsWith(first) && name.slice(at).endsWith(last);
}
