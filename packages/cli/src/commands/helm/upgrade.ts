/** `witan helm install` and `witan helm upgrade`. */
import { rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import {
  removeApplication,
  rollBackApplication,
  setManifestFile,
} from '../../approvals/application-update.ts';
import type { Updated } from '../../approvals/application-update.ts';
import { generate, type GenerateResult } from '../generate/generate.ts';
import type { CommandContext } from '../../context.ts';
import {
  applyAdmissionPolicy,
  copySimulatedKeys,
  createNamespace,
} from '../../rollout/namespaces.ts';
import { objectsIn, type KubeObject } from '../../kubernetes/objects.ts';
import { deleteRecreated, planChanges } from '../../rollout/plan.ts';
import { previewOnServer } from '../../rollout/preflight.ts';
import { applyPrerequisites, missingPrerequisites } from '../../rollout/prerequisites.ts';
import { withoutResult } from '../../rollout/results.ts';
import {
  namespacesOf,
  needsPrivileges,
  requireApproved,
  retireOldPods,
  signingOptions,
} from '../deploy/rollout.ts';
import { requireSecrets } from '../deploy/secrets.ts';
import { activeFile, withCluster } from '../deploy/session.ts';
import { SERVER_SIDE } from '../../kubernetes/steps.ts';
import { switchToRecreate } from '../../rollout/strategy.ts';
import { CliError } from '../../errors.ts';
import { writeOutput } from '../../files.ts';
import { storeInitdata } from '../../workspace/initdata.ts';
import { applyingFlags, isOn, wordsOf } from './arguments.ts';
import { writeChart } from './chart.ts';
import { maskNotes, secretValuesIn, withPlaceholders } from './held.ts';
import { checkHeld, importHeld, restartUsers, type HeldChange } from './import.ts';
import { chosenByHost, type Comparison } from './lookups.ts';
import { digestOfInput, progressFor, startRun, tracked, type Progress } from './progress.ts';
import { encryptInputs, isAccepted, openInputs, readRecord, signRecord } from './record.ts';
import type { Inputs, ReleaseRecord } from './record.ts';
import { isHook, settle, withRelease, type Invocation, type ReleaseJob } from './release.ts';
import { OfflineRenderer, renderRelease, type ChartSource, type Rendering } from './render.ts';
import { chooseSettings, isInManifest, type Settings } from './settings.ts';
import { flagsWithValues, valuesToStore, type Previous } from './values.ts';

/** A revision that is ready for approval. */
interface Prepared extends Settings {
  readonly rendering: Rendering;
  readonly values: Pick<Inputs, 'config' | 'defaults'>;
  readonly generated: GenerateResult;
  readonly objects: readonly KubeObject[];
  readonly held: HeldChange;
  readonly progress: Progress;
  /** Whether an interrupted run has already installed it. */
  readonly isApplied: boolean;
  /** The generation of the revision that it replaces, if that is known. */
  readonly base: number | undefined;
}

const PLACES_MAX = 5;
const OPERANDS = { counts: [2], expected: 'RELEASE and CHART' };

/** @throws CliError, ClientError, and those of `generate` */
export async function helmUpgrade(context: CommandContext, invocation: Invocation): Promise<void> {
  await withRelease(context, invocation, OPERANDS, async (job) => {
    const { session, helm, isDryRun } = job;
    const prepared = await prepare(job, invocation.verb);
    const { application, generated, objects } = prepared;
    if (!isDryRun) await createNamespace(session.steps, helm.namespace, needsPrivileges(generated));
    const regular = objects.filter((one) => !isHook(one));
    const mayRecreate = job.options.recreate === true;
    const created = isDryRun ? [helm.namespace] : [];
    const mode = { namespace: [], isForHelm: true, mayRecreate, created };
    if (!prepared.isApplied) await previewOnServer(session.steps, regular, mode);
    const signing = { ...signingOptions(session), manifest: generated.manifest, application };
    if (isDryRun) {
      await setManifestFile(session.steps.context, { ...signing, dryRun: true });
      const { release, namespace } = helm;
      const result = { ok: true, dryRun: true, release, namespace, application };
      context.printer.result<'Helm'>(result, 'Dry run: nothing was changed.\n');
      return;
    }
    const { json, text } = await tracked(session, helm, prepared.progress, async () => {
      const set = await setManifestFile(session.steps.context, signing);
      const updated = requireApproved(session, set, generated.out);
      const path = activeFile(session.workspace.directory);
      await writeOutput({ path, content: updated.manifest.bytes });
      const pinned = { ...job, session: withCluster(session, updated) };
      if (!prepared.isApplied) await apply(pinned, prepared, updated);
      await restartUsers(pinned, prepared.progress.replaced ?? [], generated, objects);
      return await settle(pinned, { application, updated, objects, manifest: generated.manifest });
    });
    context.printer.result<'Helm'>(json, text);
  });
}

/** Renders the chart and generates its pods. Nothing is signed yet. */
async function prepare(job: ReleaseJob, verb: string): Promise<Prepared> {
  const { session, helm, given, options } = job;
  const { active, workspace } = session;
  const start = await startRun(session, helm, job);
  const live = start.history.at(-1)?.status === 'uninstalled' ? [] : start.history;
  checkVerb(job, verb, live.length > 0, start.isApplied);
  const current = live.findLast(({ status }) => status === 'deployed') ?? live.at(-1);
  const record = await readRecord(helm, active, current?.revision);
  const settings = await chooseSettings(job, record);
  const previous = await previousOf(job, settings.application, record, {
    exists: current !== undefined,
    isFirst: verb === 'install' || start.unfinished?.isFirst === true,
  });
  const chart = given.operands[1] ?? '';
  const source: ChartSource = { chart, flags: await flagsWithValues(given, previous, helm.files) };
  const offline = new OfflineRenderer(session, helm, source);
  // This comes first, so that a timestamp that differs from it also differs from a later one.
  const { definitions = [] } = (await offline.first()) ?? {};
  if (live.length === 0 && (await installDefinitions(job, definitions))) offline.forget();
  const rendering = await renderRelease(helm, source);
  const values = valuesToStore(given, previous, rendering);
  const { rules: _rules, secretRules: _secrets, ...chosen } = settings.generate;
  const paths = [chart, options.config ?? ''];
  const command = await digestOfInput([values, rendering.metadata, chosen], paths);
  const begun = progressFor(start, command);
  const { generated, held } = await generatePods(job, settings, begun.files ?? rendering.files, {
    offline,
    previous,
  });
  const revision = (start.history.at(-1)?.revision ?? 0) + 1;
  if (begun.files === undefined)
    await checkLookups(job, rendering, generated, { offline, revision });
  const objects = objectsIn(generated.files, helm.namespace);
  if (!job.isDryRun) await storeInitdata(workspace.directory, objects);
  const replaced = [...new Set([...(begun.replaced ?? []), ...held.replaced])];
  const progress = { ...begun, files: generated.files, replaced, isFirst: previous === undefined };
  const isApplied = start.isApplied && begun === start.unfinished;
  const base = record && isAccepted(session, record) ? record.generation : undefined;
  return { ...settings, rendering, values, generated, objects, held, progress, isApplied, base };
}

/**
 * The values that the release has now. The manifest decides whether there are any, because the host
 * can hide a release or present a retired revision.
 *
 * @param release whether Helm has it, and whether this run is known to be its first installation
 */
async function previousOf(
  job: ReleaseJob,
  application: string,
  record: ReleaseRecord | undefined,
  { exists, isFirst }: { readonly exists: boolean; readonly isFirst: boolean },
): Promise<Previous | undefined> {
  const { session } = job;
  if (record !== undefined && isAccepted(session, record))
    return { hasValues: record.hasValues, inputs: await openInputs(session, record) };
  if (!exists && (isFirst || !isInManifest(job, application))) return undefined;
  session.steps.noteOnce(
    'Warning: Helm has no current revision of this release that an owner has signed. Pass all ' +
      'values again, and options such as --hold-secrets, --strict and --config.',
  );
  return { hasValues: true, inputs: undefined };
}

/** @throws CliError CLI_HELD_VALUE_EXPOSED, and those of `generate` */
async function generatePods(
  job: ReleaseJob,
  settings: Settings,
  input: Rendering['files'],
  known: { readonly offline: OfflineRenderer; readonly previous: Previous | undefined },
): Promise<Pick<Prepared, 'generated' | 'held'>> {
  const { steps, workspace } = job.session;
  const root = job.isDryRun ? job.scratch : workspace.directory;
  const out = join(root, 'applications', settings.application);
  await rm(out, { recursive: true, force: true });
  const options = { ...settings.generate, file: [], input, out };
  const generated = await generate(withoutResult(steps.context), options);
  try {
    return { generated, held: await checkHeld(job, generated, known.offline, known.previous) };
  } catch (error) {
    // The initdata may have a copy of a held value.
    await rm(out, { recursive: true, force: true });
    throw error;
  }
}

/** @throws CliError CLI_HELM_LOOKUP_UNTRUSTED */
async function checkLookups(
  { session, helm, options }: ReleaseJob,
  { files }: Rendering,
  generated: GenerateResult,
  comparison: Pick<Comparison, 'offline' | 'revision'>,
): Promise<void> {
  const held = generated.held.map(({ name }) => name);
  const places = await chosenByHost(files, { ...comparison, held, namespace: helm.namespace });
  if (places.length === 0) return;
  const more = places.length > PLACES_MAX ? ` and ${places.length - PLACES_MAX} more` : '';
  const found = places.slice(0, PLACES_MAX).join('; ') + more;
  if (options.trustLookup !== true)
    throw new CliError('CLI_HELM_LOOKUP_UNTRUSTED', { fields: { found } });
  session.steps.noteOnce(`Warning: you sign what the host has chosen in ${found}.`);
}

/** Helm would refuse these only after the manifest has changed. */
function checkVerb(
  { helm, given }: ReleaseJob,
  verb: string,
  exists: boolean,
  isOwn: boolean,
): void {
  const fields = { release: helm.release, namespace: helm.namespace };
  if (verb === 'install' && exists && !isOwn && !isOn(given, '--replace'))
    throw new CliError('CLI_USAGE', 'the release exists; use witan helm upgrade', { fields });
  if (verb === 'upgrade' && !exists && !isOn(given, '--install'))
    throw new CliError('CLI_USAGE', 'the release does not exist; pass --install', { fields });
}

/**
 * As Helm does, creates them at the first installation, and never changes them.
 *
 * @returns whether any was new
 */
async function installDefinitions(
  { session: { steps }, helm, given, isDryRun }: ReleaseJob,
  files: Rendering['files'],
): Promise<boolean> {
  if (files.length === 0 || isDryRun || isOn(given, '--skip-crds')) return false;
  const missing = await missingPrerequisites(steps, objectsIn(files, helm.namespace));
  await applyPrerequisites(steps, missing, SERVER_SIDE);
  return missing.length > 0;
}

async function apply(job: ReleaseJob, prepared: Prepared, updated: Updated): Promise<void> {
  const { session, helm, given, scratch } = job;
  const { steps, workspace, version } = session;
  const { generated, rendering, values, objects, application } = prepared;
  const versions = await importHeld(session, prepared.held);
  await requireSecrets(session, updated.manifest, application);
  if (generated.simulated)
    await copySimulatedKeys(steps, workspace, [...namespacesOf(generated).values()]);
  await applyAdmissionPolicy(steps, version);
  const regular = objects.filter((one) => !isHook(one));
  await deleteRecreated(steps, await planChanges(steps, regular, job.options.recreate === true));
  await switchToRecreate(steps, regular);
  const holds = generated.held.length > 0;
  const inputs = { ...values, held: versions };
  const record = await signRecord(session, updated.json.clusterId, {
    release: helm.release,
    namespace: helm.namespace,
    application,
    run: prepared.progress.run,
    generation: updated.generation ?? 0,
    pods: Object.fromEntries(generated.workloads.map(({ name, hostData }) => [name, hostData])),
    revision: prepared.progress.base + 1,
    previous: prepared.base ?? updated.generation ?? 0,
    options: prepared.protective,
    hasValues: Object.keys(values.config).length > 0,
    ...(holds ? await encryptInputs(inputs, updated.manifest.owners) : { inputs }),
  });
  const chart = join(scratch, 'chart');
  const { placeholder } = prepared.held;
  const files = withPlaceholders(generated.files, helm.namespace, generated.held, placeholder);
  const { metadata } = rendering;
  await writeChart(chart, { metadata, files, record, notes: holds ? '' : rendering.notes });
  // For `helm get values`. The chart does not use them.
  const stored = join(scratch, 'stored-values.json');
  await writeFile(stored, JSON.stringify(holds ? {} : values.config), { mode: 0o600 });
  const argv = [
    'upgrade',
    '--install',
    helm.release,
    chart,
    '--reset-values',
    `--values=${stored}`,
  ];
  try {
    await helm.show([...argv, job.timeout, ...wordsOf(flagsForUpgrade(job))]);
  } catch (error) {
    if (isOn(given, '--atomic', '--rollback-on-failure')) await undo(job, prepared);
    throw error;
  }
  if (!holds || rendering.notes === '' || isOn(given, '--hide-notes')) return;
  const rendered = secretValuesIn(rendering.files, helm.namespace);
  const hidden = generated.held.flatMap(({ name }) => rendered.get(name) ?? []);
  steps.context.printer.note(`NOTES:\n${maskNotes(rendering.notes, hidden).trim()}\n`);
}

/** `--server-side` is a switch in `helm install`, and needs a value in `helm upgrade`. */
function flagsForUpgrade({ given }: ReleaseJob): ReturnType<typeof applyingFlags> {
  return applyingFlags(given).map((flag) =>
    flag.name === '--server-side' ? { value: 'true', ...flag } : flag,
  );
}

/** Helm has restored the previous revision or removed a new release, so the manifest follows. */
async function undo(job: ReleaseJob, { application, base, generated }: Prepared): Promise<void> {
  const { session, helm } = job;
  const { context } = session.steps;
  if (context.signal.aborted) return;
  const options = { ...signingOptions(session), yes: true };
  const last = (await helm.history()).at(-1);
  if (last === undefined && !isInManifest(job, application))
    requireApproved(session, await removeApplication(context, application, options));
  if (last?.status !== 'deployed' || base === undefined) return;
  const restored = await rollBackApplication(context, application, { ...options, to: `${base}` });
  const namespaces = [...namespacesOf(generated).values()];
  await retireOldPods(session, application, requireApproved(session, restored), { namespaces });
}
