/** `witan deploy`: turns Kubernetes manifests into a verified deployment. A rerun continues. */
import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { SecretKey } from '@witan/kubernetes';
import { clash } from '../../applications/clashes.ts';
import { setManifestFile, type Updated } from '../../approvals/application-update.ts';
import { timeoutMsOf, type CommandContext } from '../../context.ts';
import { CliError } from '../../errors.ts';
import { exists } from '../../files.ts';
import { currentNamespace } from '../../kubectl/kubeconfig.ts';
import { isKind, objectsIn, titleOf, type KubeObject } from '../../kubernetes/objects.ts';
import { Steps } from '../../kubernetes/steps.ts';
import { checkApplicationName } from '../../manifests/manifest-file.ts';
import { shellWord } from '../../output/shell-word.ts';
import { reviewToJson } from '../../protections/review.ts';
import { readReferenceValues } from '../../reference-values/reference-values-file.ts';
import { chooseHeld, type Offer } from '../../revisions/held-values.ts';
import { readRevisions } from '../../revisions/deployed.ts';
import { refuseDeployKey } from '../../rollout/deployers.ts';
import { createNamespace } from '../../rollout/namespaces.ts';
import { planChanges, type Plan } from '../../rollout/plan.ts';
import {
  applyFlags,
  dryRunOnServer,
  previewOnServer,
  refuseOldPods,
  type ApplyMode,
} from '../../rollout/preflight.ts';
import { openRecorded } from '../../rollout/recorded.ts';
import { asStep } from '../../rollout/as-step.ts';
import type { Result } from '../../output/printer.ts';
import { RevisionSteps } from '../../rollout/revision-steps.ts';
import { rollOut, type ManifestSteps, type RolledOut } from '../../rollout/rollout.ts';
import { requireStored } from '../../rollout/secrets.ts';
import {
  activeFile,
  requireApproved,
  signingOptions,
  withReader,
  type Session,
} from '../../rollout/session.ts';
import { waitForPods } from '../../rollout/wait.ts';
import { droppedProtections, refuseWeakenings } from '../../rollout/weakening.ts';
import { connect } from '../../trust/connect.ts';
import { withVerified } from '../../trust/trust.ts';
import { storeInitdata } from '../../workspace/initdata.ts';
import { openWorkspace } from '../../workspace/workspace.ts';
import { generate, type GenerateOptions, type GenerateResult } from '../../generator/generate.ts';
import { readInstalled } from '../../installation/reference-values.ts';
import {
  claimOptions,
  generateOptions,
  generateRevision,
  isImportable,
} from '../../rollout/next-revision.ts';
import {
  namespacesOf,
  needsPrivileges,
  refuseCopies,
  withInherited,
} from '../../rollout/next-revision.ts';
import type { RevisionOptions } from '../../rollout/next-revision.ts';
import { openSession, type SessionOptions } from '../../rollout/open-session.ts';
import { verdictOf, verifyCluster } from '../../verification/after-rollout.ts';
import { keyName } from '../../owner-keys/command-name.ts';
import { openSigner } from '../../owner-keys/signer.ts';
import { adviceOnKey } from '../../owner-keys/unreadable-shares.ts';

/** Parsed command-line options. */
export interface DeployOptions extends GenerateOptions, RevisionOptions, SessionOptions {
  /** Deletes and recreates Pods and Jobs that cannot be updated in place. */
  readonly recreate?: boolean;
  readonly clientSide?: boolean;
  readonly yes?: boolean;
}

type Options = DeployOptions & { readonly namespace: string };

/** Generated objects that have passed the checks for weakenings. */
interface Deployment {
  readonly generated: GenerateResult;
  /** For a dry run of a whole manifest, what `generate` reports. */
  readonly files?: Result<'Generate'> | undefined;
  readonly objects: readonly KubeObject[];
  readonly change: ManifestSteps;
}

