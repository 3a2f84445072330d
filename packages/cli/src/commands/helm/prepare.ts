/** Makes the next revision of a release from its chart. Nothing is signed or sent yet. */
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { isObject } from '@witan/core';
import {
  readSources,
  secretKeysIn,
  withoutHeld,
  type DeploymentFile,
  type SecretKey,
} from '@witan/kubernetes';
import type { KubeObject } from '../../kubernetes/objects.ts';
import { selectSecrets } from '../../kubernetes/selection.ts';
import { Problems } from '../../problems.ts';
import { chooseHeld, isNamed, type Offer, type Recorded } from '../../revisions/held-values.ts';
import { renderingOf, type RecordedRendering } from '../../revisions/rendering.ts';
import type { NewRevision } from '../../revisions/store.ts';
import {
  generateRevision,
  isImportable,
  recordedOptions,
  type Generated,
} from '../../rollout/next-revision.ts';
import { generate, type GenerateOptions, type GenerateResult } from '../../generator/generate.ts';
import { isOn } from './arguments.ts';
import { checkRendered, checkReusedValues } from './deployer-record.ts';
import { warningOnEarlyHooks, withoutEarlyHooks } from './early-hooks.ts';
import { secretValuesIn } from './held.ts';
import { refuseHiddenOptions } from './hidden-options.ts';
import { digestOfInput, type Start } from './progress.ts';
import { inputsOf, madeFrom, reviewedPart, valuesRef, withHelmRelease } from './record.ts';
import type { Inputs } from './record.ts';
import type { ReleaseJob } from './release.ts';
import { binaryOf } from './render/encodings.ts';
import { previewChart, renderChart, type ChartSource, type HeldOrigin } from './render/index.ts';
import { masked } from './render/masking.ts';
import { chooseSettings, type Settings } from './settings.ts';
import { flagsWithValues, reusesValues, valuesToStore, type Previous } from './values.ts';

/** A revision that is ready for approval. */
export interface Prepared extends Generated {
  readonly rendering: RecordedRendering;
  readonly definitions: readonly DeploymentFile[];
  readonly inputs: Inputs;
  /** Without held values. */
  readonly notes: string;
}

/** What is known before the chart is rendered. */
interface Request extends Recorded {
  readonly job: ReleaseJob;
  readonly start: Start;
  readonly settings: Settings;
  readonly source: ChartSource;
  readonly previous: Previous | undefined;
}

/** @throws CliError, ClientError, and those of `generate` */
export async function prepare(
  job: ReleaseJob,
  recorded: Recorded,
  start: Start,
  isFirst: boolean,
): Promise<Prepared> {
  const { helm, given } = job;
  const { revisions, stored } = recorded;
  const settings = await chooseSettings(job, revisions);
  await stored.read([...stored.own, ...valuesRef(revisions.current)], false);
  const previous = isFirst ? undefined : await previousOf(job, recorded);
  const flags = await flagsWithValues(given, previous, helm.files);
  const request = {
    ...recorded,
    job,
    start,
    settings,
    previous,
    source: { chart: given.operands[1] ?? '', flags },
  };
  const prepared = (await resume(request)) ?? (await renderAnew(request));
  await refuseHiddenOptions(job, prepared);
  await checkRendered(job, prepared.next, prepared.rendering);
  return prepared;
}

/** The values that the release has now. Helm's storage has a copy, which the host can change. */
async function previousOf(job: ReleaseJob, recorded: Recorded): Promise<Previous> {
  const { revisions, stored } = recorded;
  const { current } = revisions;
  if (current?.helm?.shownValues === undefined) return { hasValues: true, inputs: undefined };
  checkReusedValues(job, revisions);
  const hasValues = Object.keys(current.helm.shownValues).length > 0;
  if (hasValues && reusesValues(job.given) && !job.isDryRun)
    await stored.read([...stored.own, ...valuesRef(current)], true);
  const isReset = isOn(job.given, '--reset-values');
  const inputs = await inputsOf(recorded, current).catch((error: unknown) => {
    if (!isReset && revisions.isApproved(current)) throw error;
    return undefined;
  });
  // The other signers did not see the defaults, so one owner could have chosen them.
  const defaults = revisions.hasSeveralSigners ? {} : (inputs?.defaults ?? {});
  return {
    hasValues,
    inputs: inputs || !hasValues ? { config: inputs?.config ?? {}, defaults } : undefined,
  };
}

