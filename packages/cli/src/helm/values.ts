/**
 * The values of a rendering. Helm would take earlier values from its storage, where the host can
 * change them, and the owner would then sign the result. They come from the signed record instead.
 */
import { stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { isObject } from '@witan/core';
import { CliError } from '../errors.ts';
import { readInput } from '../files.ts';
import { isOn, renderingFlags, VALUE_FLAGS, type Flag, type HelmArguments } from './arguments.ts';
import type { ChartValues, Inputs } from './record.ts';

/** The values of the revision that an upgrade builds on. */
export interface Previous {
  /** False if that revision was installed with the chart's defaults, or if there is none. */
  readonly hasValues: boolean;
  /** Undefined if they cannot be trusted or decrypted. */
  readonly inputs: Inputs | undefined;
}

/**
 * The flags for rendering. Pipes are copied to files, because the chart is rendered several times.
 *
 * @param scratch a private directory
 * @throws CliError CLI_HELM_VALUES_UNAVAILABLE, CLI_FILE_UNREADABLE
 */
export async function flagsWithValues(
  given: HelmArguments,
  previous: Previous | undefined,
  scratch: string,
): Promise<readonly Flag[]> {
  let count = 0;
  const asFile = async (content: Uint8Array | string): Promise<Flag> => {
    count += 1;
    const value = join(scratch, `values-${count}.yaml`);
    await writeFile(value, content, { mode: 0o600 });
    return { name: '--values', value };
  };
  const flags: Flag[] = [];
  for (const values of reusedValues(given, previous))
    flags.push(await asFile(JSON.stringify(values)));
  for (const flag of renderingFlags(given)) {
    const content = flag.name === '--values' ? await pipeContent(flag.value ?? '') : undefined;
    flags.push(content === undefined ? flag : await asFile(content));
  }
  return flags;
}

async function pipeContent(path: string): Promise<Uint8Array | undefined> {
  if (path === '-') return await readInput(path, 'values');
  const status = await stat(path).catch(() => undefined);
  return status === undefined || status.isFile() ? undefined : await readInput(path, 'values');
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
      const inner = supplied(value, usual, isObject(old) ? old : {});
      return Object.keys(inner).length > 0 ? [[key, inner] as const] : [];
    }
    return old === undefined && isDeepStrictEqual(value, usual) ? [] : [[key, value] as const];
  });
  return Object.fromEntries(entries);
}