/** @throws CliError, ClientError, and those of `generate` */
export async function deploy(context: CommandContext, options: DeployOptions): Promise<void> {
  const steps = new Steps(context, timeoutMsOf(options));
  const workspace = await openWorkspace(steps, options);
  const {
    env,
    signal,
    kubernetes: { kubeContext },
  } = context;
  const { application, dryRun = false } = options;
  const namespace = options.namespace ?? (await currentNamespace(env, { signal, kubeContext }));
  const scratch = dryRun ? await mkdtemp(join(tmpdir(), 'witan-dry-run-')) : undefined;
  try {
    if (!dryRun) await mkdir(workspace.directory, { recursive: true });
    const needsActive = application !== undefined && options.cluster !== 'new';
    if (
      needsActive &&
      workspace.stored === undefined &&
      !(await exists(activeFile(workspace.directory)))
    )
      await waitForCoordinators({ steps, workspace }, options);
    const session = await openSession(steps, workspace, options, {
      namespace,
      scratch,
      needsActive,
    });
    const deployment =
      application === undefined
        ? await wholeManifest(session, { ...options, namespace })
        : await nextRevision(session, { ...options, namespace }, application);
    await carryOut(session, options, deployment);
  } finally {
    if (scratch !== undefined) await rm(scratch, { recursive: true, force: true });
  }
}

async function carryOut(
  opened: Session,
  options: DeployOptions,
  deployment: Deployment,
): Promise<void> {
  const { steps, workspace } = opened;
  const { context } = steps;
  const { generated, objects, change, files } = deployment;
  const { manifest, deployments } = generated;
  const { dryRun: isDryRun = false, recreate: mayRecreate = false } = options;
  const about = { ok: true, dryRun: true, manifest, deployments, folder: workspace.directory };
  let serverChecked = false;
  const preview = async (): Promise<Plan> => {
    const mode = { ...modeOf(options), mayRecreate, created: [...change.pods.values()] };
    const { plan, isChecked } = await previewOnServer(steps, objects, mode);
    serverChecked = isChecked;
    return plan ?? { apply: objects, recreate: [] };
  };
  // The dry run of a whole manifest compares the files of the last run, and needs no Coordinator.
  if (files !== undefined) {
    await preview();
    context.printer.result<'Deploy'>({ ...files.value, ...about, serverChecked }, files.text);
    return;
  }
  if (!isDryRun) await storeInitdata(workspace.directory, objects);
  const done = await rollOut(opened, change, {
    isDryRun,
    waits: true,
    isSimulated: generated.simulated,
    async validate() {
      if (isDryRun) return await preview();
      const plan = await planChanges(steps, objects, mayRecreate);
      await check(opened, options, generated, plan);
      if (opened.active === undefined && options.cluster !== 'new')
        await waitForCoordinators(opened, options);
      return plan;
    },
    apply: (plan) => apply(opened, modeOf(options), deployment, plan),
  });
  if (!isDryRun) return await reportDeployed(done, manifest);
  const { json, review } = done.updated;
  context.printer.result<'Deploy'>(
    { ...about, serverChecked, changes: json.changes, protections: reviewToJson(review) },
    'Dry run: nothing was changed.\n',
  );
}

async function reportDeployed(
  { session, updated, retired }: RolledOut,
  manifest: string,
): Promise<void> {
  const {
    steps: { context },
    workspace,
  } = session;
  const report = await asStep(context, 'verify', verifyCluster(session, manifest));
  context.printer.note(await scaleHint(session, manifest));
  const key = keyName(session.keys[0] ?? '');
  const keep = adviceOnKey(await openSigner(context, session.keys[0] ?? ''), updated.manifest);
  const { protections } = report.value;
  context.printer.result<'Deploy'>(
    { ok: true, folder: workspace.directory, manifest, ownerKey: key, ...retired, protections },
    verdictOf(report, context.printer.isVerbose) + (workspace.stored === undefined ? keep : ''),
  );
}

