/**
 * The values of a rendering. Helm would take earlier values from its storage, where the host can
 * change them, and the owner would then sign the result. They come from the signed record instead.
 */
import { isDeepStrictEqual } from 'node:util';
import { isObject, fieldsOf } from '@witan/core';
import { CliError } from '../../errors.ts';
import { isOn, renderingFlags, VALUE_FLAGS, type Flag, type HelmArguments } from './arguments.ts';
import type { PrivateFiles } from './private-files.ts';
import { withPipesRead } from './value-files.ts';

/** Values of a chart. */
export type ChartValues = Readonly<Record<string, unknown>>;

/** The values that the user supplied, and the chart's own. */
interface Inputs {
  readonly config: ChartValues;
  readonly defaults: ChartValues;
}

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
    flags.push({ name: '--values', value: await files.add(jsonForHelm(values)) });
  return [...flags, ...(await withPipesRead(renderingFlags(given), files))];
}

/**
 * Helm reads JSON with a YAML parser, which refuses or folds some characters unless they are
 * escaped. It also refuses escaped surrogates, so those stay as they are.
 */
export function jsonForHelm(value: object): string {
  const escape = (one: string): string => `\\u${one.charCodeAt(0).toString(16).padStart(4, '0')}`;
  return `${JSON.stringify(value).replaceAll(/[\u007F-\uD7FF\uE000-\uFFFF]/g, escape)}\n`;
}

/** Whether an upgrade builds on the previous values. Helm also reuses them if none are given. */
export function reusesValues(given: HelmArguments): boolean {
  if (isOn(given, '--reset-values')) return false;
  const hasOwn = given.flags.some(({ name }) => VALUE_FLAGS.has(name));
  return isOn(given, '--reuse-values') || isOn(given, '--reset-then-reuse-values') || !hasOwn;
}

function reusedValues(
  given: HelmArguments,
  previous: Previous | undefined,
): readonly ChartValues[] {
  if (previous === undefined || !reusesValues(given)) return [];
  const keepsDefaults = isOn(given, '--reuse-values');
  if (!keepsDefaults && !previous.hasValues) return [];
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
  rendered: Inputs,
): Inputs {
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
