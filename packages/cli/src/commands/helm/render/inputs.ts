/** Which of the user's values flow into which held keys. */
import { BCRYPT } from './bcrypt.ts';
import type { Generated } from './differences.ts';
import { keysIn, valueAt, type Field } from './documents.ts';
import { DIGEST, formsOf, SEARCHED_BYTES_MIN, withDecoded } from './encodings.ts';
import { probe, suppliedIn, type Input } from './probes.ts';
import type { Rendering } from './renderer.ts';
import type { Run } from './run.ts';
import { isCommon, isHarmless, isKeyedByUser, isSensitive } from './secrecy.ts';
import { conflict } from './stored.ts';

/** By the name of the held key. */
export type Flows = ReadonlyMap<string, readonly Input[]>;

/** A shorter value counts only if it is the whole value of a key. */
const WORD_BYTES_MIN = 4;
/** Limits the renderings of a bisection. */
const PROBES_MAX = 32;
/** At least an initialization vector and one block, as `encryptAES` returns them. */
const CIPHERTEXT = /^(?:[A-Za-z0-9+/]{4}){10,}[A-Za-z0-9+/=]{4}$/;
const ENCODED_PEM = btoa('-----BEGI');

/** The texts that may be the password of a salted hash, the most likely first. */
export function likelyPasswords(inputs: readonly Input[]): readonly string[] {
  const sensitive = inputs.filter(({ path, text }) => isSensitive(path, text));
  return [...sensitive, ...inputs.filter(mayBePassword)].map(({ text }) => text);
}

function mayBePassword({ path, text }: Input): boolean {
  return !isHarmless(path, text) || isKeyedByUser(path);
}

/** The values that the chart has hashed with bcrypt. They are passwords, whatever their names. */
export function hashedIn(run: Run, text: string, inputs: readonly Input[]): readonly Input[] {
  const passwords = new Set(
    (text.match(BCRYPT) ?? [])
      .filter((hash) => !inputs.some((one) => one.text.includes(hash)))
      .map((hash) => run.passwordOf(hash, likelyPasswords(inputs))),
  );
  return inputs.filter((one) => passwords.has(one.text) && mayBePassword(one));
}

/** The values that can be seen in each key, in one of Helm's encodings. */
function visibleFlows(
  run: Run,
  keys: readonly Field[],
  inputs: readonly Input[],
): Map<string, Input[]> {
  const long = inputs.filter(({ text }) => text.length >= SEARCHED_BYTES_MIN);
  const forms = new Map(long.map((one) => [one, formsOf(one.text)]));
  const entries = keys.map(({ name, text }) => {
    const searched = withDecoded(text);
    const hashed = hashedIn(run, text, inputs).map((one) => one.text);
    const isIn = (one: Input): boolean =>
      one.text === text ||
      hashed.includes(one.text) ||
      (forms.get(one)?.some((form) => searched.includes(form)) ?? hasWord(searched, one.text));
    return [name, inputs.filter((one) => typeof one.value !== 'boolean' && isIn(one))] as const;
  });
  return new Map(entries);
}

function hasWord(text: string, word: string): boolean {
  const literal = word.replaceAll(/\W/g, '\\$&');
  const bounded = new RegExp(`(?<![A-Za-z0-9])${literal}(?![A-Za-z0-9])`);
  return word.length >= WORD_BYTES_MIN && bounded.test(text);
}

/** Searches the held keys, and probes the values that may have entered them in another form. */
export async function flowsInto(
  run: Run,
  rendering: Rendering,
  keys: readonly Field[],
  generated: readonly Generated[],
): Promise<Flows> {
  if (keys.length === 0) return new Map();
  const { request, stored } = run;
  const inputs = suppliedIn(run, rendering);
  const flows = visibleFlows(run, keys, inputs);
  await dropCoincidences(run, rendering, keys, flows);
  const seen = new Set([...flows.values()].flat());
  const random = new Set(generated.map(({ name }) => name));
  const computed = keys.filter(
    ({ name, text }) =>
      text !== '' && !random.has(name) && !flows.get(name)?.some((one) => one.text === text),
  );
  for (const { name } of computed) {
    const before = request.previousInputs.get(name) ?? [];
    const again = inputs.filter(
      (one) => before.includes(one.path.join('.')) && !isChanged(run, one),
    );
    flows.set(name, [...new Set([...(flows.get(name) ?? []), ...again])]);
  }
  const changed = computed.filter(
    ({ name, text }) => text !== stored.get(name) && !stored.isStandIn(name, text),
  );
  const isUnexplained = changed.some(
    ({ name, path, text }) =>
      flows.get(name)?.length === 0 && (stored.get(name) !== undefined || !isHarmless(path, text)),
  );
  const unseen = inputs.filter((one) => !seen.has(one) && isChanged(run, one));
  const suspects = new Set([
    ...unseen.filter(({ path, text }) => isSensitive(path, text)),
    ...unseen.filter(
      ({ path, text }) =>
        isUnexplained &&
        (request.previousConfig !== undefined ||
          (text.length >= SEARCHED_BYTES_MIN && !isHarmless(path, text))),
    ),
  ]);
  const names = new Set(changed.map(({ name }) => name));
  const probes = names.size === 0 ? [] : [...suspects].slice(0, PROBES_MAX);
  const effects = await probe(run, rendering, probes, (all) =>
    all.filter((one) => names.has(one.name)),
  );
  for (const one of probes)
    for (const { name } of effects.get(one) ?? []) flows.get(name)?.push(one);
  return flows;
}

