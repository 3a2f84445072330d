/**
 * Renders a chart for installation, without the host's influence and without losing or leaking a
 * held value (I13, I16). See docs/concepts/chart-rendering.md.
 */
import type { ReleaseJob } from '../release.ts';
import { renderAnswered, renderFresh, type Fresh } from './answers.ts';
import { refuseCopies, type Findings } from './copies.ts';
import { generatedIn, type Generated } from './differences.ts';
import { filesOf, keysIn, withFields, type Document, type Field } from './documents.ts';
import { flowsInto, refuseIgnored } from './inputs.ts';
import { keepGenerated } from './keep.ts';
import { masked } from './masking.ts';
import { suppliedIn } from './probes.ts';
import { Renderer, type Rendering } from './renderer.ts';
import type { ChartSource, HeldOrigin, RenderedRelease, RenderRequest } from './request.ts';
import { Run } from './run.ts';
import { conflict } from './stored.ts';
import { takeOver } from './takeover.ts';
import { untouchedBy } from './untouched.ts';

export type { ChartSource, HeldOrigin, RenderedRelease, RenderRequest } from './request.ts';

/**
 * Changes nothing, and sends no value to the cluster.
 *
 * @throws CliError CLI_HELM_FAILED, CLI_HELM_LOOKUP_UNTRUSTED, CLI_HELD_VALUE_EXPOSED,
 *   CLI_HELD_VALUE_CONFLICT, CLI_HELD_VALUE_NOT_ADOPTED, CLI_KUBECTL_FAILED, CLI_APPROVALS_PENDING
 */
export async function renderChart(
  job: ReleaseJob,
  request: RenderRequest,
): Promise<RenderedRelease> {
  const renderer = await Renderer.open(job, request);
  const run = new Run(job, request, renderer);
  const definitions = request.isUpgrade
    ? []
    : await renderer.addDefinitions(() => renderFresh(run));
  let first: Promise<Rendering> | undefined;
  const fresh: Fresh = () => (first ??= renderFresh(run));
  const previous = request.previous ? run.recorded : await takeOver(run, await fresh());
  const rendering = await renderAnswered(run, previous, fresh);
  const { metadata, config, defaults } = rendering;
  const objects = await withStoredValues(run, rendering, fresh);
  run.stored.refuseStandIns([...objects.files, ...objects.kept]);
  return { ...objects, definitions: filesOf(definitions), metadata, config, defaults };
}

/**
 * What the chart renders for a first installation. It is not checked, and must not be installed.
 *
 * @param otherHeld for a chart that fails unless it finds a held Secret
 * @throws CliError CLI_HELM_FAILED, CLI_HELM_LOOKUP_UNTRUSTED, CLI_KUBECTL_FAILED
 */
export async function previewChart(
  job: ReleaseJob,
  source: ChartSource,
  otherHeld: readonly string[] = [],
): Promise<Omit<RenderedRelease, 'kept' | 'held'>> {
  const request: RenderRequest = {
    source,
    revision: 1,
    isUpgrade: false,
    previous: undefined,
    stored: new Map(),
    otherHeld,
    readStored: () => Promise.resolve(new Map()),
    heldIn: () => new Set(),
    isReplaced: () => false,
    isExposed: () => false,
    previousInputs: new Map(),
    previousConfig: undefined,
  };
  const run = new Run(job, request, await Renderer.open(job, request));
  const definitions = filesOf(await run.renderer.addDefinitions(() => renderFresh(run)));
  const { documents, metadata, config, defaults, notes } = await renderFresh(run);
  return { files: filesOf(documents), definitions, metadata, config, defaults, notes };
}

