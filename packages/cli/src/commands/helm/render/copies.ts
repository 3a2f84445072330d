/** Stops if anything that the host will see depends on a held value. */
import { CliError } from '../../../errors.ts';
import { BCRYPT } from './bcrypt.ts';
import { credentialIn } from './certificates.ts';
import { isAnnotation, visibleOf, type Generated } from './differences.ts';
import { keysIn, ofKind, placeOf, type Field } from './documents.ts';
import { DIGEST, SEARCHED_BYTES_MIN } from './encodings.ts';
import { hashedIn, type Flows } from './inputs.ts';
import { matches } from './local-api.ts';
import { masked } from './masking.ts';
import { isWhole } from './patterns.ts';
import { probe, type Input, type Probe } from './probes.ts';
import type { Rendering } from './renderer.ts';
import type { Run } from './run.ts';
import { isHarmless, isSensitive, isUsedAsPassword } from './secrecy.ts';

/** What is known about the held keys of a rendering. */
export interface Findings {
  readonly held: ReadonlySet<string>;
  readonly flows: Flows;
  readonly generated: readonly Generated[];
}

/** @throws CliError CLI_HELD_VALUE_EXPOSED */
export async function refuseCopies(
  run: Run,
  rendering: Rendering,
  findings: Findings,
): Promise<void> {
  const { held, generated } = findings;
  refuseGeneratedCopies(run, rendering, findings);
  const supplied = suppliedSecrets(run, rendering, findings);
  await refuseEffects(
    run,
    rendering,
    held,
    new Map([...supplied, ...servedSecrets(run, rendering, held)]),
  );
  // A chart that looks up what it generates can be given other values, as in its next upgrade.
  const { scenario, lookups, served } = rendering;
  const isLookedUp = ({ name, object }: Field): boolean =>
    held.has(name) && !served.has(name) && lookups.some((one) => matches(one, object));
  if (!generated.some(isLookedUp)) return;
  const documents = [...scenario.documents, ...ofKind(rendering.documents, 'Secret')];
  const next = await run.renderer.render({ ...scenario, documents });
  if (next.failure === undefined)
    await refuseEffects(run, next, held, servedSecrets(run, next, held));
}

function exposed(secret: string, field: Field, values: readonly string[]): CliError {
  const path = masked(
    placeOf(field),
    values.map((value) => [secret, value]),
  );
  return new CliError('CLI_HELD_VALUE_EXPOSED', { fields: { secret, path } });
}

/** The user's values that are secret, each with a key that holds it. */
function suppliedSecrets(
  run: Run,
  { documents }: Rendering,
  { flows }: Findings,
): ReadonlyMap<Probe, string> {
  const keys = [...keysIn(documents).values()];
  const secrets = new Map<Probe, string>();
  for (const key of keys.toSorted((left, right) => right.text.length - left.text.length)) {
    const inputs = flows.get(key.name) ?? [];
    // Another value, such as the name of an image, can be equal to a weak password.
    const named = inputs.filter(({ path, text }) => isSensitive(path, text));
    const others = inputs.filter((one) => !named.some(({ text }) => text.includes(one.text)));
    const hashed = hashedIn(run, key.text, inputs).filter(
      (one) => !named.some(({ text }) => text === one.text),
    );
    const unnamed = others.filter((one) => isSecretIn(key, one));
    for (const one of [...named, ...hashed, ...unnamed]) secrets.set(one, key.name);
  }
  return new Map([...secrets].filter(([, name]) => !run.request.isExposed(name)));
}

function isSecretIn(key: Field, { path, text, value }: Input): boolean {
  if (typeof value === 'boolean') return false;
  if (key.text === text && isSensitive(key.path, text)) return true;
  if (isHarmless(path, text)) return false;
  if (key.text !== text && key.text.includes(text)) return isUsedAsPassword(key.text, text);
  const isFile = key.text.trim().includes('\n');
  return text.length >= SEARCHED_BYTES_MIN && !isFile && !isHarmless(key.path, text);
}

