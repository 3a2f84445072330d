/** `witan deploy`: turns Kubernetes manifests into a verified deployment. A rerun continues. */
import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setManifestFile, type Updated } from '../../approvals/application-update.ts';
import { generate, type GenerateOptions, type GenerateResult } from '../generate/generate.ts';
import { withVerified } from '../../trust/trust.ts';
import { timeoutMsOf, type CommandContext } from '../../context.ts';
import { CliError } from '../../errors.ts';
import { writeOutput } from '../../files.ts';
import { readInstalled } from '../install/reference-values.ts';
import { shellWord } from '../../output/shell-word.ts';
import { currentNamespace } from '../../kubectl/kubeconfig.ts';
import { readReferenceValues } from '../../reference-values/reference-values-file.ts';
import { storeInitdata } from '../../workspace/initdata.ts';
import { openWorkspace } from '../../workspace/workspace.ts';
import {
  applyAdmissionPolicy,
  copySimulatedKeys,
  createNamespace,
} from '../../rollout/namespaces.ts';
import { isKind, objectsIn, titleOf, type KubeObject } from '../../kubernetes/objects.ts';
import { deleteRecreated, planChanges, type Plan } from '../../rollout/plan.ts';
import {
  applyFlags,
  dryRunOnServer,
  previewOnServer,
  refuseOldPods,
} from '../../rollout/preflight.ts';
import type { ApplyMode } from '../../rollout/preflight.ts';
import { asStep, resultOf, withoutResult } from '../../rollout/results.ts';
import { generateOptions, namespacesOf, needsPrivileges, requireApproved } from './rollout.ts';
import { retireOldPods, signingOptions, verifyCluster } from './rollout.ts';
import { importSecrets, isImportable, requireSecrets, storedSecrets } from './secrets.ts';
import {
  activeFile,
  openSession,
  type Session,
  type SessionOptions,
  withCluster,
} from './session.ts';
import { Steps } from '../../kubernetes/steps.ts';
import { switchToRecreate } from '../../rollout/strategy.ts';
import { waitForPods } from '../../rollout/wait.ts';
import { connect } from '../../trust/connect.ts';

/** Parsed command-line options. */
export interface DeployOptions extends GenerateOptions, SessionOptions {
  /** Deletes and recreates Pods and Jobs that cannot be updated in place. */
  readonly recreate?: boolean;
  readonly clientSide?: boolean;
  readonly yes?: boolean;
}

/** @throws CliError, ClientError, and those of `generate` */
export async function deploy(context: CommandContext, options: DeployOptions): Promise<void> {
  const steps = new Steps(context, timeoutMsOf(options));
  const workspace = await openWorkspace(steps, options);
  const { env, signal, printer, kubernetes } = context;
  const { kubeContext } = kubernetes;
  const namespace = options.namespace ?? (await currentNamespace(env, { signal, kubeContext }));
  if (options.dryRun === true) {
    const scratch = await mkdtemp(join(tmpdir(), 'witan-dry-run-'));
    try {
      const session = await openSession(steps, workspace, options, { namespace, scratch });
      await dryRun(session, options, namespace);
    } finally {
      await rm(scratch, { recursive: true, force: true });
    }
    return;
  }
  await mkdir(workspace.directory, { recursive: true });
  const opened = await openSession(steps, workspace, options, { namespace });
  const generated = await generateFor(opened, options, namespace);
  const objects = objectsIn(generated.files, namespace);
  await storeInitdata(workspace.directory, objects);
  const plan = await planChanges(steps, objects, options.recreate === true);
  await check(opened, options, generated, plan);
  const { session, updated } = await approve(opened, options, generated);
  await importMissing(session, options, generated);
  await requireSecrets(session, updated.manifest, options.application);
  await apply(session, options, generated, { ...plan, count: objects.length });
  await waitForPods(steps, { objects: plan.apply, digests: namespacesOf(generated) });
  const { manifest } = generated;
  const { application, upgradeDone } = options;
  const rollout = { namespaces: [...namespacesOf(generated).values()], manifest, upgradeDone };
  const retired =
    application !== undefined && (await retireOldPods(session, application, updated, rollout));
  const report = await asStep(context, 'verify', verifyCluster(session, manifest));
  printer.note(await scaleHint(session, manifest));
  const [key = ''] = session.keys;
  const keep = `Keep ${key}: it approves changes and decrypts its share.\n`;
  const { protections } = report.value;
  printer.result<'Deploy'>(
    { ok: true, folder: workspace.directory, manifest, ownerKey: key, ...retired, protections },
    report.text + (workspace.stored === undefined ? keep : ''),
  );
}

