/** Finds out what depends on a value, by rendering with another one in its place. */
import { isOn, type Flag } from '../arguments.ts';
import { effectsOf } from './differences.ts';
import { scalarsIn, valueAt, type Field, type Path } from './documents.ts';
import { binaryOf, bytesOf, scramble } from './encodings.ts';
import type { Rendering } from './renderer.ts';
import type { ChartValues } from '../values.ts';
import type { Run } from './run.ts';

/** A scalar among a chart's values. */
export interface Input {
  readonly path: Path;
  readonly value: string | number | boolean;
  /** A binary string. */
  readonly text: string;
}

/** One of the user's values, or the name of a key that the chart looks up. */
export type Probe = Input | string;

/** What a probe changes; undefined if the chart accepts no other value. */
export type Effects = ReadonlyMap<Probe, readonly Field[] | undefined>;

/** The scalars that are not empty. */
export function inputsIn(values: ChartValues): readonly Input[] {
  return scalarsIn(values).flatMap(([path, value]) => {
    const isScalar =
      typeof value === 'string' || typeof value === 'number' || typeof value === 'boolean';
    return isScalar && value !== '' ? { path, value, text: binaryOf(String(value)) } : [];
  });
}

/** The user's values. `--reuse-values` also passes the old chart's defaults, which are not. */
export function suppliedIn(
  { job, request }: Run,
  { config, defaults }: Rendering,
): readonly Input[] {
  const isInherited = ({ path, value }: Input): boolean =>
    valueAt(defaults, path) === value && valueAt(request.previousConfig, path) === undefined;
  const all = inputsIn(config);
  return isOn(job.given, '--reuse-values') ? all.filter((one) => !isInherited(one)) : all;
}

/**
 * Changes all values at once, and bisects only if that has an effect.
 *
 * @param select the fields of interest
 * @returns only the probes that change any of them
 */
export async function probe(
  run: Run,
  base: Rendering,
  probes: readonly Probe[],
  select: (fields: readonly Field[]) => readonly Field[],
): Promise<Effects> {
  const [first] = probes;
  if (first === undefined) return new Map();
  let other = await renderWith(run, base, probes, scramble);
  if (other.failure !== undefined) other = await renderWith(run, base, probes, nudge);
  const effects =
    other.failure === undefined ? await effectsOf(run, [base, other], select) : undefined;
  if (effects?.length === 0) return new Map();
  if (probes.length === 1) return new Map([[first, effects]]);
  const half = probes.length >> 1;
  return new Map([
    ...(await probe(run, base, probes.slice(0, half), select)),
    ...(await probe(run, base, probes.slice(half), select)),
  ]);
}

/** For a chart that checks a prefix, or parses the value: changes the end of the longest word. */
function nudge(text: string): string {
  const words: readonly string[] = text.match(/[A-Za-z0-9]+/g) ?? [];
  const longest = words.reduce((best, one) => (one.length >= best.length ? one : best), '');
  const end = text.lastIndexOf(longest) + longest.length;
  return text.slice(0, end - 1) + scramble(text.charAt(end - 1)) + text.slice(end);
}

async function renderWith(
  { job, renderer }: Run,
  { scenario, served }: Rendering,
  probes: readonly Probe[],
  change: (text: string) => string,
): Promise<Rendering> {
  const keys = new Map(scenario.keys);
  const overrides: Flag[] = [];
  // Equal values stay equal, because a chart may compare them.
  const changed = new Map<string, string>();
  for (const one of probes) {
    const text = typeof one === 'string' ? (served.get(one) ?? '') : one.text;
    const other = changed.get(text) ?? change(text);
    changed.set(text, other);
    if (typeof one === 'string') keys.set(one, other);
    else if (typeof one.value === 'string') {
      const file = await job.helm.files.add(bytesOf(other));
      overrides.push({ name: '--set-file', value: `${flagPath(one.path)}=${escaped(file)}` });
    } else {
      // Other users can see the command line, so a number is never only nudged.
      const value = typeof one.value === 'boolean' ? !one.value : scramble(text);
      overrides.push({ name: '--set', value: `${flagPath(one.path)}=${value}` });
    }
  }
  return await renderer.render({ ...scenario, keys, overrides });
}

function flagPath(path: Path): string {
  const parts = path.map((key) => (typeof key === 'number' ? `[${key}]` : `.${escaped(key)}`));
  return parts.join('').slice(1);
}

function escaped(text: string): string {
  return text.replaceAll(/[\\.,=[]/g, '\\$&');
}
