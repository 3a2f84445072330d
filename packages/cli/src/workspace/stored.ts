/**
 * The files that are stored with a context. The directory has the layout of `witan deploy --out`,
 * and only its `keys` cannot be fetched from the cluster again.
 */
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import type { ClusterOptions, CommandContext } from '../context.ts';
import { readContexts, type NamedCluster, fullEndpoint } from '../contexts/file.ts';
import { settingsDirectory } from '../contexts/find.ts';
import { exists } from '../files.ts';
import { REFERENCE_VALUES } from './file-names.ts';

type Environment = Pick<CommandContext, 'env'>;

/** The directory of a context. */
export function storedDirectory(
  context: Environment,
  options: ClusterOptions,
  name: string,
): string {
  const safe = encodeURIComponent(name).replaceAll('.', '%2E');
  return join(settingsDirectory(context, options), 'installations', safe);
}

/** The context that the options select, found without any request. */
export async function selectedContext(
  context: Environment,
  options: ClusterOptions,
): Promise<NamedCluster | undefined> {
  const { env } = context;
  const { current, all } = await readContexts(settingsDirectory(context, options));
  const named = (name?: string): NamedCluster | undefined => all.find((one) => one.name === name);
  if (options.endpoint === undefined && options.context !== undefined)
    return named(options.context);
  const given = (options.endpoint?.join() ?? env['WITAN_ENDPOINTS'] ?? '').split(',')[0] ?? '';
  if (given === '') return named(env['WITAN_CONTEXT'] || current);
  const there = all.filter(({ endpoints }) => endpoints.includes(fullEndpoint(given)));
  return there.find(({ name }) => name === current) ?? (there.length === 1 ? there[0] : undefined);
}

/** The paths of the private keys in a directory of this layout. */
export async function keysIn(directory: string): Promise<readonly string[]> {
  const names = await readdir(join(directory, 'keys')).catch(() => []);
  const keys = names.filter((name) => name.endsWith('.key.pem'));
  return keys.toSorted().map((name) => join(directory, 'keys', name));
}

/** The paths of the owner keys that are stored with the selected context. */
export async function storedKeys(
  context: Environment,
  options: ClusterOptions,
): Promise<readonly string[]> {
  const directory = await selectedDirectory(context, options);
  return directory === undefined ? [] : await keysIn(directory);
}

/** The reference values that are stored with the selected context, if any. */
export async function storedReferenceValues(
  context: Environment,
  options: ClusterOptions,
): Promise<string | undefined> {
  const directory = await selectedDirectory(context, options);
  const path = directory && join(directory, REFERENCE_VALUES);
  return path !== undefined && (await exists(path)) ? path : undefined;
}

/** The options, with the selected context's directory among those that hold initdata. */
export async function withStoredInitdata<
  Options extends ClusterOptions & { readonly initdata?: readonly string[] | undefined },
>(context: Environment, options: Options): Promise<Options> {
  const directory = await selectedDirectory(context, options);
  if (directory === undefined) return options;
  return { ...options, initdata: [...(options.initdata ?? []), directory] };
}

async function selectedDirectory(
  context: Environment,
  options: ClusterOptions,
): Promise<string | undefined> {
  // A command that needs the contexts reports an unreadable file itself.
  const named = await selectedContext(context, options).catch(() => undefined);
  const directory = named && storedDirectory(context, options, named.name);
  return directory !== undefined && (await exists(directory)) ? directory : undefined;
}
