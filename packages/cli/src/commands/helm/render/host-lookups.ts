/**
 * The lookups that the record cannot answer. The host chooses what the cluster has, so its objects
 * are used only to find out whether they matter, unless `--trust-lookup` is given.
 */
import { fieldsOf, isObject } from '@witan/core';
import { CliError } from '../../../errors.ts';
import { titleOf, type KubeObject } from '../../../kubernetes/objects.ts';
import { differences, effectsOf, generatedIn, visibleOf } from './differences.ts';
import { splitVersion } from './discovery.ts';
import { fieldsIn, isData, isSecret, keysIn, ofKind, placeOf, type Field } from './documents.ts';
import { fromBase64, scramble } from './encodings.ts';
import { matches, type Lookup } from './local-api.ts';
import { PLACEHOLDER } from './masking.ts';
import type { Rendering, Scenario } from './renderer.ts';
import type { Run } from './run.ts';
import { isSensitive } from './secrecy.ts';
import { isLasting } from './untouched.ts';

const PLACES_MAX = 5;
/** An answer can lead to another lookup. */
const ROUNDS_MAX = 8;

/**
 * @param base the rendering without the host's objects, which may have failed
 * @throws CliError CLI_HELM_LOOKUP_UNTRUSTED, CLI_HELM_FAILED, CLI_KUBECTL_FAILED
 */
export async function withHostObjects(run: Run, base: Rendering): Promise<Rendering> {
  const isTrusted = run.job.options.trustLookup === true;
  const asked = new Set<string>();
  const objects: KubeObject[] = [];
  let hosted = base;
  // An untrusted answer must not choose the names that are sent to the cluster.
  for (let round = isTrusted ? ROUNDS_MAX : 1; round > 0; round -= 1) {
    const open = hosted.lookups.filter((one) => !asked.has(JSON.stringify(one)));
    for (const one of open) asked.add(JSON.stringify(one));
    const found = await fromCluster(run, base, open);
    if (found.length === 0) break;
    objects.push(...found);
    hosted = await run.renderer.render(withObjects(run, base, objects));
  }
  if (hosted === base) return run.renderer.require(base);
  if (isTrusted || hosted.failure === base.failure) run.renderer.require(hosted);
  const isComparable = base.failure === undefined && hosted.failure === undefined;
  const chosen = isComparable ? await chosenByHost(run, base, hosted) : undefined;
  if (chosen?.length === 0) return base;
  const found = listed(chosen?.map(placeOf) ?? objects.map((one) => `a lookup of ${titleOf(one)}`));
  if (!isTrusted) throw new CliError('CLI_HELM_LOOKUP_UNTRUSTED', { fields: { found } });
  const neutral = isComparable
    ? base
    : await run.renderer.render(withObjects(run, base, objects.map(neutralized)));
  await refuseInfluenceOnHeld(run, neutral, hosted, chosen);
  run.warn(`you sign what the host has chosen in ${found}`);
  return hosted;
}

function listed(places: readonly string[]): string {
  const all = [...new Set(places)];
  const more = all.length > PLACES_MAX ? ` and ${all.length - PLACES_MAX} more` : '';
  return all.slice(0, PLACES_MAX).join('; ') + more;
}

/** Other kinds have fields that the record lacks, such as the address of a Service. */
async function fromCluster(
  run: Run,
  base: Rendering,
  lookups: readonly Lookup[],
): Promise<readonly KubeObject[]> {
  const found: KubeObject[] = [];
  const secrets = [...keysIn(base.documents).values()].filter((one) =>
    isSensitive(one.path, one.text),
  );
  for (const lookup of lookups) {
    const { apiVersion, kind, plural, namespace, name } = lookup;
    const documents = isData(lookup) ? ofKind(run.recorded, kind).filter(isLasting) : [];
    const recorded = documents.flatMap(({ objects }) => objects);
    if (name !== '' && recorded.some((one) => matches(lookup, one))) continue;
    if (name !== '' && namespace === '' && lookup.isNamespaced) continue;
    if (secrets.some(({ text, name: key }) => !key.includes(text) && run.reveals(name, text)))
      continue;
    const [group, version] = splitVersion(apiVersion);
    const type = group === '' ? plural : `${plural}.${version}.${group}`;
    const scope = lookup.isNamespaced ? namespace || undefined : run.job.helm.namespace;
    if (!run.renderer.isInCluster(lookup)) continue;
    const live = await run.job.session.steps.get(scope, [name === '' ? type : `${type}/${name}`]);
    const known = new Set(recorded.map(titleOf));
    const valid = live.filter((one) => isObject(one.metadata) && matches(lookup, one));
    found.push(...valid.filter((one) => !known.has(titleOf(one))));
  }
  return found.filter((one) => {
    const keys = isSecret(one) ? fieldsIn(one).filter(({ name }) => name !== '') : [];
    return keys.length === 0 || !keys.every((key) => isOverridden(run, key));
  });
}

