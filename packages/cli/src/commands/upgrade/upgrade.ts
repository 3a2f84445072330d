/**
 * `witan upgrade` and `witan scale`: replace the Coordinators without losing the quorum. Each step
 * looks at the cluster to see whether it is done, so a rerun continues.
 */
import { rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { pause, type MembersAnswer, type ReplicaStatus } from '@witan/client';
import { clip, printable } from '@witan/core';
import { usesProcessorKey } from '@witan/keys';
import { objectsOf, readSources } from '@witan/kubernetes';
import { memoryOf, slotsOf } from '@witan/kubernetes/settings';
import type { ValidatedManifest } from '@witan/manifest';
import { refreshSchedule } from '../../installation/backup-schedule.ts';
import { verdictOf, verifyQuietly } from '../../verification/after-rollout.ts';
import { timeoutMsOf, type CommandContext } from '../../context.ts';
import { initdataOf } from '../../kubernetes/objects.ts';
import { fetchSimulatedKeys } from '../../rollout/namespaces.ts';
import { asStep } from '../../rollout/as-step.ts';
import { Steps } from '../../kubernetes/steps.ts';
import { missingOption, wrongOption } from '../../errors.ts';
import { exists, writeOutput } from '../../files.ts';
import { DEPLOY_DIRECTORY } from '../../workspace/file-names.ts';
import { writeObjects, writeValues } from '../../installation/write.ts';
import type { InstallOptions } from '../../installation/resolve.ts';
import {
  coordinatorsIn,
  digestIn,
  forgetReplaced,
  readInstalled,
} from '../../installation/reference-values.ts';
import { shellWord } from '../../output/shell-word.ts';
import { kubectlFailed } from '../../kubectl/kubectl.ts';
import { LAUNCH_RECORD } from '../../kata/launch-record.ts';
import { launchRecordFiles } from '../../reference-values/guests.ts';
import {
  configurationOf,
  documentsOf,
  readDocuments,
  writeCoordinatorInitdata,
  type Documents,
} from '../../protections/documents.ts';
import { loosenedBy, refuseDowngrades, weakerGuests } from '../../protections/downgrades.ts';
import { retiresProcessorKey } from '../../protections/retired.ts';
import { readReferenceValues } from '../../reference-values/reference-values-file.ts';
import { fetchValues, publishValues } from '../../workspace/published.ts';
import { withStoredInitdata } from '../../workspace/stored.ts';
import { clusterOptionsIn, openWorkspace, type Workspace } from '../../workspace/workspace.ts';
import { requireHealthy, requireReplaceable, slotsDown, workloadsAtRisk } from './checks.ts';
import { joiningProblems } from '../../checks/joining.ts';
import { blocked, readLive, type Live, type Named } from '../../installation/live.ts';
import {
  Owners,
  waiting,
  withCoordinators,
  type ClusterState,
  type OwnerOptions,
} from './owners.ts';
import { holdPods, partitionOf } from './partition.ts';
import { isReplaced, replaceReplicas } from './replace.ts';
import { changesPlacement, chooseTarget, outdated, type Target } from './target.ts';
import type { SimulatedTee } from '../../simulated-tee.ts';

/** Parsed command-line options; `replicas` is set for `witan scale`. */
export interface UpgradeOptions extends InstallOptions, OwnerOptions {
  readonly dryRun?: boolean;
  readonly apply: boolean;
  readonly initdata?: readonly string[];
  readonly skipPodCheck?: boolean;
  readonly allowDowngrade?: boolean;
  readonly forgetPeers?: boolean;
}

/** The options before the workspace has supplied its defaults. */
export type GivenOptions = Omit<UpgradeOptions, 'referenceValues' | 'out'> &
  Partial<Pick<UpgradeOptions, 'referenceValues' | 'out'>>;

/** A change that is under way. */
interface Job {
  readonly steps: Steps;
  readonly options: UpgradeOptions;
  readonly owners: Owners;
  readonly live: Live;
  readonly target: Target;
  readonly slots: readonly string[];
  readonly documents: Documents;
}

interface Step {
  readonly name: 'approve' | 'slots' | 'apply' | 'rollout' | 'retire';
  readonly text: string;
  readonly isDone: boolean;
  readonly run: (job: Job) => Promise<void>;
}

const POLL_INTERVAL_MS = 250;

/** @throws CliError CLI_UPGRADE_WAITING, CLI_UPGRADE_BLOCKED, and those of the steps */
export async function upgrade(
  context: CommandContext,
  given: GivenOptions,
  simulatedTee: SimulatedTee | undefined,
): Promise<void> {
  const { printer } = context;
  if (given.replicas !== undefined && !['3', '5', '7'].includes(given.replicas)) {
    throw wrongOption({ option: 'replicas', expected: '3, 5 or 7', found: given.replicas });
  }
  const steps = new Steps(context, timeoutMsOf(given));
  const workspace = await openWorkspace(steps, { ...given, needsSettings: true });
  const options = completed(given, workspace);
  const values = await readReferenceValues(options.referenceValues);
  const installed = await readInstalled(options.referenceValues);
  const live = await readLive(steps, nameOf(installed.options));
  if (workspace.stored && values.simulated) await fetchSimulatedKeys(steps, workspace);
  const owners = new Owners(context, options);
  const state = await owners.withCluster((own) => Promise.resolve(own));
  const { manifest } = state.deployment;
  const { initdata = [] } = await withStoredInitdata(context, options);
  const directories = [...initdata, ...(await deployedIn(workspace))];
  const local = await readDocuments({ manifest: options.referenceValues, initdata: directories });
  const before = { values, installed, documents: local, live, manifest, members: state.members };
  const target = await chooseTarget(context, options, simulatedTee, before);
  const records = documentsOf(launchRecordFiles(values.guests));
  const documents = new Map([...local, ...records, ...documentsIn(live, target)]);
  const next = withTarget(manifest, target);
  const weaker = weakerGuests(manifest, next, documents, target.resolved.hardware.guests);
  if (!options.allowDowngrade) refuseDowngrades([...loosenedBy(manifest, next), ...weaker]);
  const job = { steps, options, owners, live, target, slots: slotsOf(target.settings), documents };
  const plan = planOf(job, state);
  const pending = plan.filter(({ isDone }) => !isDone);
  // A real run names each step as it begins.
  printer.note(describePlan(job, options.dryRun === true || printer.isVerbose ? plan : []));
  const isChanging = pending.some(({ name }) => name === 'apply');
  if (isChanging) await checkBefore(job, state, values.coordinatorValues.map(configurationOf));
  const { hostData } = target.installation;
  const { image, replicas } = target.settings;
  const result = { ok: true, image, replicas, hostData, steps: pending.map(({ name }) => name) };
  if (options.dryRun === true) {
    if (plan[0]?.isDone === false) owners.review(state, next, documents);
    if (isChanging) await checkPods(job, manifest);
    printer.result<'Upgrade' | 'Scale'>(
      { ...result, dryRun: true },
      'Dry run: nothing was changed.\n',
    );
    return;
  }
  if (pending.length > 0) await owners.signers(manifest);
  await rm(objectsFile(options), { force: true });
  await writeValues(options, target.resolved, target, writeOutput);
  // After the reference values, because the pods that replace the refusing ones need them.
  if (isChanging) await checkPods(job, manifest);
  for (const step of pending) {
    printer.note(`Step ${plan.indexOf(step) + 1} of ${plan.length}: ${step.text}\n`);
    await step.run(job);
  }
  await forgetReplaced(options.referenceValues);
  const path = await finish(job, workspace, directories);
  const statuses = await statusesOf(job);
  warnOfFailingKeys(job, statuses);
  const after = withoutReplaced(next, target);
  const text =
    `${replicas} Coordinators run ${image}.\n` +
    `The active manifest is in ${path}. Use it for the next witan generate --keep.\n` +
    (retiresProcessorKey(manifest, after, documents) ? rotationAdvice(statuses) : '');
  printer.result<'Upgrade' | 'Scale'>({ ...result, manifest: path }, text);
}

async function statusesOf({ owners }: Job): Promise<readonly ReplicaStatus[]> {
  const answers = await owners.withCluster(({ client }) => client.getStatus());
  return answers.flatMap((one) => (one.kind === 'ok' ? one.status : []));
}

/** `--forget-peers` retires a build too, so a rotation before it would have to be repeated. */
function rotationAdvice(statuses: readonly ReplicaStatus[]): string {
  const first = joiningProblems(statuses).length > 0 ? 'witan upgrade --forget-peers, then ' : '';
  return (
    'The old Coordinators can decrypt the seed on their disks until you rotate it.\n' +
    `Next: ${first}witan rotate seed prepare\n`
  );
}

/** A replica serves without its processor's key, so the rollout does not show that it has none. */
function warnOfFailingKeys({ steps, target }: Job, statuses: readonly ReplicaStatus[]): void {
  if (!usesProcessorKey(target.settings.sealing)) return;
  for (const { slot, sealing } of statuses) {
    if (sealing?.failure === undefined) continue;
    steps.noteOnce(`Warning: auto-unseal fails on ${slot} with ${sealing.failure}; see its log.`);
  }
}

/** The directories in which `witan deploy` and `witan helm` keep the pods' initdata. */
async function deployedIn({ stored, directory }: Workspace): Promise<readonly string[]> {
  const root = stored === undefined ? DEPLOY_DIRECTORY : directory;
  const paths = [root, join(root, 'made')];
  const found = await Promise.all(paths.map(exists));
  return paths.filter((_, at) => found[at]);
}

/** The initdata of the running and the new Coordinators, and the new launch records. */
function documentsIn(live: Job['live'], { installation, resolved }: Target): Documents {
  const running = [live.statefulSet, ...live.pods].flatMap((one) => initdataOf(one)?.bytes ?? []);
  const records = launchRecordFiles(resolved.hardware.guests);
  return documentsOf([...running, installation.initdata, ...records]);
}

function nameOf({ name, namespace }: Partial<Named>): Named {
  if (name !== undefined && namespace !== undefined) return { name, namespace };
  const expected = 'the file that witan install wrote';
  throw wrongOption({ option: '--reference-values', expected, found: 'no installation' });
}

function planOf(job: Job, { deployment: { manifest }, members }: ClusterState): readonly Step[] {
  const { live, target, slots } = job;
  const { hostData } = target.installation;
  const comparesPlacement = appliesItself(job.options) || changesPlacement(job.options);
  const isApplied =
    initdataOf(live.statefulSet)?.digest === hostData &&
    live.statefulSet.spec?.replicas === slots.length &&
    (job.options.memory === undefined || live.memory === memoryOf(target.settings)) &&
    (!comparesPlacement || isDeepStrictEqual(live.placement, target.settings.placement));
  const isRolledOut =
    isApplied &&
    partitionOf(live.statefulSet) === 0 &&
    isReplaced(live, target) &&
    slotsDown(members, slots).length === 0;
  const both = withTarget(manifest, target);
  return [
    {
      name: 'approve',
      text: 'add the new Coordinators to the manifest',
      isDone: both === manifest,
      run: approve,
    },
    {
      name: 'slots',
      text: `set the cluster's slots to ${slots.length}`,
      isDone: hasSlots(members, slots),
      run: resize,
    },
    { name: 'apply', text: 'apply the Kubernetes objects', isDone: isApplied, run: apply },
    {
      name: 'rollout',
      text: 'replace the replicas one at a time',
      isDone: isRolledOut,
      run: rollOut,
    },
    {
      name: 'retire',
      text: 'remove the old Coordinators from the manifest',
      isDone: withoutReplaced(both, target) === both,
      run: retire,
    },
  ];
}

function describePlan({ live, target }: Job, plan: readonly Step[]): string {
  const { name, namespace, image, replicas } = target.settings;
  const before = initdataOf(live.statefulSet);
  const { containers } = (before?.spec ?? {}) as {
    readonly containers?: { readonly image?: string }[];
  };
  const change = (from: unknown, to: unknown): string =>
    from === to ? `${String(to)} (unchanged)` : printable(`${String(from)} -> ${String(to)}`);
  const steps = plan.map(
    ({ text, isDone }, at) => `  ${at + 1}. ${text}${isDone ? ' (done)' : ''}\n`,
  );
  return (
    `${target.resolved.notes}Plan for the Coordinators ${namespace}/${name}\n` +
    `  image     ${change(containers?.[0]?.image, image)}\n` +
    `  replicas  ${change(live.statefulSet.spec?.replicas, replicas)}\n` +
    `  initdata  ${change(before?.digest, target.installation.hostData)}\n${steps.join('')}`
  );
}

/** @param known the digests in the reference values @throws CliError */
async function checkBefore(
  job: Job,
  { deployment, members }: ClusterState,
  known: readonly string[],
): Promise<void> {
  const { steps, options, live, target, slots } = job;
  requireReplaceable(slots.length, deployment);
  const stranger = live.pods.find((pod) => !known.includes(initdataOf(pod)?.digest ?? ''));
  if (stranger !== undefined) throw outdated(`they do not list the pod ${stranger.metadata.name}`);
  const usual = slotsOf({ name: target.settings.name, replicas: members.slots.length });
  if (members.slots.join() !== usual.join()) {
    throw blocked(
      `the slots ${members.slots.join(', ')} are not those of a StatefulSet`,
      'see "Upgrade by hand" in docs/operate/upgrade.md',
    );
  }
  if (live.release !== undefined && options.helm === undefined) {
    const expected = `the chart directory of the release ${live.release}`;
    const next = 'pass --helm DIR, because Helm manages these Coordinators';
    throw missingOption({ option: '--helm', expected, found: 'nothing' }, next);
  }
  requireHealthy(members, slots);
  await holdPods(steps, live.statefulSet, '--dry-run=server');
  if (!appliesItself(options)) return;
  const argv = ['apply', '--dry-run=server', '--filename=-'];
  const { ok, errors } = await steps.query(argv, objectsOfYaml(target));
  if (!ok) throw kubectlFailed(argv, errors);
}

/** @throws CliError CLI_UPGRADE_WAITING */
async function checkPods(
  { steps, options, target, documents }: Job,
  manifest: ValidatedManifest,
): Promise<void> {
  if (options.skipPodCheck === true) return;
  const { refusing, unknown } = await workloadsAtRisk(
    steps,
    manifest,
    documents,
    target.installation.hostData,
  );
  if (refusing.length > 0) {
    const reason = `the pods of ${listOf(refusing)} accept only the builds in their initdata`;
    if (options.dryRun === true) steps.noteOnce(`The command will stop, because ${reason}.`);
    else
      throw waiting(
        reason,
        'replace them with witan deploy -f FILES, and run that again with --upgrade-done',
      );
  }
  if (unknown.length > 0) {
    throw blocked(
      `cannot tell whether the pods of ${listOf(unknown)} will accept the new Coordinators`,
      'pass --initdata with the output directory of witan generate, or --skip-pod-check',
    );
  }
}

function listOf(names: readonly string[]): string {
  return clip(names.join(', '));
}

/** The manifest that also lists the target; the same object if it does already. */
function withTarget(manifest: ValidatedManifest, { coordinators }: Target): ValidatedManifest {
  const listed = coordinatorsIn(manifest);
  const missing = coordinators.filter(
    (one) => !listed.some((other) => isDeepStrictEqual(one, other)),
  );
  return missing.length === 0 ? manifest : withCoordinators(manifest, [...missing, ...listed]);
}

/** The manifest without the replaced Coordinators; the same object if it lists none. */
function withoutReplaced(
  manifest: ValidatedManifest,
  { replaced, installation }: Target,
): ValidatedManifest {
  const old = new Set(replaced.map(digestIn).filter((digest) => digest !== installation.hostData));
  const listed = coordinatorsIn(manifest);
  const rest = listed.filter((entry) => !old.has(digestIn(entry)));
  return rest.length === listed.length ? manifest : withCoordinators(manifest, rest);
}

function hasSlots({ slots, members }: MembersAnswer, wanted: readonly string[]): boolean {
  return slots.join() === wanted.join() && members.every(({ slot }) => wanted.includes(slot));
}

async function approve({ owners, options, target, documents }: Job): Promise<void> {
  // Beside the proposed manifest, for the other owners' review.
  for (const { bytes, settings } of documents.values()) {
    if (settings['kind'] === 'Coordinator' || settings['kind'] === LAUNCH_RECORD)
      await writeCoordinatorInitdata(objectsFile(options), bytes);
  }
  await owners.withCluster(async (state) => {
    const next = withTarget(state.deployment.manifest, target);
    if (next !== state.deployment.manifest) await owners.setManifest(state, next, documents);
  });
}

/** Removed members have to leave before Kubernetes deletes their pods. */
async function resize(job: Job): Promise<void> {
  const { owners, slots } = job;
  await owners.withCluster(async (state) => {
    if (state.members.slots.join() !== slots.join()) await owners.setSlots(state, slots);
    await waitForMembers(job, state, (members) => hasSlots(members, slots));
  });
}

async function apply(job: Job): Promise<void> {
  const { steps, options, owners, target, slots } = job;
  await owners.withCluster(({ deployment: { manifest }, members }) => {
    if (withTarget(manifest, target) !== manifest || !hasSlots(members, slots)) {
      throw blocked('another owner has changed the cluster meanwhile', 'rerun this command');
    }
    requireHealthy(members, slots);
    // Before any replica is replaced, because the last step can wait days for other owners.
    return refreshBackups(job, manifest);
  });
  await holdPods(steps, job.live.statefulSet);
  if (options.helm !== undefined || options.kustomize !== undefined) {
    throw waiting(
      'the objects are safe to apply now',
      `run ${(await writeObjects(options, target)).apply}`,
    );
  }
  const path = objectsFile(options);
  await writeOutput({ path, content: target.installation.yaml, mode: 0o600 });
  if (!options.apply)
    throw waiting('the objects are safe to apply now', `apply ${shellWord(path)}`);
  await steps.kubectl(['apply', '--filename', path]);
}

/** On Azure, the backup job is part of the installation instead. */
async function refreshBackups({ steps, target }: Job, manifest: ValidatedManifest): Promise<void> {
  if (target.settings.backups !== undefined) return;
  await refreshSchedule(steps, target.settings, coordinatorsIn(manifest));
}

async function rollOut(job: Job): Promise<void> {
  const { owners, slots } = job;
  await replaceReplicas(job);
  await owners.withCluster((state) =>
    waitForMembers(job, state, (members) => slotsDown(members, slots).length === 0),
  );
}

async function retire({ owners, target, documents }: Job): Promise<void> {
  await owners.withCluster(async (state) => {
    const next = withoutReplaced(state.deployment.manifest, target);
    if (next !== state.deployment.manifest) await owners.setManifest(state, next, documents);
  });
}

async function waitForMembers(
  { steps }: Job,
  { client }: ClusterState,
  isReached: (members: MembersAnswer) => boolean,
): Promise<void> {
  const deadlineMs = performance.now() + steps.timeoutMs;
  for (;;) {
    const members = await client.getMembers();
    if (isReached(members) && !members.changeUnderWay) return;
    if (performance.now() >= deadlineMs) {
      throw blocked(
        'timed out waiting for members to join or leave',
        'check witan cluster members, and rerun this command',
      );
    }
    await pause(POLL_INTERVAL_MS, steps.context.signal);
  }
}

/** Publishes the new reference values, and attests every replica. @returns the manifest's path */
async function finish(
  job: Job,
  workspace: Workspace,
  directories: readonly string[],
): Promise<string> {
  const { steps, options, owners } = job;
  const { referenceValues, out } = options;
  const path = join(out, 'manifest.json');
  const { clusterId, manifest } = await owners.withCluster(({ deployment }) =>
    Promise.resolve(deployment),
  );
  await writeOutput({ path, content: manifest.bytes });
  const { installed, stored } = workspace;
  await refreshBackups(job, manifest);
  if (stored !== undefined || (await fetchValues(steps, installed)) !== undefined) {
    const signers = await owners.signers(manifest);
    if (signers.length > 0)
      await publishValues(steps, installed, {
        path: referenceValues,
        clusterId,
        manifest,
        signers,
      });
  }
  const initdata = [dirname(referenceValues), ...directories];
  const trust = { ...clusterOptionsIn(options), manifest: path, initdata };
  const report = await owners.withNewTunnels((context) =>
    asStep(context, 'verify', verifyQuietly(context, trust)),
  );
  const { printer } = steps.context;
  printer.note(verdictOf(report, printer.isVerbose));
  return path;
}

/** The options with the files and keys of the workspace as their defaults. */
function completed(given: GivenOptions, workspace: Workspace): UpgradeOptions {
  const { referenceValues, directory, cluster, stored } = workspace;
  const out = given.out ?? (stored ? join(directory, 'upgrade') : 'witan-upgrade');
  return { ...given, ...cluster, ...(stored && { ownerKey: stored.keys }), referenceValues, out };
}

function appliesItself({ apply: isWanted, helm, kustomize }: UpgradeOptions): boolean {
  return isWanted && helm === undefined && kustomize === undefined;
}

function objectsFile({ out }: UpgradeOptions): string {
  return join(out, 'coordinators.yaml');
}

function objectsOfYaml({ installation }: Target): readonly object[] {
  const sources = readSources([{ name: 'coordinators.yaml', text: installation.yaml }]);
  return objectsOf(sources).map(({ top }) => top.value);
}