/** A default such as `postgres` is not the user's just because another value is the same word. */
async function dropCoincidences(
  run: Run,
  rendering: Rendering,
  keys: readonly Field[],
  flows: Map<string, Input[]>,
): Promise<void> {
  const inputsOf = ({ name }: Field): readonly Input[] => flows.get(name) ?? [];
  const isCertain = (key: Field, { path, text }: Input): boolean =>
    (isSensitive(path, text) && !isHarmless(key.path, text)) ||
    run.request.previousInputs.get(key.name)?.includes(path.join('.')) === true;
  const doubtful = keys.filter(
    (key) => isCommon(key.text) && !inputsOf(key).some((one) => isCertain(key, one)),
  );
  const ids = new Set(doubtful.map(({ id }) => id));
  const probes = [...new Set(doubtful.flatMap(inputsOf))];
  if (probes.length > PROBES_MAX) return;
  const effects = await probe(run, rendering, probes, (all) => all.filter(({ id }) => ids.has(id)));
  for (const key of doubtful) {
    const mayChange = (one: Input): boolean =>
      effects.has(one) && (effects.get(one)?.some(({ id }) => id === key.id) ?? true);
    flows.set(key.name, inputsOf(key).filter(mayChange));
  }
}

function isChanged({ request }: Run, { path, value }: Input): boolean {
  return valueAt(request.previousConfig, path) !== value;
}

/**
 * Stops if the user supplies a new secret, and a key keeps its stored value instead: because the
 * chart prefers what it looks up, renders the key only at installation, or hides it behind a salt.
 * If the given keys cannot read the previous values, every secret may be new.
 *
 * @param kept the names of the keys that keep their stored values
 * @param applied the values that are in the keys which Helm applies
 * @throws CliError CLI_HELD_VALUE_CONFLICT
 */
export async function refuseIgnored(
  run: Run,
  rendering: Rendering,
  {
    kept,
    applied,
    generated,
  }: { kept: readonly string[]; applied: readonly Input[]; generated: readonly Generated[] },
  fresh: () => Promise<Rendering>,
): Promise<void> {
  const { request, stored } = run;
  const names = new Set(kept.filter((name) => request.isKept?.(name) !== true));
  const unused = suppliedIn(run, rendering).filter(
    (one) =>
      isSensitive(one.path, one.text) &&
      isChanged(run, one) &&
      !applied.some(({ text }) => text === one.text),
  );
  if (names.size === 0 || unused.length === 0) return;
  const { documents } = await fresh();
  const flows = visibleFlows(run, [...keysIn(documents).values()], unused);
  const wanted = [...flows].filter(([name, inputs]) => names.has(name) && inputs.length > 0);
  await stored.read(wanted.map(([name]) => name));
  for (const [name, inputs] of wanted) {
    const value = stored.get(name) ?? '';
    const ignored = inputs.find(
      ({ text }) => !hasWord(value, text) && value !== text && !run.reveals(value, text),
    );
    if (ignored !== undefined)
      throw conflict(name, `an upgrade of this chart ignores the value ${ignored.path.join('.')}`);
  }
  const placed = new Set([...flows.values()].flat());
  const lost = unused.find(
    (one) => !placed.has(one) && !documents.some(({ text }) => text.includes(String(one.value))),
  );
  const isOpaque = (part: string): boolean =>
    (CIPHERTEXT.test(part) && !part.startsWith(ENCODED_PEM)) ||
    part.search(BCRYPT) === 0 ||
    part.split(/\W/).some((word) => DIGEST.test(word));
  const salted = generated.find(({ name, random }) => names.has(name) && random.some(isOpaque));
  if (lost === undefined || salted === undefined) return;
  const cause = `it may be derived from a new value of ${lost.path.join('.')}`;
  throw conflict(salted.name, `${cause}; remove that value if the chart does not use it`);
}
