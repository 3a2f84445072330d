/** `witan context …`: manages the user's named clusters. */
import { clusterId, textList } from '@witan/core';
import type { CommandContext } from '../context.ts';
import { readContexts, writeContexts, type Contexts, type NamedCluster } from '../contexts/file.ts';
import { contextNamed, settingsDirectory } from '../contexts/find.ts';
import { missingOption, wrongOption } from '../errors.ts';
import { table } from '../printer.ts';

/** Options that all of the commands take, as commander gives them. */
export interface ContextOptions {
  readonly configDir?: string;
}

/** Options of `set`. */
export interface SetContextOptions extends ContextOptions {
  readonly endpoint?: readonly string[];
  readonly cluster?: string;
}

/** Lists the named clusters. */
export async function contextList(context: CommandContext, options: ContextOptions): Promise<void> {
  show(context, await readContexts(settingsDirectory(context, options)));
}

/** Sets the current context. @throws CliError CLI_CONTEXT_UNKNOWN */
export async function contextUse(
  context: CommandContext,
  name: string,
  options: ContextOptions,
): Promise<void> {
  const before = await readContexts(settingsDirectory(context, options));
  await write(context, options, { ...before, current: contextNamed(before.all, name).name });
}

/** Creates or updates a context. @throws CliError CLI_USAGE */
export async function contextSet(
  context: CommandContext,
  name: string,
  options: SetContextOptions,
): Promise<void> {
  if (!/^[\w.-]{1,100}$/.test(name)) {
    throw wrongOption({ option: 'name', expected: 'letters, digits, . _ -', found: name });
  }
  const before = await readContexts(settingsDirectory(context, options));
  const known = before.all.find((one) => one.name === name);
  const given = (options.endpoint ?? []).flatMap(textList);
  const endpoints = given.length > 0 ? given : known?.endpoints;
  if (endpoints === undefined) {
    throw missingOption({ option: '--endpoint', expected: 'HOST:PORT or kubernetes:NAMESPACE' });
  }
  // A new address may point to a different cluster.
  const kept = given.length > 0 ? undefined : known?.cluster;
  const cluster = options.cluster === undefined ? kept : clusterId(options.cluster);
  const next: NamedCluster = { name, endpoints, ...(cluster === undefined ? {} : { cluster }) };
  const all = [...before.all.filter((one) => one !== known), next];
  await write(context, options, { current: before.current ?? name, all });
}

/** Removes a context. @throws CliError CLI_CONTEXT_UNKNOWN */
export async function contextRemove(
  context: CommandContext,
  name: string,
  options: ContextOptions,
): Promise<void> {
  const before = await readContexts(settingsDirectory(context, options));
  const gone = contextNamed(before.all, name);
  const rest = before.all.filter((one) => one !== gone);
  const { current } = before;
  const isLost = current === undefined || current === gone.name;
  await write(context, options, { all: rest, ...(isLost ? {} : { current }) });
}

async function write(
  context: CommandContext,
  options: ContextOptions,
  contexts: Contexts,
): Promise<void> {
  await writeContexts(settingsDirectory(context, options), contexts);
  show(context, contexts);
}

function show({ printer }: CommandContext, { current, all }: Contexts): void {
  const contexts = all.map(({ name, endpoints, cluster }) => ({
    name,
    current: name === current,
    endpoints,
    ...(cluster === undefined ? {} : { cluster }),
  }));
  const rows = contexts.map((one) => [
    one.current ? '*' : '',
    one.name,
    one.endpoints.join(','),
    one.cluster?.slice(0, 16) ?? '',
  ]);
  const text =
    rows.length === 0
      ? 'No cluster has a name yet. witan context set NAME --endpoint HOST:PORT gives one.\n'
      : table([['', 'NAME', 'ENDPOINTS', 'CLUSTER'], ...rows]);
  printer.result<'ContextList'>(
    { ok: true, ...(current === undefined ? {} : { current }), contexts },
    text,
  );
}