/**
 * A repeated command installs the rendering that owners have approved, with its random values.
 *
 * @returns undefined unless this command has made a revision whose rollout is unfinished
 */
async function resume(request: Request): Promise<Prepared | undefined> {
  const { job, start, revisions, settings } = request;
  const last = start.history.at(-1);
  // The chart and the values do not show what these change, and that may be the fix for a crash.
  const hasOtherInput =
    job.options.trustLookup === true ||
    job.given.flags.some(({ name }) => name === '--post-renderer');
  const candidates = [revisions.proposed, revisions.all[0]].filter((one) => {
    if (!one?.helm || !isDeepStrictEqual(one.options, recordedOptions(settings))) return false;
    if (one.helm.revision > (last?.revision ?? 0))
      return !hasOtherInput || revisions.hasSeveralSigners;
    return (
      !hasOtherInput && (one.digest === start.unfinished?.record || one === revisions.promoted)
    );
  });
  if (candidates.length === 0) return undefined;
  const preview = await previewChart(job, request.source, request.stored.names);
  const inputs = await inputsIn(request, preview);
  const same = await madeFrom(request, inputs, candidates);
  const rendering = await renderingOf(revisions, same);
  if (same === undefined || rendering === undefined) return undefined;
  const made = await generateRevision(job.session, request, settings, {
    generate: (more) => generatePods(request, rendering, more),
    chooseHeld: () => ({ secrets: same.secrets, held: same.held }),
    complete: (draft, objects) => complete(request, draft, objects, { inputs, rendering }),
  });
  if (made.next.revision !== same) return undefined;
  job.session.steps.noteOnce('Continuing with the objects that this command rendered earlier.');
  return {
    ...made,
    rendering,
    inputs,
    definitions: preview.definitions,
    notes: notesOf(request, preview, same),
  };
}

async function renderAnew(request: Request): Promise<Prepared> {
  const { job, settings } = request;
  const { namespace } = job.helm;
  const rendered = await render(request);
  const inputs = await inputsIn(request, rendered);
  const names = new Set(rendered.held.keys());
  const [files = [], kept = []] = [rendered.files, rendered.kept].map((one) =>
    withoutHeld(one, namespace, names),
  );
  const rendering = { metadata: rendered.metadata, files, kept };
  let offers: readonly Offer[] = [];
  const made = await generateRevision(job.session, request, settings, {
    generate: (more) => generatePods(request, rendered, more),
    chooseHeld: (keys) => {
      offers = keys.map((key) => offerOf(request, key, rendered.held.get(key.name), inputs));
      return chooseHeld(request, offers, settings);
    },
    complete: (draft, objects) =>
      complete(request, draft, objects, {
        inputs,
        rendering,
        secrets: offers.map(({ value }) => value),
      }),
  });
  const notes = notesOf(request, rendered, made.next.revision);
  return { ...made, rendering, inputs, definitions: rendered.definitions, notes };
}

function offerOf(
  { job, revisions, previous }: Request,
  key: SecretKey,
  found: HeldOrigin | undefined,
  { config }: Inputs,
): Offer {
  const { origin = 'kept', inputs = [] } = (isImportable(key) && found) || {};
  const isSame = (path: string): boolean =>
    isDeepStrictEqual(valueAt(config, path), valueAt(previous?.inputs?.config, path));
  const offer = {
    ...key,
    origin,
    inputs,
    isReused: reusesValues(job.given) && inputs.every(isSame),
  };
  const before = revisions.current?.held.get(key.name)?.inputs ?? [];
  const lost = before.filter((path) => !hasPath(config, path)).join(', ');
  if (lost !== '') return { ...offer, doubt: `the values no longer set ${lost}` };
  // One owner could have recorded another password than the one that the pods got.
  const isUnseen = offer.isReused && origin === 'supplied' && revisions.hasSeveralSigners;
  return isUnseen ? { ...offer, doubt: 'the reused values yield another one' } : offer;
}

