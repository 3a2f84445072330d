/**
 * A chart that does not look its Secret up generates new values at every rendering. This puts the
 * stored ones in their place, wherever the rendering has them.
 */
import { BCRYPT, rehash } from './bcrypt.ts';
import { credentialIn, formattedLike } from './certificates.ts';
import { isAnnotation, visibleOf, type Generated } from './differences.ts';
import { objectsLike, textIn } from './documents.ts';
import { DIGEST, substitute, withDecoded } from './encodings.ts';
import { likelyPasswords } from './inputs.ts';
import { keptCredentials, type Keys } from './keep-credentials.ts';
import { fill, isBlock, isWhole, randomPartsOf } from './patterns.ts';
import { inputsIn, suppliedIn, type Input } from './probes.ts';
import type { Rendering } from './renderer.ts';
import type { Run } from './run.ts';
import { isSensitive } from './secrecy.ts';
import { conflict } from './stored.ts';

/** The random parts of a rendering, and what becomes of them. */
interface Parts {
  /** From a new part to the one that takes its place. */
  readonly replacements: ReadonlyMap<string, string>;
  /** The other parts, or for a salted hash the password, that a part is computed from. */
  readonly sourcesOf: (part: string) => readonly string[];
}

const SUPPLIED_BYTES_MIN = 4;

/**
 * @returns the new texts, by the ID of the field; a stand-in for a value that was not read
 * @throws CliError CLI_HELD_VALUE_CONFLICT, CLI_APPROVALS_PENDING
 */
export async function keepGenerated(
  run: Run,
  rendering: Rendering,
  generated: readonly Generated[],
  { held, frozen }: Keys,
): Promise<ReadonlyMap<string, string>> {
  const { request, stored } = run;
  const existing = generated.filter(
    ({ name }) => (held.has(name) ? stored : request.stored).has(name) && stored.get(name) !== '',
  );
  const kept = existing.filter(({ name }) => !request.isReplaced(name));
  if (kept.length === 0) return new Map();
  const sourcesOf = derivations(run, rendering, existing);
  const unread = kept.filter(({ name }) => stored.get(name) === undefined);
  const isAlone =
    unread.length === 0 ? () => true : independence(run, rendering, { held, generated }, sourcesOf);
  await stored.read(unread.filter((one) => !isAlone(one)).map(({ name }) => name));
  const earlier = new Map(kept.map((one) => [one, randomPartsOf(one, stored.answer(one.name))]));
  const replacements = replacementsOf(existing, earlier);
  const credentials = await keptCredentials(run, generated, earlier, { held, frozen });
  for (const { random } of generated) {
    for (const part of random) {
      const pem = credentials.get(credentialIn(part)?.pem ?? '');
      if (pem !== undefined) replacements.set(part, formattedLike(part, pem));
    }
  }
  if (kept.length === existing.length) {
    const outside = generated.filter((one) => !held.has(one.name) && !isAnnotation(one));
    for (const [part, old] of recordedDigests(run, outside))
      replacements.set(part, replacements.get(part) ?? old);
  }
  const texts = generated.map((field) => {
    const { id, name } = field;
    if (frozen.has(name)) return [id, stored.answer(name)] as const;
    const text = rebuilt(run, field, earlier.get(field), { replacements, sourcesOf });
    const lost = suppliedParts(run, rendering, field).find(
      (one) => !withDecoded(text).includes(one.text),
    );
    if (lost !== undefined && earlier.has(field))
      throw conflict(name, `the stored value does not have the value ${lost.path.join('.')}`);
    return [id, text] as const;
  });
  return new Map(texts);
}

/** An exposed digest may cover more than the value, so it is not recomputed. */
function recordedDigests(
  { recorded }: Run,
  fields: readonly Generated[],
): readonly (readonly [part: string, old: string])[] {
  return fields
    .filter(({ random }) => random.some((part) => DIGEST.test(part)))
    .flatMap((field) => {
      const parts = randomPartsOf(field, textIn(objectsLike(recorded, field.object), field));
      const pairs = field.random.map((part, at) => [part, parts[at] ?? ''] as const);
      return pairs.filter((pair) => pair.every((one) => DIGEST.test(one)));
    });
}