/** Nothing depends on a stand-in: that was checked before. */
function servedSecrets(
  { request, stored }: Run,
  { served, documents }: Rendering,
  held: ReadonlySet<string>,
): ReadonlyMap<Probe, string> {
  const rendered = keysIn(documents);
  const secrets = [...served].filter(
    ([name, text]) =>
      (held.has(name) || (stored.has(name) && !rendered.has(name))) &&
      !request.isExposed(name) &&
      !stored.isStandIn(name, text) &&
      !isHarmless(name.split('/'), text),
  );
  return new Map(secrets.map(([name]) => [name, name]));
}

async function refuseEffects(
  run: Run,
  rendering: Rendering,
  held: ReadonlySet<string>,
  secrets: ReadonlyMap<Probe, string>,
): Promise<void> {
  const { documents, served } = rendering;
  const textOf = (one: Probe): string =>
    typeof one === 'string' ? (served.get(one) ?? '') : one.text;
  const search = (fields: readonly Field[], probes: Iterable<Probe>): void => {
    for (const one of probes) {
      const copy = fields.find(({ text }) => run.reveals(text, textOf(one)));
      if (copy !== undefined) throw exposed(secrets.get(one) ?? '', copy, [textOf(one)]);
    }
  };
  const effects = await probe(run, rendering, [...secrets.keys()], (fields) => {
    const visible = visibleOf(run, documents, held, fields);
    // A salted hash, or a copy next to a timestamp, would pass for something random.
    search(
      visible,
      [...secrets.keys()].filter((one) => !isWeak(documents, textOf(one))),
    );
    search(
      visible.filter(({ text }) => text.search(BCRYPT) >= 0),
      secrets.keys(),
    );
    return visible;
  });
  for (const [one, [effect] = []] of effects) {
    const name = secrets.get(one) ?? '';
    if (effect !== undefined) throw exposed(name, effect, [textOf(one)]);
    search(
      visibleOf(
        run,
        documents,
        held,
        documents.flatMap(({ fields }) => fields),
      ),
      [one],
    );
    run.warn(`the chart accepts no other value for ${name}, so unusual copies of it may be missed`);
  }
}

/** A password such as the chart's name is in many fields that are no copies of it. */
function isWeak(documents: Rendering['documents'], text: string): boolean {
  return documents.some(({ file }) => file.includes(text));
}

/** Helm's random functions cannot be replayed, so their results are searched for. */
function refuseGeneratedCopies(
  run: Run,
  { documents }: Rendering,
  { held, generated }: Findings,
): void {
  const keys = generated.filter(({ name }) => held.has(name));
  const isPublic = (one: Generated): boolean =>
    run.request.isExposed(one.name) || (isWhole(one) && isHarmless(one.path, one.text));
  const allowed = new Set(keys.filter(isPublic).flatMap(({ random }) => random));
  const secrets = keys.flatMap(({ name, random }) =>
    random
      .filter((part) => !allowed.has(part) && credentialIn(part)?.certificate === undefined)
      .map((part) => ({ name, part, pem: credentialIn(part)?.pem })),
  );
  const [first] = secrets;
  if (first === undefined) return;
  const values = secrets.map(({ part }) => part);
  for (const field of visibleOf(run, documents, held, generated)) {
    const own = field.random.map((part) => credentialIn(part)?.pem ?? part);
    const isPiece = (piece: string, part: string): boolean =>
      piece === part || (piece.length >= SEARCHED_BYTES_MIN && part.includes(piece));
    const copied = secrets.find(
      ({ part, pem }) =>
        run.reveals(field.text, part) || own.some((one) => isPiece(one, pem ?? part)),
    );
    if (copied !== undefined) throw exposed(copied.name, field, values);
    // Nothing shows what else was hashed with the value. Annotations hash anything to restart pods.
    const isHash = (part: string): boolean =>
      DIGEST.test(part) && ![...allowed].some((one) => run.reveals(part, one));
    if (!isAnnotation(field) && field.random.some(isHash)) throw exposed(first.name, field, values);
  }
}
