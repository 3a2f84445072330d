/** `witan helm install` and `witan helm upgrade`. */
import { rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { rollBackApplication, setManifestFile, type Updated } from '../applications/update.ts';
import { generate, type GenerateResult } from '../commands/generate.ts';
import type { CommandContext } from '../context.ts';
import { applyAdmissionPolicy, copySimulatedKeys, createNamespace } from '../deploy/namespaces.ts';
import { objectsIn, type KubeObject } from '../deploy/objects.ts';
import { deleteRecreated, planChanges } from '../deploy/plan.ts';
import { previewOnServer } from '../deploy/preflight.ts';
import { applyPrerequisites, missingPrerequisites } from '../deploy/prerequisites.ts';
import { withoutResult } from '../deploy/results.ts';
import {
  namespacesOf,
  needsPrivileges,
  requireApproved,
  signingOptions,
} from '../deploy/rollout.ts';
import { requireSecrets } from '../deploy/secrets.ts';
import { activeFile, withCluster } from '../deploy/session.ts';
import { SERVER_SIDE } from '../deploy/steps.ts';
import { switchToRecreate } from '../deploy/strategy.ts';
import { CliError } from '../errors.ts';
import { writeOutput } from '../files.ts';
import { storeInitdata } from '../workspace/initdata.ts';
import { applyingFlags, isOn, wordsOf } from './arguments.ts';
import { writeChart } from './chart.ts';
import { maskNotes, withPlaceholders } from './held.ts';
import { checkHeld, importHeld, restartUsers, type HeldChange } from './import.ts';
import { digestOfInput, progressFor, startRun, tracked, type Progress } from './progress.ts';
import { encryptInputs, openInputs, readRecord, signRecord, type Inputs } from './record.ts';
import { isHook, settle, withRelease, type Invocation, type ReleaseJob } from './release.ts';
import { renderOffline, renderRelease, type ChartSource, type Rendering } from './render.ts';
import { chooseSettings, type Settings } from './settings.ts';
import { flagsWithValues, valuesToStore } from './values.ts';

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
}

const OPERANDS = { counts: [2], expected: 'RELEASE and CHART' };

/** @throws CliError, ClientError, and those of `generate` */
export async function helmUpgrade(context: CommandContext, invocation: Invocation): Promise<void> {
  await withRelease(context, invocation, OPERANDS, async (job) => {
    const { session, helm, isDryRun } = job;
    const prepared = await prepare(job, invocation.verb);
    const { application, generated, objects } = prepared;
    if (!isDryRun) await createNamespace(session.steps, helm.namespace, needsPrivileges(generated));
    const regular = objects.filter((one) => !isHook(one));
    const mode = { namespace: [], isForHelm: true, mayRecreate: job.options.recreate === true };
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
  const { session, helm, given, options, scratch } = job;
  const { steps, active, workspace } = session;
  const start = await startRun(session, helm, job);
  const live = start.history.at(-1)?.status === 'uninstalled' ? [] : start.history;
  checkVerb(job, verb, live.length > 0, start.isApplied);
  const current = live.findLast(({ status }) => status === 'deployed') ?? live.at(-1);
  const record = await readRecord(helm, active, current?.revision);
  const settings = await chooseSettings(job, record);
  const previous = current && {
    hasValues: record?.hasValues ?? (await helm.json(['get', 'values', helm.release])) !== null,
    inputs: await openInputs(session, record),
  };
  const chart = given.operands[1] ?? '';
  const source: ChartSource = { chart, flags: await flagsWithValues(given, previous, scratch) };
  const offline = live.length === 0 ? await renderOffline(session, helm, source) : undefined;
  if (offline !== undefined) await installDefinitions(job, offline.definitions);
  const rendering = await renderRelease(helm, source);
  const values = valuesToStore(given, previous, rendering);
  const { rules: _rules, secretRules: _secrets, ...chosen } = settings.generate;
  const paths = [chart, options.config ?? ''];
  const command = await digestOfInput([values, rendering.metadata, chosen], paths);
  const begun = progressFor(start, command);
  const out = join(
    job.isDryRun ? scratch : workspace.directory,
    'applications',
    settings.application,
  );
  await rm(out, { recursive: true, force: true });
  const input = begun.files ?? rendering.files;
  const generated = await generate(withoutResult(steps.context), {
    ...settings.generate,
    file: [],
    input,
    out,
  });
  const objects = objectsIn(generated.files, helm.namespace);
  if (!job.isDryRun) await storeInitdata(workspace.directory, objects);
  const held = await checkHeld(job, generated, { source, offline, before: previous?.inputs?.held });
  const replaced = [...new Set([...(begun.replaced ?? []), ...held.replaced])];
  const progress = { ...begun, files: generated.files, replaced };
  const isApplied = start.isApplied && begun === start.unfinished;
  return { ...settings, rendering, values, generated, objects, held, progress, isApplied };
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

/** As Helm does, creates them at the first installation, and never changes them. */
async function installDefinitions(
  { session: { steps }, helm, given, isDryRun }: ReleaseJob,
  files: Rendering['files'],
): Promise<void> {
  if (files.length === 0 || isDryRun || isOn(given, '--skip-crds')) return;
  const missing = await missingPrerequisites(steps, objectsIn(files, helm.namespace));
  await applyPrerequisites(steps, missing, SERVER_SIDE);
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
    options: prepared.protective,
    hasValues: Object.keys(values.config).length > 0,
    ...(holds ? await encryptInputs(inputs, updated.manifest.owners) : { inputs }),
  });
  const chart = join(scratch, 'chart');
  const files = withPlaceholders(generated.files, helm.namespace, generated.held);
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
    if (isOn(given, '--atomic', '--rollback-on-failure')) await undo(job, application, updated);
    throw error;
  }
  if (holds && rendering.notes !== '' && !isOn(given, '--hide-notes'))
    steps.context.printer.note(`NOTES:\n${maskNotes(rendering.notes, generated.held).trim()}\n`);
}

/** `--server-side` is a switch in `helm install`, and needs a value in `helm upgrade`. */
function flagsForUpgrade({ given }: ReleaseJob): ReturnType<typeof applyingFlags> {
  return applyingFlags(given).map((flag) =>
    flag.name === '--server-side' ? { value: 'true', ...flag } : flag,
  );
}

/** Helm has gone back to the previous pods, so the manifest follows. */
async function undo({ session }: ReleaseJob, application: string, updated: Updated): Promise<void> {
  const { active, steps } = session;
  const existed = [...(active?.manifest.workloads.values() ?? [])].some(
    (one) => one.application === application,
  );
  if (active === undefined || !existed || updated.status !== 'set' || steps.context.signal.aborted)
    return;
  const options = { ...signingOptions(session), to: String(active.mark.generation) };
  steps.context.printer.note((await rollBackApplication(steps.context, application, options)).text);
}