/** The user's values inside the random parts, such as a prefix, or a user name in base64. */
function suppliedParts(
  run: Run,
  rendering: Rendering,
  { random, again, name }: Generated,
): readonly Input[] {
  if (name === '') return [];
  const texts = [random.filter((part) => !isBlock(part)).join('\0'), again].map(withDecoded);
  return suppliedIn(run, rendering).filter(
    ({ text }) => text.length >= SUPPLIED_BYTES_MIN && texts.every((one) => one.includes(text)),
  );
}

function derivations(
  run: Run,
  rendering: Rendering,
  fields: readonly Generated[],
): Parts['sourcesOf'] {
  const parts = [...new Set(fields.flatMap(({ random }) => random))].filter((one) => !isBlock(one));
  const defaults = inputsIn(rendering.defaults).filter(({ path, text }) => isSensitive(path, text));
  const supplied = likelyPasswords([...suppliedIn(run, rendering), ...defaults]);
  const passwords = [...parts, ...rendering.served.values(), ...supplied];
  const compute = (part: string): readonly string[] => {
    if (part.search(BCRYPT) === 0) return [run.passwordOf(part, passwords) ?? []].flat();
    if (isBlock(part)) return [];
    // Two parts can be each other's source, in upper and in lower case.
    const isSource = (one: string): boolean =>
      run.reveals(part, one) && (one < part || !run.reveals(one, part));
    return parts.filter((one) => one !== part && isSource(one));
  };
  const known = new Map<string, readonly string[]>();
  return (part) => {
    const sources = known.get(part) ?? compute(part);
    known.set(part, sources);
    return sources;
  };
}

/** A key with only a password decides it, also for the URLs and files that contain it. */
function replacementsOf(
  existing: readonly Generated[],
  earlier: ReadonlyMap<Generated, readonly (string | undefined)[]>,
): Map<string, string> {
  const replacements = new Map<string, string>();
  const whole = existing.filter(isWhole);
  for (const field of [...whole.filter((one) => !earlier.has(one)), ...whole, ...earlier.keys()]) {
    const parts = earlier.get(field) ?? field.random;
    for (const [at, part] of field.random.entries()) {
      const old = parts[at];
      if (old !== undefined && !replacements.has(part)) replacements.set(part, old);
    }
  }
  return replacements;
}

/** @param earlier the random parts of the field's stored value, if it keeps one */
function rebuilt(
  run: Run,
  field: Generated,
  earlier: readonly (string | undefined)[] | undefined,
  { replacements, sourcesOf }: Parts,
): string {
  const isOwn = earlier !== undefined && isWhole(field);
  const resolve = (part: string, old = replacements.get(part)): string | undefined => {
    const sources = sourcesOf(part).map((one) => [one, resolve(one) ?? one] as const);
    const fits = ([, value]: readonly [string, string]): boolean => run.reveals(old ?? '', value);
    if (sources.every(fits)) return old;
    if (isBlock(part)) return rehash(part, sources[0]?.[1] ?? '');
    return sources.reduce((text, [from, to]) => substitute(text, from, to), part);
  };
  const parts = field.random.map((part, at) => {
    const value = resolve(part, isOwn ? earlier[at] : undefined);
    if (value === undefined && earlier !== undefined)
      throw conflict(field.name, 'the chart generates a part that the stored value does not have');
    return value ?? part;
  });
  if (isOwn && parts[0] === earlier[0]) {
    const [part = ''] = field.random;
    if (replacements.get(part) === part)
      throw conflict(field.name, 'the chart gives it the same value as a key that is replaced');
    return run.stored.answer(field.name);
  }
  return fill(field, parts);
}

/** Whether a held key can keep its value unread: it is all random, and nothing else uses it. */
function independence(
  run: Run,
  rendering: Rendering,
  { held, generated }: { readonly held: Keys['held']; readonly generated: readonly Generated[] },
  sourcesOf: Parts['sourcesOf'],
): (field: Generated) => boolean {
  const installed = [
    ...generated.filter(({ name }) => held.has(name)),
    ...visibleOf(run, rendering.documents, held, generated),
  ];
  const uses = Map.groupBy(
    installed.flatMap(({ random }) => random.flatMap((part) => [part, ...sourcesOf(part)])),
    (part) => part,
  );
  return (field) =>
    held.has(field.name) &&
    isWhole(field) &&
    suppliedParts(run, rendering, field).length === 0 &&
    field.random.every(
      (part) => !isBlock(part) && uses.get(part)?.length === 1 && sourcesOf(part).length === 0,
    );
}
