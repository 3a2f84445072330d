/** `witan context …`: manages the user's named clusters. */
import { clusterId, textList } from '@witan/core';
import type { CommandContext } from '../../context.ts';
import {
  readContexts,
  updateContexts,
  type Contexts,
  type NamedCluster,
} from '../../contexts/file.ts';
import { contextNamed, settingsDirectory } from '../../contexts/find.ts';
import { kubeContextFor } from '../../contexts/remember.ts';
import { missingOption, wrongOption } from '../../errors.ts';
import { table } from '../../output/printer.ts';

/** Options that all of the commands take, as commander gives them. */
export interface ContextOptions {
  readonly configDir?: string;
}

/** Options of `set`. */
export interface SetContextOptions extends ContextOptions {
  readonly endpoint?: readonly string[];
  readonly cluster?: string;
  readonly kubeContext?: string;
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
  await update(context, options, ({ all }) => ({ all, current: contextNamed(all, name).name }));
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
  const given = (options.endpoint ?? []).flatMap(textList);
  const givenKubeContext = options.kubeContext ?? (await kubeContextFor(context, given));
  await update(context, options, (before) => {
    const known = before.all.find((one) => one.name === name);
    const endpoints = given.length > 0 ? given : known?.endpoints;
    if (endpoints === undefined) {
      throw missingOption({ option: '--endpoint', expected: 'HOST:PORT or kubernetes:NAMESPACE' });
    }
    // A new address may point to a different cluster.
    const kept = given.length > 0 ? undefined : known;
    const cluster = options.cluster === undefined ? kept?.cluster : clusterId(options.cluster);
    const kubeContext = givenKubeContext ?? kept?.kubeContext ?? '';
    const next: NamedCluster = {
      name,
      endpoints,
      ...(cluster !== undefined && { cluster }),
      ...(kubeContext !== '' && { kubeContext }),
    };
    const all = [...before.all.filter((one) => one !== known), next];
    return { current: before.current ?? name, all };
  });
}

/** Removes a context. @throws CliError CLI_CONTEXT_UNKNOWN */
export async function contextRemove(
  context: CommandContext,
  name: string,
  options: ContextOptions,
): Promise<void> {
  await update(context, options, ({ current, all }) => {
    const removed = contextNamed(all, name);
    const isKept = current !== undefined && current !== removed.name;
    return { all: all.filter((one) => one !== removed), ...(isKept && { current }) };
  });
}

async function update(
  context: CommandContext,
  options: ContextOptions,
  change: (before: Contexts) => Contexts,
): Promise<void> {
  show(context, await updateContexts(settingsDirectory(context, options), change));
}

function show({ printer }: CommandContext, { current, all }: Contexts): void {
  const contexts = all.map(({ name, ...rest }) => ({ name, current: name === current, ...rest }));
  const rows = contexts.map((one) => [
    one.current ? '*' : '',
    one.name,
    one.endpoints.join(',') + (one.kubeContext === undefined ? '' : ` (${one.kubeContext})`),
    one.cluster?.slice(0, 16) ?? '',
  ]);
  const text =
    rows.length === 0
      ? 'There are no contexts. Create one with witan context set NAME --endpoint ' + 'HOST:PORT.\n'
      : table([['', 'NAME', 'ENDPOINTS', 'CLUSTER'], ...rows]);
  printer.result<'ContextList'>(
    { ok: true, ...(current === undefined ? {} : { current }), contexts },
    text,
  );
}
