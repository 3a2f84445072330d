/**
 * The values of a rendering. Helm would take earlier values from its storage, where the host can
 * change them, and the owner would then sign the result. They come from the signed record instead.
 */
import { stat } from 'node:fs/promises';
import { isDeepStrictEqual } from 'node:util';
import { isObject, fieldsOf } from '@witan/core';
import { CliError } from '../../errors.ts';
import { readInput } from '../../files.ts';
import { requireUnusedInput } from '../../stdio/streams.ts';
import { isOn, renderingFlags, VALUE_FLAGS, type Flag, type HelmArguments } from './arguments.ts';
import type { PrivateFiles } from './private-files.ts';
import type { ChartValues, Inputs } from './record.ts';

/** The values of the revision that an upgrade builds on. */
export interface Previous {
  /** False if that revision was installed with the chart's defaults, or if there is none. */
  readonly hasValues: boolean;
  /** Undefined if they cannot be trusted or decrypted. */
  readonly inputs: Inputs | undefined;
}

/**
 * The flags for rendering. Pipes are read once, because the chart is rendered several times.
 *
 * @throws CliError CLI_HELM_VALUES_UNAVAILABLE, CLI_FILE_UNREADABLE
 */
export async function flagsWithValues(
  given: HelmArguments,
  previous: Previous | undefined,
  files: PrivateFiles,
): Promise<readonly Flag[]> {
  const flags: Flag[] = [];
  for (const values of reusedValues(given, previous))
    flags.push({ name: '--values', value: await files.add(JSON.stringify(values)) });
  for (const flag of renderingFlags(given)) {
    const { name, value = '' } = flag;
    const key = name === '--set-file' ? value.slice(0, value.lastIndexOf('=') + 1) : '';
    const isFile = name === '--values' || key !== '';
    const content = isFile ? await pipeContent(name, value.slice(key.length)) : undefined;
    flags.push(content === undefined ? flag : { name, value: key + (await files.add(content)) });
  }
  return flags;
}

async function pipeContent(option: string, path: string): Promise<Uint8Array | undefined> {
  if (path === '-') {
    requireUnusedInput(option);
    return await readInput(path, 'values');
  }
  const status = await stat(path).catch(() => undefined);
  // Helm inherits neither standard input nor other descriptors.
  const isShared = status === undefined || (status.isFile() && !path.startsWith('/dev/'));
  return isShared ? undefined : await readInput(path, 'values');
}

/** Follows `helm upgrade`, which also reuses the values if none are given. */
function reusedValues(
  given: HelmArguments,
  previous: Previous | undefined,
): readonly ChartValues[] {
  if (previous === undefined || isOn(given, '--reset-values')) return [];
  const keepsDefaults = isOn(given, '--reuse-values');
  const hasOwn = given.flags.some(({ name }) => VALUE_FLAGS.has(name));
  const isReused = isOn(given, '--reset-then-reuse-values') || !hasOwn;
  if (!keepsDefaults && !(isReused && previous.hasValues)) return [];
  if (previous.inputs === undefined) throw new CliError('CLI_HELM_VALUES_UNAVAILABLE');
  const { config, defaults } = previous.inputs;
  return keepsDefaults ? [defaults, config] : [config];
}

/**
 * What to store of a rendering's values. `--reuse-values` has passed the old chart's defaults as
 * values, and they must not outlast the next upgrade that resets them.
 */
export function valuesToStore(
  given: HelmArguments,
  previous: Previous | undefined,
  rendered: Pick<Inputs, 'config' | 'defaults'>,
): Pick<Inputs, 'config' | 'defaults'> {
  const old = previous?.inputs;
  if (old === undefined || !isOn(given, '--reuse-values') || isOn(given, '--reset-values'))
    return { config: rendered.config, defaults: rendered.defaults };
  return { config: supplied(rendered.config, old.defaults, old.config), defaults: old.defaults };
}

/** The values that differ from the defaults, or that were supplied before. */
function supplied(values: ChartValues, defaults: ChartValues, before: ChartValues): ChartValues {
  const entries = Object.entries(values).flatMap(([key, value]) => {
    const [usual, old] = [defaults[key], before[key]];
    if (isObject(value) && isObject(usual)) {
      const inner = supplied(value, usual, fieldsOf(old));
      return Object.keys(inner).length > 0 ? [[key, inner] as const] : [];
    }
    return old === undefined && isDeepStrictEqual(value, usual) ? [] : [[key, value] as const];
  });
  return Object.fromEntries(entries);
}
