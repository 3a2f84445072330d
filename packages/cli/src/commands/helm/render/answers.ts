/** Renders with `lookup` answered from the application's record and the Coordinators' values. */
import type { KubeObject } from '../../../kubernetes/objects.ts';
import { belongTogether, credentialIn } from './certificates.ts';
import { differences, effectsOf, isAnnotation, visibleOf } from './differences.ts';
import { fieldsIn, keysIn, placeOf, type Document, type Field } from './documents.ts';
import { scramble } from './encodings.ts';
import { withHostObjects } from './host-lookups.ts';
import { matches } from './local-api.ts';
import type { Rendering, Scenario } from './renderer.ts';
import type { Run } from './run.ts';
import { conflict } from './stored.ts';
import { isLasting } from './untouched.ts';

/** Makes the rendering of a first installation, once. */
export type Fresh = () => Promise<Rendering>;

const EMPTY: Scenario = {
  isUpgrade: false,
  documents: [],
  objects: [],
  keys: new Map(),
  overrides: [],
};

/** What the chart renders if none of its objects exists. @throws CliError CLI_HELM_FAILED */
export async function renderFresh(run: Run): Promise<Rendering> {
  const rendering = await withOtherSecrets(run, EMPTY);
  return rendering.failure === undefined ? rendering : await withHostObjects(run, rendering);
}

/**
 * The rendering to install. A stand-in remains only as the whole value of its own key.
 *
 * @param previous the release's objects, with empty held keys
 * @throws CliError CLI_HELM_FAILED, CLI_HELM_LOOKUP_UNTRUSTED, CLI_HELD_VALUE_CONFLICT
 */
export async function renderAnswered(
  run: Run,
  previous: readonly Document[],
  fresh: Fresh,
): Promise<Rendering> {
  const { request, stored } = run;
  const { isUpgrade } = request;
  const documents = previous.filter(isLasting);
  const own = [...keysIn(documents).values()];
  const held = own.filter(({ name, text }) => text === '' && stored.has(name));
  const keys = new Map(held.map(({ name }) => [name, stored.answer(name)]));
  const isFresh = !isUpgrade && documents.length === 0;
  const scenario = { ...EMPTY, isUpgrade, documents, keys };
  let rendering = isFresh ? await fresh() : await withOtherSecrets(run, scenario);
  rendering = await withReplacements(run, rendering, own, fresh);
  // A chart can fail because it cannot parse a stand-in.
  let needed: readonly string[] = standInsOf(run, rendering).filter((name) => keys.has(name));
  if (rendering.failure === undefined || needed.length === 0) {
    rendering = await withHostObjects(run, rendering);
    needed = await neededValues(run, rendering);
  }
  if (needed.length === 0) return rendering;
  await stored.read(needed);
  return await renderAnswered(run, previous, isFresh ? () => renderFresh(run) : fresh);
}

/** Adds the held Secrets of other applications and of `witan secret set`, with stand-ins. */
async function withOtherSecrets(run: Run, scenario: Scenario): Promise<Rendering> {
  const { renderer, request, stored } = run;
  const secretOf = (name: string): string => name.slice(0, name.lastIndexOf('/'));
  const names = [...request.otherHeld, ...request.stored.keys()];
  const secrets = Map.groupBy(names, secretOf);
  const except = (documents: readonly Document[]): readonly KubeObject[] => {
    for (const name of keysIn(documents).keys()) secrets.delete(secretOf(name));
    return [...secrets].map(([secret, own]) => {
      const [namespace = '', name = ''] = secret.split('/');
      const data = Object.fromEntries(own.map((one) => [one.slice(secret.length + 1), '']));
      return { apiVersion: 'v1', kind: 'Secret', metadata: { namespace, name }, data };
    });
  };
  const first = await renderer.render(scenario);
  // Values that are left over from an uninstallation do not make the chart's own Secrets exist.
  const objects = except([...scenario.documents, ...first.documents]);
  const isAsked = (one: KubeObject): boolean => first.lookups.some((each) => matches(each, one));
  if (!objects.some(isAsked)) return first;
  const keys = new Map(scenario.keys);
  for (const { name } of objects.flatMap((one) => fieldsIn(one)))
    if (name !== '') keys.set(name, stored.answer(name));
  return await renderer.render({ ...scenario, objects, keys });
}

/** A chart that finds no value in an upgrade may fail, so it finds that of a new installation. */
async function withReplacements(
  { request, renderer }: Run,
  rendering: Rendering,
  own: readonly Field[],
  fresh: Fresh,
): Promise<Rendering> {
  const names = own.map(({ name }) => name).filter((name) => rendering.served.has(name));
  if (!names.some(request.isReplaced)) return rendering;
  const values = keysIn((await fresh()).documents);
  const keys = new Map(rendering.scenario.keys);
  for (const name of names.filter(request.isReplaced)) {
    const text = values.get(name)?.text ?? '';
    const credential = credentialIn(text);
    const partner = names
      .filter((one) => credential !== undefined && !request.isReplaced(one))
      .find((one) => belongTogether(credential, credentialIn(values.get(one)?.text ?? '')));
    if (partner !== undefined)
      throw conflict(partner, `it belongs with ${name}`, `--replace-secret ${partner}`);
    keys.set(name, text);
  }
  return await renderer.render({ ...rendering.scenario, keys });
}

function standInsOf({ stored }: Run, { served }: Rendering): readonly string[] {
  return [...served].filter(([name, text]) => stored.isStandIn(name, text)).map(([name]) => name);
}

/** The keys to read, because the chart does more with their stand-ins than to hand them back. */
async function neededValues(run: Run, rendering: Rendering): Promise<readonly string[]> {
  const names = standInsOf(run, rendering);
  if (names.length === 0) return [];
  const { documents, scenario, served } = rendering;
  const [held, rendered] = [run.heldIn(documents), keysIn(documents)];
  const isReturned = ({ name, text }: Field): boolean =>
    held.has(name) && run.stored.isStandIn(name, text);
  const keys = new Map(scenario.keys);
  for (const name of names) keys.set(name, scramble(served.get(name) ?? ''));
  const other = await run.renderer.render({ ...scenario, keys });
  const [effect] = await effectsOf(run, [rendering, other], (fields) => [
    ...fields.filter((one) => held.has(one.name) && !isReturned(one)),
    ...visibleOf(run, documents, held, fields),
  ]);
  const sourceOf = ({ text }: Field): string | undefined =>
    names.find((name) => run.reveals(text, served.get(name) ?? ''));
  // The comparison misses a field that is also random, such as a salted hash.
  const holder = differences(rendering, other).find(
    (one) => !isReturned(one) && !isAnnotation(one) && sourceOf(one),
  );
  const recorded = keysIn(scenario.documents);
  const own = names.filter((name) => recorded.has(name) || held.has(name));
  const user = effect ?? holder;
  // A chart that searches its old configuration file for a password finds none in a stand-in.
  if (user === undefined)
    return own.filter((name) => /^$|[\s:=]/.test(rendered.get(name)?.text ?? 'x'));
  if (own.length > 0) return own;
  const found = `the chart copies this value of another Secret into ${placeOf(user)}`;
  const name = sourceOf(user) ?? names.join(', ');
  throw conflict(name, found, 'pods that refer to that Secret, or the value in the chart’s values');
}
