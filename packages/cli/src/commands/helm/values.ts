/**
 * The values of a rendering. Helm would take earlier values from its storage, where the host can
 * change them, and the owner would then sign the result. They come from the signed record instead.
 */
import { isDeepStrictEqual } from 'node:util';
import { isObject, fieldsOf } from '@witan/core';
import { CliError } from '../../errors.ts';
import { isOn, renderingFlags, type Flag, type HelmArguments } from './arguments.ts';
import { VALUE_FLAGS } from './flag-sets.ts';
import type { PrivateFiles } from './private-files.ts';
import { assignmentsIn, withPipesRead } from './value-files.ts';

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
 * @throws CliError CLI_HELM_VALUES_UNAVAILABLE, CLI_FILE_UNREADABLE, CLI_USAGE
 */
export async function flagsWithValues(
  given: HelmArguments,
  previous: Previous | undefined,
  files: PrivateFiles,
): Promise<readonly Flag[]> {
  const old = reusedInputs(given, previous);
  if (old === undefined) return await withPipesRead(renderingFlags(given), files);
  const { config, flags } = withoutUnset(old.config, renderingFlags(given));
  refuseDamaged(config, flags);
  const reused: Flag[] = [];
  const defaults = withoutNulls(old.defaults);
  for (const values of isOn(given, '--reuse-values') ? [defaults, config] : [config])
    reused.push({ name: '--values', value: await files.add(jsonForHelm(values)) });
  return [...reused, ...(await withPipesRead(flags, files))];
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

function reusedInputs(given: HelmArguments, previous: Previous | undefined): Inputs | undefined {
  if (previous === undefined || !reusesValues(given)) return undefined;
  if (!isOn(given, '--reuse-values') && !previous.hasValues) return undefined;
  if (previous.inputs === undefined) throw new CliError('CLI_HELM_VALUES_UNAVAILABLE');
  return previous.inputs;
}

/** Helm treats a supplied null differently from a default one, and a schema may reject it. */
function withoutNulls(values: ChartValues): ChartValues {
  const entries = Object.entries(values).filter(([, value]) => value !== null);
  return Object.fromEntries(
    entries.map(([key, value]) => [key, isObject(value) ? withoutNulls(value) : value]),
  );
}

/** `--set key=null` and an earlier value of that key cancel each other. */
function withoutUnset(
  earlier: ChartValues,
  given: readonly Flag[],
): { readonly config: ChartValues; readonly flags: readonly Flag[] } {
  const config = structuredClone(earlier);
  const unset = (key: string): boolean => {
    const path = pathOf(key);
    const last = path.pop() ?? '';
    const parent = path.reduce((outer, name) => fieldsOf(ownValue(outer, name)), config);
    return (ownValue(parent, last) ?? null) !== null && Reflect.deleteProperty(parent, last);
  };
  const flags = given.flatMap((flag) => {
    const { name, value = '' } = flag;
    if (name !== '--set' && (name !== '--set-json' || value.includes('"'))) return flag;
    const kept = assignmentsIn(value).filter(
      (one) => !(/^null$/i.test(one.value) && unset(one.key)),
    );
    const text = kept.map((one) => one.key + one.value + one.end).join('');
    return text === '' ? [] : { name, value: text };
  });
  return { config, flags };
}

function ownValue(values: ChartValues, key: string): unknown {
  return Object.hasOwn(values, key) ? values[key] : undefined;
}

/** The names in a key such as `a.b\.c=`. */
function pathOf(key: string): string[] {
  return (key.match(/(?:\\.|[^\\.=])+/gs) ?? []).map((one) => one.replaceAll(/\\(.)/gs, '$1'));
}

/**
 * Helm reports values as JSON, where the bytes of a binary file that are not UTF-8 become U+FFFD.
 * Reusing such a value would replace a key store with a damaged one (I16).
 */
function refuseDamaged(config: ChartValues, flags: readonly Flag[]): void {
  const assigned = flags
    .flatMap(({ name, value = '' }) => (name.startsWith('--set') ? assignmentsIn(value) : []))
    .map(({ key }) => pathOf(key).join('.'));
  const visit = (value: unknown, path: string): void => {
    if (assigned.includes(path)) return;
    if (Array.isArray(value)) for (const [at, one] of value.entries()) visit(one, `${path}[${at}]`);
    else if (isObject(value))
      for (const [key, one] of Object.entries(value)) visit(one, path ? `${path}.${key}` : key);
    if (typeof value !== 'string' || !value.includes('\uFFFD')) return;
    const message = 'Helm cannot reuse a value that is not UTF-8; pass it again with --set-file';
    throw new CliError('CLI_USAGE', message, { fields: { path } });
  };
  visit(config, '');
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
  const before = withoutUnset(old.config, given.flags).config;
  return { config: supplied(rendered.config, old.defaults, before), defaults: old.defaults };
}

/** The values that differ from the defaults, or that were supplied before. */
function supplied(values: ChartValues, defaults: ChartValues, before: ChartValues): ChartValues {
  const entries = Object.entries(values).flatMap(([key, value]) => {
    const [usual, old] = [defaults[key], before[key]];
    if (isObject(value) && isObject(usual)) {
      const inner = supplied(value, usual, fieldsOf(old));
      return Object.keys(inner).length > 0 || old !== undefined ? [[key, inner] as const] : [];
    }
    return old === undefined && isDeepStrictEqual(value, usual) ? [] : [[key, value] as const];
  });
  return Object.fromEntries(entries);
}