async function generateFor(session: Session, options: Options): Promise<GenerateResult> {
  const { application, out = session.workspace.directory, file, dryRun = false } = options;
  const made = application === undefined ? ['made'] : ['applications', application];
  const isNew = options.cluster === 'new' && session.workspace.stored === undefined;
  const settings = generateOptions(session, { ...options, ...(isNew && { upgradeDone: true }) });
  const pin = isNew && !dryRun && { newCluster: await newClusterId(session, options) };
  const step = generate(session.steps.context, {
    ...settings,
    ...pin,
    file,
    out: join(out, ...made),
  });
  return await asStep(session.steps.context, 'generate', step);
}

/**
 * The owners' keys have approved the replaced cluster too, so pods need the id to tell the two
 * apart. It also changes their initdata, which restarts the pods that belong to the old cluster.
 */
async function newClusterId(session: Session, options: DeployOptions): Promise<string> {
  const { steps, workspace } = session;
  await waitForCoordinators(session, options);
  const { coordinatorValues } = await readReferenceValues(workspace.referenceValues);
  const client = await connect(steps.context, workspace.cluster, coordinatorValues);
  try {
    return (await client.getDeployment()).clusterId;
  } finally {
    client.close();
  }
}

/**
 * Waits until every Coordinator pod belongs to the latest installation. Older pods may still be
 * terminating and would be rejected. If some never start, the next step reports why.
 */
async function waitForCoordinators(
  { steps, workspace }: Pick<Session, 'steps' | 'workspace'>,
  { endpoint }: DeployOptions,
): Promise<void> {
  if (endpoint !== undefined) return;
  const object = { apiVersion: 'apps/v1', kind: 'StatefulSet', metadata: workspace.installed };
  await waitForPods(steps, { objects: [object] }).catch((error: unknown) => {
    if (!(error instanceof CliError)) throw error;
    // A user who deploys workloads may have no access to the StatefulSet.
    if (error.code !== 'CLI_STEP_FAILED' && error.code !== 'CLI_KUBECTL_FAILED') throw error;
  });
}

/** Everything that can fail before the manifest changes. */
async function check(
  { steps, workspace, active }: Session,
  options: DeployOptions,
  generated: GenerateResult,
  plan: Plan,
): Promise<void> {
  const namespaces = [...new Set(namespacesOf(generated).values())];
  if (options.upgradeDone === true && active !== undefined) {
    const ofCoordinators = options.endpoint === undefined ? [workspace.installed.namespace] : [];
    const pods = await steps.pods([...ofCoordinators, ...namespaces]);
    const recreated = new Set(plan.recreate.map(titleOf));
    const staying = pods.filter((pod) => !recreated.has(titleOf(pod)));
    refuseOldPods(staying, active.manifest, generated.merged);
  }
  const isDefined = (name: string): boolean =>
    plan.apply.some((one: KubeObject) => isKind(one, 'Namespace') && one.metadata.name === name);
  for (const name of namespaces.filter((one) => !isDefined(one)))
    await createNamespace(steps, name, needsPrivileges(generated));
  await dryRunOnServer(steps, plan, modeOf(options));
}

/** Workloads of no application have no revisions, and `--upgrade-done` retires their old pods. */
async function wholeManifest(opened: Session, options: Options): Promise<Deployment> {
  const { steps, active } = opened;
  await refuseDeployKey(opened, 'deploy without --application');
  const more = {
    claims: claimOptions(opened, options, []),
    releasesHeld: options.holdSecrets === false,
  };
  const generated = await generateFor(opened, { ...options, ...more });
  const files = options.dryRun === true ? generated.report : undefined;
  const { printer } = steps.context;
  if (files !== undefined && printer.format !== 'json') printer.note(files.before + files.after);
  const { manifest, merged, documents, part, out } = generated;
  await refuseCopies(generated, options);
  if (active !== undefined)
    refuseWeakenings(droppedProtections(active.manifest, merged, undefined, documents), options);
  const add = async (session: Session): Promise<Updated> => {
    const previous = active && { previous: active.transitionHash };
    const signing = {
      ...signingOptions(session),
      manifest,
      yes: options.yes === true,
      ...previous,
    };
    const sent = await asStep(steps.context, 'set', setManifestFile(steps.context, signing));
    return requireApproved(session, sent, { flags: ` --initdata ${shellWord(out)}` });
  };
  const require = (session: Session): Promise<void> => requireStored(session, part);
  const change = { application: undefined, pods: namespacesOf(generated), add, require };
  return { generated, files, change, objects: objectsIn(generated.files, options.namespace) };
}