/** Checks the held keys of a rendering, and adds what stays from earlier revisions. */
async function withStoredValues(
  run: Run,
  rendering: Rendering,
  fresh: Fresh,
): Promise<Pick<RenderedRelease, 'files' | 'kept' | 'held' | 'notes'>> {
  const { request, stored } = run;
  const { hooks, kept } = await untouchedBy(run, rendering);
  const inCluster = (documents: readonly Document[]): readonly Document[] =>
    hooks.size + kept.length === 0
      ? documents
      : [...documents.map((one) => hooks.get(one.id) ?? one), ...kept];
  const held = run.heldIn(inCluster(rendering.documents));
  const untouched = keysIn([...hooks.values(), ...kept]);
  const rendered = [...keysIn(rendering.documents).values()];
  const generated = await generatedKeys(run, rendering, held);
  const flows = await flowsInto(
    run,
    rendering,
    rendered.filter(({ name }) => held.has(name)),
    generated,
  );
  const findings = { held, flows, generated };
  await refuseCopies(run, rendering, findings);
  const isFrozen = (name: string): boolean =>
    stored.has(name) &&
    !request.isReplaced(name) &&
    (untouched.has(name) || request.isKept?.(name) === true);
  const frozen = new Set([...held].filter(isFrozen));
  const texts = await keepGenerated(run, rendering, generated, { held, frozen });
  const documents = withFields(
    inCluster(withFields(rendering.documents, texts)),
    await untouchedValues(run, [...untouched.values()], held, fresh),
  );
  const keys = [...keysIn(documents).values()].filter(({ name }) => held.has(name));
  const origins = originsOf(run, rendering, keys, { ...findings, frozen });
  const unchanged = keys.filter(({ name }) => origins.get(name)?.origin === 'kept');
  const applied = [...flows].flatMap(([name, inputs]) => (untouched.has(name) ? [] : inputs));
  const names = unchanged.map(({ name }) => name);
  await refuseIgnored(run, rendering, { kept: names, applied, generated }, fresh);
  const all = withFields(
    documents,
    new Map(unchanged.map(({ id, name }) => [id, stored.get(name) ?? ''])),
  );
  const count = rendering.documents.length;
  const notes = maskedNotes(rendering, findings);
  return {
    files: filesOf(all.slice(0, count)),
    kept: filesOf(all.slice(count)),
    held: origins,
    notes,
  };
}

/** Needs no second rendering if every held key has a stored or a supplied value. */
async function generatedKeys(
  run: Run,
  rendering: Rendering,
  held: ReadonlySet<string>,
): Promise<readonly Generated[]> {
  const supplied = new Set(suppliedIn(run, rendering).map(({ text }) => text));
  const isOpen = ({ name, text }: Field): boolean =>
    (held.has(name) || run.request.stored.has(name)) &&
    !supplied.has(text) &&
    !['', run.stored.get(name), rendering.served.get(name)].includes(text);
  return [...keysIn(rendering.documents).values()].some(isOpen)
    ? await generatedIn(run, rendering)
    : [];
}

/** The values of the held keys in Secrets that Helm does not apply, by the ID of the field. */
async function untouchedValues(
  { request, stored }: Run,
  keys: readonly Field[],
  held: ReadonlySet<string>,
  fresh: Fresh,
): Promise<ReadonlyMap<string, string>> {
  const texts = new Map<string, string>();
  for (const { id, name, text } of keys) {
    if (!held.has(name) && text === '' && request.stored.has(name)) {
      const found = 'it would no longer be held, but an upgrade of this chart does not write it';
      throw conflict(name, found, 'a Secret that stays held, or witan helm leave');
    }
    if (!held.has(name)) continue;
    const next = request.isReplaced(name) ? keysIn((await fresh()).documents).get(name) : undefined;
    texts.set(id, next?.text ?? (stored.has(name) ? stored.answer(name) : text));
  }
  return texts;
}

function originsOf(
  run: Run,
  { served }: Rendering,
  keys: readonly Field[],
  { flows, generated, frozen }: Findings & { readonly frozen: ReadonlySet<string> },
): ReadonlyMap<string, HeldOrigin> {
  const { request, stored } = run;
  const recorded = keysIn(run.recorded);
  const random = new Set(generated.map(({ name }) => name));
  const originOf = ({ name, text }: Field, isSupplied: boolean): HeldOrigin['origin'] => {
    if (stored.isAdopted(name)) return 'adopted';
    const isStored = stored.has(name) && text === stored.answer(name);
    if (frozen.has(name) || stored.isStandIn(name, text)) return 'kept';
    if (isStored && (random.has(name) || !isSupplied)) return 'kept';
    if (isSupplied && (stored.has(name) || !random.has(name))) return 'supplied';
    if (text !== '' && text === recorded.get(name)?.text && !request.isReplaced(name))
      return stored.has(name) ? 'kept' : 'adopted';
    return random.has(name) || text === served.get(name) ? 'generated' : 'default';
  };
  const origins = keys.map((key) => {
    const inputs = (flows.get(key.name) ?? []).map(({ path }) => path.join('.'));
    return [key.name, { origin: originOf(key, inputs.length > 0), inputs }] as const;
  });
  const seen = origins.filter(([, { origin }]) => origin === 'adopted').map(([name]) => name);
  if (seen.length > 0) run.warn(`the host has seen ${seen.join(', ')}; change these values`);
  return new Map(origins);
}

/** The notes can have stand-ins, and generated values that were discarded. */
function maskedNotes({ notes, scenario }: Rendering, { held, generated }: Findings): string {
  const parts = generated
    .filter(({ name }) => held.has(name))
    .flatMap(({ name, random }) => random.map((part) => [name, part] as const));
  return masked(notes, [...parts, ...scenario.keys]);
}