/** Whether the host's value of this key is never used. */
function isOverridden({ stored, request }: Run, { name, text }: Field): boolean {
  return stored.has(name) || request.isReplaced(name) || text.includes(PLACEHOLDER);
}

function withObjects(run: Run, base: Rendering, objects: readonly KubeObject[]): Scenario {
  const { scenario, documents } = base;
  const [keys, rendered] = [new Map(scenario.keys), keysIn(documents)];
  for (const key of objects.filter(isSecret).flatMap((one) => fieldsIn(one))) {
    const { name } = key;
    if (name === '' || keys.has(name) || !isOverridden(run, key)) continue;
    const isNew = !run.stored.has(name) || run.request.isReplaced(name);
    keys.set(name, (isNew ? rendered.get(name)?.text : undefined) ?? run.stored.answer(name));
  }
  return { ...scenario, keys, objects: [...scenario.objects, ...objects] };
}

/** The fields that the host's objects change, or that they keep the chart from generating. */
async function chosenByHost(
  run: Run,
  base: Rendering,
  hosted: Rendering,
): Promise<readonly Field[]> {
  const all = differences(base, hosted);
  if (all.length === 0) return [];
  const held = run.heldIn(base.documents);
  const rendered = keysIn(hosted.documents);
  const isOurs = ({ name }: Field): boolean =>
    rendered.has(name) && rendered.get(name)?.text === hosted.scenario.keys.get(name);
  const select = (fields: readonly Field[]): readonly Field[] => [
    ...fields.filter((one) => held.has(one.name) && !isOurs(one)),
    ...visibleOf(run, base.documents, held, fields),
  ];
  const effects = await effectsOf(run, [base, hosted], select);
  const generated = (await generatedIn(run, base)).filter(({ object }) => isData(object));
  const candidates = new Set(select(generated).map(({ id }) => id));
  if (candidates.size === 0) return effects;
  const still = new Map((await generatedIn(run, hosted)).map((one) => [one.id, one.fixed]));
  const wordsIn = (fixed?: readonly string[]): string | undefined =>
    fixed
      ?.join(' ')
      .match(/\w{3,}|$/g)
      ?.join(' ');
  const pinned = generated.filter(
    ({ id, fixed, random }) =>
      candidates.has(id) && !isClock(random) && wordsIn(still.get(id)) !== wordsIn(fixed),
  );
  return [...effects, ...pinned];
}

/** Two renderings within one second have the same timestamp. */
function isClock(random: readonly string[]): boolean {
  const now = Date.now();
  const prefixes = [String(now).slice(0, 5), String(new Date(now).getFullYear())];
  return random.every((one) => /^\d{10,}$/.test(one) && prefixes.some((it) => one.startsWith(it)));
}

/** The object with other contents, none of which can add YAML. */
function neutralized(object: KubeObject): KubeObject {
  const plain = (_key: string, value: unknown): unknown =>
    typeof value === 'string' ? value.replaceAll(/[^\w./:=+-]/g, 'x') : value;
  const copy = JSON.parse(JSON.stringify(object), plain) as KubeObject & { data?: unknown };
  if (!isData(object)) return copy;
  const other = (text: string): string => scramble(text).replaceAll(/[^\w.]/g, 'x');
  const entries = Object.entries(fieldsOf(copy.data)).map(([key, value]) => {
    const text = String(value);
    return [key, isSecret(object) ? btoa(other(fromBase64(text))) : other(text)] as const;
  });
  copy.data = Object.fromEntries(entries);
  return copy;
}

/** @param neutral a rendering in which the host has chosen no contents */
async function refuseInfluenceOnHeld(
  run: Run,
  neutral: Rendering,
  hosted: Rendering,
  known: readonly Field[] | undefined,
): Promise<void> {
  const rendered = keysIn(hosted.documents);
  const [before, after] = [run.heldIn(neutral.documents), run.heldIn(hosted.documents)];
  const released = [...before].filter((name) => rendered.has(name) && !after.has(name));
  const chosen =
    neutral.failure === undefined
      ? (known ?? (await chosenByHost(run, neutral, hosted))).map(({ name }) => name)
      : undefined;
  const affected =
    chosen?.filter((name) => before.has(name) || after.has(name)) ??
    run.heldIn(ofKind(hosted.documents, 'Secret'));
  const names = [...released, ...affected];
  if (names.length === 0) return;
  const message =
    'the host would choose these held values, or whether they are held, ' +
    'which --trust-lookup does not allow; set them in the chart’s values';
  throw new CliError('CLI_HELM_LOOKUP_UNTRUSTED', message, { fields: { found: listed(names) } });
}