function nextRevision(session: Session, given: Options, application: string): Promise<Deployment> {
  return withReader(session, async (reader) => {
    const recorded = await openRecorded(
      session,
      await readRevisions(checkApplicationName(application), reader),
    );
    const { current } = recorded.revisions;
    if (current?.helm !== undefined && given.adopt !== true) {
      const nextStep = 'use witan helm or another --application, or pass --adopt to take it over';
      throw clash(`the Helm release ${current.helm.release}`, application, nextStep);
    }
    const options = await withInherited(given, recorded.revisions.inherited);
    const { next, ...made } = await generateRevision(session, recorded, options, {
      generate: (more) => generateFor(session, { ...options, ...more }),
      chooseHeld: async (keys) => {
        await recorded.stored.read(recorded.stored.own, false);
        return await chooseHeld(recorded, offersIn(keys), options);
      },
    });
    return { ...made, change: new RevisionSteps(session, next) };
  });
}

/** A Secret without any value only lists its keys. Any other value may be a stand-in too. */
function offersIn(keys: readonly SecretKey[]): readonly Offer[] {
  const secretOf = ({ namespace, secret }: SecretKey): string => `${namespace}/${secret}`;
  const filled = new Set(keys.filter(({ value }) => value.length > 0).map(secretOf));
  return keys.map((key) => ({
    ...key,
    origin: isImportable(key) && filled.has(secretOf(key)) ? 'supplied' : 'kept',
    inputs: [],
    doubt: 'the files have another value',
  }));
}

async function apply(
  { steps }: Session,
  mode: ApplyMode,
  { generated, objects }: Deployment,
  plan: Plan,
): Promise<void> {
  const command = ['apply', ...applyFlags(mode)];
  if (plan.apply.length === objects.length) {
    const files = generated.deployments.flatMap((path) => ['--filename', path]);
    await steps.kubectl([...command, ...files]);
  } else if (plan.apply.length > 0) {
    await steps.kubectl([...command, '--filename=-'], plan.apply);
  }
}

function modeOf({ namespace, clientSide = false }: DeployOptions): ApplyMode {
  const flag = namespace === undefined ? [] : ['--namespace', namespace];
  return { namespace: flag, isClientSide: clientSide };
}

/** During an upgrade that changes the size, warns against applying the StatefulSet too early. */
async function scaleHint({ steps, workspace, keys }: Session, manifest: string): Promise<string> {
  const { options, replaced } = await readInstalled(workspace.referenceValues);
  if (replaced.length === 0 || options.replicas === undefined) return '';
  const { cluster } = workspace;
  const { slots } = await withVerified(steps.context, cluster, (client) => client.getMembers());
  if (slots.length === Number(options.replicas)) return '';
  const flags = Object.entries({
    '--owner-key': keys.map(keyName),
    '--manifest': manifest,
    '--endpoint': cluster.endpoint ?? [],
    '--config-dir': cluster.configDir ?? [],
  }).flatMap(([flag, given]) => [given].flat().flatMap((value) => [flag, value]));
  return (
    `Warning: the cluster has ${slots.length} slots, and the new installation has ` +
    `${options.replicas}. Applying it before this command has succeeded can lose the quorum.\n` +
    `Next: witan cluster scale ${[options.replicas, ...flags].map(shellWord).join(' ')}\n`
  );
}