async function render(request: Request): ReturnType<typeof renderChart> {
  const { job, start, revisions, stored, settings, source, previous } = request;
  const { current } = revisions;
  const last = start.history.at(-1);
  const isUpgrade = last !== undefined && last.status !== 'uninstalled';
  const before = await renderingOf(revisions, current);
  const own = new Map(stored.own.map((ref) => [ref.name, stored.peek(ref)]));
  // The previous revision may have had --strict.
  const inheriting = { ...job, options: { ...job.options, strict: settings.strict === true } };
  return await renderChart(inheriting, {
    source,
    revision: (last?.revision ?? 0) + 1,
    isUpgrade,
    previous: before && trustedPart(request, before),
    stored: own,
    otherHeld: stored.names.filter((name) => !own.has(name)),
    readStored: async (names) => {
      const refs = names.flatMap((name) => stored.refOf(name) ?? []);
      await stored.read([...stored.own, ...valuesRef(current), ...refs], !job.isDryRun);
      return stored.require(refs);
    },
    heldIn: (files) => {
      const problems = new Problems();
      const { sources } = selectSecrets(
        readSources(files, problems.report),
        { ...settings, storedSecrets: stored.names },
        problems,
      );
      const keys = secretKeysIn(sources, settings.namespace, problems.report);
      return new Set(keys.filter(({ isHeld }) => isHeld).map(({ name }) => name));
    },
    isReplaced: (name) => isNamed(name, settings.replaceSecret),
    isKept: (name) => isNamed(name, settings.keepSecret),
    isExposed: (name) => isNamed(name, settings.exposeSecret),
    previousInputs: new Map([...(current?.held ?? [])].map(([name, { inputs }]) => [name, inputs])),
    previousConfig: previous?.inputs?.config,
  });
}

/** One owner of several could have recorded other pods than those that the others approved. */
function trustedPart(
  { job, revisions }: Request,
  rendering: RecordedRendering,
): readonly DeploymentFile[] {
  const { files, kept } = rendering;
  return revisions.hasSeveralSigners
    ? reviewedPart(rendering, job.helm.namespace)
    : [...files, ...kept];
}

async function inputsIn(
  { job, previous, source }: Request,
  rendered: Inputs & Pick<RecordedRendering, 'metadata'>,
): Promise<Inputs> {
  const { replaceSecret, keepSecret, config } = job.options;
  const paths = [source.chart, config ?? ''];
  const chart = await digestOfInput([rendered.metadata, replaceSecret, keepSecret], paths);
  return { ...valuesToStore(job.given, previous, rendered), chart };
}

async function generatePods(
  { job: { session, isDryRun }, settings, revisions }: Request,
  { files, kept }: Pick<RecordedRendering, 'files' | 'kept'>,
  more: Partial<GenerateOptions>,
): Promise<GenerateResult> {
  const out = join(session.workspace.directory, 'applications', revisions.application);
  if (!isDryRun) await rm(out, { recursive: true, force: true });
  // A test pod outside of Witan could not read a held value.
  const usesHeld =
    settings.shareSecret !== undefined ||
    [...files, ...kept].some(({ text }) => text.includes('witan.dev/held'));
  const options = {
    ...settings,
    ...(usesHeld && { selectsTests: true }),
    ...more,
    file: [],
    input: [...files, ...kept],
    out,
  };
  return await generate(session.steps.context, options);
}

function complete(
  request: Request,
  draft: NewRevision,
  objects: readonly KubeObject[],
  contents: Parameters<typeof withHelmRelease>[3],
): Promise<NewRevision> {
  const { release, namespace } = request.job.helm;
  const revision = (request.start.history.at(-1)?.revision ?? 0) + 1;
  const listed = withoutEarlyHooks(draft, objects);
  const warning = warningOnEarlyHooks(draft, listed, request.revisions);
  if (warning !== undefined) request.job.session.steps.noteOnce(warning);
  return withHelmRelease(
    request,
    listed,
    { release, namespace, revision },
    { ...contents, releasesHeld: request.settings.holdSecrets === false },
  );
}

function notesOf(
  { job }: Request,
  { notes, files }: { readonly notes: string; readonly files: readonly DeploymentFile[] },
  { secrets }: NewRevision,
): string {
  if (notes === '' || secrets.size === 0) return notes;
  const values = secretValuesIn(files, job.helm.namespace);
  return masked(
    notes,
    [...secrets.keys()].map((name) => [name, binaryOf(values.get(name) ?? '')]),
  );
}

function hasPath(values: unknown, path: string): boolean {
  return (valueAt(values, path) ?? '') !== '';
}

/** @param path keys joined with dots, which keys can contain too */
function valueAt(values: unknown, path: string): unknown {
  const entries = isObject(values) || Array.isArray(values) ? Object.entries(values) : [];
  return entries
    .filter(([key]) => `${path}.`.startsWith(`${key}.`))
    .map(([key, one]: [string, unknown]) =>
      key === path ? one : valueAt(one, path.slice(key.length + 1)),
    )
    .find((one) => one !== undefined);
}