function optionsFor(session: Session, options: DeployOptions, namespace: string): GenerateOptions {
  const { application, out = session.workspace.directory, file } = options;
  const made = application === undefined ? ['made'] : ['applications', application];
  const isNew = options.cluster === 'new' && session.workspace.stored === undefined;
  const settings = { ...options, namespace, ...(isNew && { upgradeDone: true }) };
  return { ...generateOptions(session, settings), file, out: join(out, ...made) };
}

async function generateFor(
  session: Session,
  options: DeployOptions,
  namespace: string,
): Promise<GenerateResult> {
  const { context } = session.steps;
  const isNew = options.cluster === 'new' && session.workspace.stored === undefined;
  const pin = isNew && { newCluster: await newClusterId(session, options) };
  const settings = { ...optionsFor(session, options, namespace), ...pin };
  return await asStep(context, 'generate', generate(withoutResult(context), settings));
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
  { steps, workspace }: Session,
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

/** @returns a session that names the cluster, which may have been new until now */
async function approve(
  session: Session,
  options: DeployOptions,
  { manifest, out }: GenerateResult,
): Promise<{ readonly session: Session; readonly updated: Updated }> {
  const { steps, workspace, active } = session;
  if (active === undefined && options.cluster !== 'new')
    await waitForCoordinators(session, options);
  const { application, yes = false } = options;
  // Updates of other applications do not conflict with this one.
  const previous = active && application === undefined && { previous: active.transitionHash };
  const signing = { ...signingOptions(session), manifest, application, yes, ...previous };
  const sent = await asStep(steps.context, 'set', setManifestFile(steps.context, signing));
  const updated = requireApproved(session, sent, out);
  await writeOutput({ path: activeFile(workspace.directory), content: updated.manifest.bytes });
  for (const { owner, file } of updated.json.recovery?.shares ?? [])
    steps.noteOnce(`Recovery share of ${owner}: ${file}`);
  return { session: withCluster(session, updated), updated };
}

/** A value that is stored already stays, because the file may have a stand-in for it. */
async function importMissing(
  session: Session,
  { application }: DeployOptions,
  { held }: GenerateResult,
): Promise<void> {
  if (application === undefined || held.length === 0) return;
  const stored = await storedSecrets(session);
  const isFilled = ({ namespace, secret }: (typeof held)[number]): boolean =>
    held.some(
      (one) => one.namespace === namespace && one.secret === secret && one.value.length > 0,
    );
  const missing = held.filter((key) => !stored.has(key.name) && isImportable(key) && isFilled(key));
  await importSecrets(session, new Map(missing.map(({ name, value }) => [name, value])));
  if (held.some((key) => stored.has(key.name) && isFilled(key)))
    session.steps.noteOnce(
      'Held values that are stored already stay; witan secret set changes them.',
    );
}

/** @param plan with the number of objects in the generated files */
async function apply(
  { steps, workspace, version }: Session,
  options: DeployOptions,
  generated: GenerateResult,
  plan: Plan & { readonly count: number },
): Promise<void> {
  if (generated.simulated)
    await copySimulatedKeys(steps, workspace, [...namespacesOf(generated).values()]);
  if (options.application !== undefined) await applyAdmissionPolicy(steps, version);
  await deleteRecreated(steps, plan);
  await switchToRecreate(steps, plan.apply);
  const command = ['apply', ...applyFlags(modeOf(options))];
  if (plan.apply.length === plan.count) {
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
    '--owner-key': keys,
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

/** Runs only `generate --dry-run` and the server-side checks. */
async function dryRun(session: Session, options: DeployOptions, namespace: string): Promise<void> {
  const { steps, workspace } = session;
  let files: GenerateResult['files'] = [];
  let created: readonly string[] = [];
  const preview = resultOf<'Generate'>(steps.context, async (context) => {
    const generated = await generate(context, optionsFor(session, options, namespace));
    ({ files } = generated);
    created = [...namespacesOf(generated).values()];
  });
  const { value, text } = await asStep(steps.context, 'generate', preview);
  const mode = { ...modeOf(options), mayRecreate: options.recreate === true, created };
  const serverChecked = await previewOnServer(steps, objectsIn(files, namespace), mode);
  const result = { ...value, folder: workspace.directory, serverChecked };
  steps.context.printer.result<'Deploy'>(result, text);
}
