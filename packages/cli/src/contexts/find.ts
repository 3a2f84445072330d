/** Determines the target cluster from options, environment variables or defaults. */
import { configDirectory } from '@witan/client';
import { textList } from '@witan/core';
import type { ClusterOptions, CommandContext } from '../context.ts';
import { CliError } from '../errors.ts';
import { hasKubeconfig } from '../kubectl/kubeconfig.ts';
import { unknownName } from '../unknown-name.ts';
import { readContexts, type NamedCluster } from './file.ts';

/** The cluster that a command connects to. */
export interface Target {
  readonly endpoints: readonly string[];
  /** The selected context; absent if an option or environment variable gave the endpoints. */
  readonly context?: NamedCluster;
}

/** The directory of the user's settings. */
export function settingsDirectory(
  { env }: Pick<CommandContext, 'env'>,
  { configDir }: Pick<ClusterOptions, 'configDir'>,
): string {
  return configDir ?? configDirectory(env);
}

/**
 * In this order: `--endpoint`, `--context`, `WITAN_ENDPOINTS`, `WITAN_CONTEXT`, the current
 * context, and the only Coordinators in the Kubernetes cluster that kubectl is set up for.
 *
 * @throws CliError CLI_NO_ENDPOINT, CLI_CONTEXT_UNKNOWN, CLI_FILE_UNREADABLE, and those of kubectl
 */
export async function findTarget(
  context: CommandContext,
  options: ClusterOptions,
): Promise<Target> {
  const { env } = context;
  const given = (options.endpoint ?? []).flatMap(textList);
  if (given.length > 0) return { endpoints: given };
  if (options.context !== undefined) return await named(context, options, options.context);
  const fromEnvironment = textList(env['WITAN_ENDPOINTS'] ?? '');
  if (fromEnvironment.length > 0) return { endpoints: fromEnvironment };
  const name = env['WITAN_CONTEXT'] ?? '';
  if (name !== '') return await named(context, options, name);
  const { current } = await readContexts(settingsDirectory(context, options));
  if (current !== undefined) return await named(context, options, current);
  return { endpoints: [await onlyInstallation(context)] };
}

/** @throws CliError CLI_CONTEXT_UNKNOWN */
async function named(
  context: CommandContext,
  options: ClusterOptions,
  name: string,
): Promise<Target> {
  const { all } = await readContexts(settingsDirectory(context, options));
  const found = contextNamed(all, name);
  context.kubernetes.kubeContext = found.kubeContext;
  return { endpoints: found.endpoints, context: found };
}

/** @throws CliError CLI_CONTEXT_UNKNOWN */
export function contextNamed(all: readonly NamedCluster[], name: string): NamedCluster {
  const found = all.find((one) => one.name === name);
  if (found !== undefined) return found;
  const known = all.map((one) => one.name);
  throw unknownName('CLI_CONTEXT_UNKNOWN', 'there is no such context', { found: name, known });
}

/** The only installation that kubectl finds in any namespace. @throws CliError CLI_NO_ENDPOINT */
async function onlyInstallation(context: CommandContext): Promise<string> {
  const message = 'no Coordinator was specified; pass --endpoint HOST:PORT or --context NAME';
  if (!(await hasKubeconfig(context.env))) throw new CliError('CLI_NO_ENDPOINT', message);
  const found = await context.kubernetes.installations().catch((cause: unknown) => {
    throw new CliError('CLI_NO_ENDPOINT', message, { cause });
  });
  const [only, ...others] = found;
  if (only !== undefined && others.length === 0) return only;
  const fields = { expected: 'one installation', found: found.join(', ') || 'none' };
  throw new CliError('CLI_NO_ENDPOINT', message, { fields });
}
