/**
 * `witan deploy`: turns Kubernetes manifests into a verified deployment. It prints and runs the
 * commands that a user would run, so each step can be repeated, changed or resumed by hand.
 */
import { copyFile, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect, readManifest, timeoutMsOf, type CommandContext } from '../context.ts';
import { objectsIn, readObjects, titleOf, type KubeObject } from '../deploy/objects.ts';
import { planChanges, type Plan } from '../deploy/plan.ts';
import { dryRunOnServer, previewOnServer, refuseOldPods } from '../deploy/preflight.ts';
import { requireSecrets } from '../deploy/secrets.ts';
import { Steps, type RunWitan } from '../deploy/steps.ts';
import { waitForPods } from '../deploy/wait.ts';
import { CliError } from '../errors.ts';
import { exists, readText, writeOutput } from '../files.ts';
import { currentNamespace } from '../kubernetes/kubeconfig.ts';
import type { Output } from '../printer.ts';
import { readReferenceValues } from '../reference-values-file.ts';
import { readInstalled } from './reference-values.ts';
import { shellWord } from './shell-word.ts';

/** Parsed command-line options. */
export interface DeployOptions {
  readonly file: readonly string[];
  readonly out: string;
  /** The name of the owner whose key is in `out`, and public key files of other owners. */
  readonly owner?: readonly string[];
  /** Private keys of other owners, for `witan set`. */
  readonly ownerKey?: readonly string[];
  readonly recoveryOwner?: readonly string[];
  /** A manifest to trust the Coordinators by, instead of the one that was deployed last. */
  readonly keep?: string;
  readonly dryRun?: boolean;
  /** The configuration file of `generate`. */
  readonly config?: string;
  /** Default: detected. */
  readonly kubernetes?: string;
  readonly configDir?: string;
  readonly referenceValues: string;
  /** Default: kubectl's namespace. If set, kubectl rejects objects in other namespaces. */
  readonly namespace?: string;
  readonly endpoint?: readonly string[];
  readonly simulatedKeys: string;
  readonly timeout: string;
  /** Arguments that go to `witan generate` as they were given. */
  readonly forGenerate?: readonly string[];
  /** Drops replaced reference values, because no old pod is running. */
  readonly upgradeDone?: boolean;
  /** Deletes and recreates Pods and Jobs that cannot be updated in place. */
  readonly recreate?: boolean;
  /** `new` for a cluster that was bootstrapped since the last deployment. */
  readonly cluster?: string;
}

/** Output of `witan generate --json`. */
interface Generated {
  readonly simulated: boolean;
  readonly manifest: string;
  readonly deployments: readonly string[];
  /** Kind, namespace and name, as in `Deployment shop/web`. */
  readonly workloads: readonly { readonly object: string; readonly hostData: string }[];
}

/** Output of `witan set --json`. */
interface SetResult {
  readonly recovery?: {
    readonly shares: readonly { readonly owner: string; readonly file: string }[];
  };
}

/** Output of `witan manifest --json`. */
interface ActiveManifest {
  readonly manifest: string;
  readonly transitionHash: string;
}

/** The Coordinators that `witan install` made. */
interface Installed {
  readonly name: string;
  readonly namespace: string;
  readonly endpoint: string;
}

const NEW_CLUSTER = 'new';
const DEFAULT_OWNER = 'owner';
/** No owner's name looks like this. */
const KEY_FILE = /[/\\]|\.(pem|jwk|json)$/;

/** @throws CliError CLI_STEP_FAILED, with the exit code of the step; and those of the checks */
export async function deploy(
  context: CommandContext,
  options: DeployOptions,
  runWitan: RunWitan,
): Promise<void> {
  const steps = new Steps(context, timeoutMsOf(options), runWitan);
  const { coordinatorEndpoints } = await readReferenceValues(options.referenceValues);
  const installed = installedAt(coordinatorEndpoints[0] ?? '');
  const endpoint = (options.endpoint ?? [installed.endpoint]).flatMap((one) => ['--endpoint', one]);
  const config = options.configDir === undefined ? [] : ['--config-dir', options.configDir];
  const cluster = options.cluster === undefined ? [] : ['--cluster', options.cluster];
  const asked = [...endpoint, '--timeout', options.timeout, ...cluster, ...config];
  const { env, signal, printer } = context;
  const namespace = options.namespace ?? (await currentNamespace(env, { signal }));
  const target = ['--namespace', namespace, ...(await versionFlag(steps, options))];
  if (options.dryRun === true) {
    await dryRun(context, steps, options, { asked, target, namespace });
    return;
  }
  const owners = await ownersOf(steps, options, options.out);
  const previous = await fetchActiveManifest(steps, options, asked, inForce(options));
  const argv = await generateArguments(options, target, owners, inForce(options));
  const isFirst = previous.length === 0 && options.endpoint === undefined;
  const isNew = options.cluster === NEW_CLUSTER;
  if (isFirst && isNew) await waitForCoordinators(steps, installed);
  const pin = isNew ? ['--new-cluster', await clusterIdAt(context, options, installed)] : [];
  const generated = JSON.parse(await steps.witan([...argv, ...pin])) as Generated;
  const { manifest } = generated;
  const objects = await readObjects(generated.deployments, namespace);
  const plan = await planChanges(steps, objects, options.recreate === true);
  if (options.upgradeDone === true && previous.length > 0) {
    await checkUpgradeDone(steps, options, { generated, plan, installed });
  }
  await dryRunOnServer(steps, plan, namespaceFlag(options));
  if (isFirst && !isNew) await waitForCoordinators(steps, installed);
  const approved = [...owners.keys.flatMap((path) => ['--owner-key', path]), ...previous];
  const set = await steps.witan(['set', '--manifest', manifest, ...approved, ...asked]);
  // The next update must keep this manifest's reference values.
  await copyFile(manifest, inForce(options));
  for (const { owner, file } of (JSON.parse(set) as SetResult).recovery?.shares ?? []) {
    printer.note(`Recovery share of ${owner}: ${file}\n`);
  }
  const trust = ['--manifest', manifest, ...endpoint, ...config];
  await requireSecrets(steps, manifest, trust);
  await apply(steps, options, { generated, plan, installed }, objects.length);
  const digests = new Map(generated.workloads.map((one) => [one.hostData, namespaceOf(one)]));
  await waitForPods(steps, { objects: plan.apply, digests });
  const isText = isForPeople(context);
  const report = await steps.witan(['verify', ...trust], !isText);
  const { protections } = JSON.parse(isText ? '{}' : report) as Output['Verify'];
  const [key = ''] = owners.keys;
  printer.note(await scaleHint(steps, options, trust, owners.keys));
  const result = { ok: true, folder: options.out, manifest, ownerKey: key, protections };
  printer.result<'Deploy'>(
    result,
    `${report}Keep ${key}: it approves changes and decrypts its share.\n`,
  );
}

/** A generated deployment, and its destination. */
interface Change {
  readonly generated: Generated;
  readonly plan: Plan;
  readonly installed: Installed;
}

async function checkUpgradeDone(
  steps: Steps,
  options: DeployOptions,
  { generated, plan, installed }: Change,
): Promise<void> {
  const ofCoordinators = options.endpoint === undefined ? [installed.namespace] : [];
  const pods = await steps.pods([...ofCoordinators, ...generated.workloads.map(namespaceOf)]);
  const recreated = new Set(plan.recreate.map(titleOf));
  const staying = pods.filter((pod) => !recreated.has(titleOf(pod)));
  const before = await readManifest(inForce(options));
  refuseOldPods(staying, before, await readManifest(generated.manifest));
}

/** @param count the number of objects in the generated files */
async function apply(
  steps: Steps,
  options: DeployOptions,
  { generated, plan, installed }: Change,
  count: number,
): Promise<void> {
  for (const namespace of generated.simulated
    ? new Set(generated.workloads.map(namespaceOf))
    : []) {
    if (namespace === installed.namespace) continue;
    await steps.kubectl(['apply', '--namespace', namespace, '--filename', options.simulatedKeys]);
  }
  for (const { kind, metadata } of plan.recreate) {
    const object = [`${kind.toLowerCase()}/${metadata.name}`, '--namespace', metadata.namespace];
    await steps.kubectl(['delete', ...object, '--cascade=foreground', '--ignore-not-found']);
  }
  const command = ['apply', ...namespaceFlag(options)];
  if (plan.apply.length === count) {
    const files = generated.deployments.flatMap((path) => ['--filename', path]);
    await steps.kubectl([...command, ...files]);
  } else if (plan.apply.length > 0) {
    await steps.kubectl([...command, '--filename=-'], plan.apply);
  }
}

/**
 * Waits until every Coordinator pod belongs to the latest installation. Older pods may still be
 * terminating and would be rejected. If some never start, the next step reports why.
 */
async function waitForCoordinators(steps: Steps, { name, namespace }: Installed): Promise<void> {
  const object: KubeObject = {
    apiVersion: 'apps/v1',
    kind: 'StatefulSet',
    metadata: { name, namespace },
  };
  await waitForPods(steps, { objects: [object] }).catch((error: unknown) => {
    if (!(error instanceof CliError)) throw error;
    // A user who deploys workloads may have no access to the StatefulSet.
    if (error.code !== 'CLI_STEP_FAILED' && error.code !== 'CLI_KUBECTL_FAILED') throw error;
  });
}

/** During an upgrade that changes the size, warns against applying the StatefulSet too early. */
async function scaleHint(
  steps: Steps,
  { referenceValues }: DeployOptions,
  trust: readonly string[],
  keys: readonly string[],
): Promise<string> {
  const { options, replaced } = await readInstalled(referenceValues);
  if (replaced.length === 0 || options.replicas === undefined) return '';
  const members = await steps.witan(['cluster', 'members', ...trust]);
  const { slots } = JSON.parse(members) as { readonly slots: readonly string[] };
  if (slots.length === Number(options.replicas)) return '';
  const argv = [options.replicas, ...keys.flatMap((key) => ['--owner-key', key]), ...trust];
  return (
    `Warning: the cluster has ${slots.length} slots, and the new installation has ` +
    `${options.replicas}. Applying it before this command has succeeded can lose the quorum.\n` +
    `Next: witan cluster scale ${argv.map(shellWord).join(' ')}\n`
  );
}

function namespaceFlag({ namespace }: DeployOptions): readonly string[] {
  return namespace === undefined ? [] : ['--namespace', namespace];
}

function namespaceOf({ object }: { readonly object: string }): string {
  return object.split(/[ /]/)[1] ?? '';
}

/**
 * Runs only `generate --dry-run` and the server-side checks. A new key and the active manifest go
 * to a temporary directory.
 */
async function dryRun(
  context: CommandContext,
  steps: Steps,
  options: DeployOptions,
  {
    asked,
    target,
    namespace,
  }: { asked: readonly string[]; target: readonly string[]; namespace: string },
): Promise<void> {
  const scratch = await mkdtemp(join(tmpdir(), 'witan-dry-run-'));
  try {
    const owners = await ownersOf(steps, options, scratch);
    const former = inForce({ out: scratch });
    if (await exists(inForce(options))) await copyFile(inForce(options), former);
    await fetchActiveManifest(steps, options, asked, former);
    const argv = await generateArguments(options, target, owners, former);
    const isText = isForPeople(context);
    const said = await steps.witan([...argv, '--dry-run'], !isText);
    const { kind: _kind, ...result } = JSON.parse(isText ? '{}' : said) as Output['Generate'] & {
      readonly kind?: string;
    };
    const printed = ['--dry-run', '--out', '-', '--manifest-dir', join(options.out, 'made')];
    const text = await steps.witanQuietly([...argv, ...printed, '--output', 'text']);
    const objects = objectsIn([{ name: 'the generated deployment', text }], namespace);
    const how = { namespace: namespaceFlag(options), mayRecreate: options.recreate === true };
    const serverChecked = await previewOnServer(steps, objects, how);
    context.printer.result<'Deploy'>({ ...result, folder: options.out, serverChecked }, said);
  } finally {
    await rm(scratch, { recursive: true, force: true });
  }
}

function isForPeople({ printer }: CommandContext): boolean {
  return printer.format === 'text' || printer.format === 'wide';
}

/** Files with the keys of owners. */
interface Owners {
  /** Private keys that approve. */
  readonly keys: readonly string[];
  readonly publicKeys: readonly string[];
  /** Whether the options list owners, who then replace those of the active manifest. */
  readonly areListed: boolean;
}

/**
 * Creates the named owner's key on first use. An existing key is never replaced.
 *
 * @param root directory below which a new key is written
 */
async function ownersOf(steps: Steps, options: DeployOptions, root: string): Promise<Owners> {
  const { owner = [], ownerKey = [], recoveryOwner = [] } = options;
  const files = owner.filter((one) => KEY_FILE.test(one));
  const areListed = files.length + recoveryOwner.length > 0;
  const named = owner.findLast((one) => !KEY_FILE.test(one));
  const hasOwn = await exists(join(options.out, 'keys', `${named ?? DEFAULT_OWNER}.key.pem`));
  if (named === undefined && ownerKey.length > 0 && !hasOwn) {
    return { keys: ownerKey, publicKeys: files, areListed };
  }
  const name = named ?? DEFAULT_OWNER;
  const folder = join(hasOwn ? options.out : root, 'keys');
  if (!hasOwn) await steps.witan(['owner', 'create', '--name', name, '--out', folder]);
  return {
    keys: [join(folder, `${name}.key.pem`), ...ownerKey],
    publicKeys: [join(folder, `${name}.pub.pem`), ...files],
    areListed,
  };
}

/**
 * Fetches the active manifest, so that entries removed by another owner are not restored.
 * @param path where the active manifest is stored
 * @returns options that make `set` build on exactly this manifest
 */
async function fetchActiveManifest(
  steps: Steps,
  options: DeployOptions,
  asked: readonly string[],
  path: string,
): Promise<readonly string[]> {
  const { keep } = options;
  if (keep !== undefined) await writeOutput({ path, content: await readText(keep, 'manifest') });
  if (options.cluster === NEW_CLUSTER || !(await exists(path))) return [];
  const said = await steps.witan(['manifest', '--manifest', path, ...asked]);
  const { manifest, transitionHash } = JSON.parse(said) as ActiveManifest;
  await writeOutput({ path, content: manifest });
  return ['--previous', transitionHash];
}

/**
 * The owners' keys have approved the replaced cluster too, so pods need the id to tell the two
 * apart. It also changes their initdata, which restarts the pods that belong to the old cluster.
 */
async function clusterIdAt(
  context: CommandContext,
  options: DeployOptions,
  installed: Installed,
): Promise<string> {
  const { endpoint = [installed.endpoint] } = options;
  const { coordinatorValues } = await readReferenceValues(options.referenceValues);
  const client = await connect(context, { ...options, endpoint }, coordinatorValues);
  try {
    return (await client.getDeployment()).clusterId;
  } finally {
    client.close();
  }
}

/**
 * Tells `generate` the oldest version of the API server and, if the user can list them, of the
 * kubelets. An explicit `--kubernetes` takes precedence.
 */
async function versionFlag(steps: Steps, options: DeployOptions): Promise<readonly string[]> {
  if (options.kubernetes !== undefined) return [];
  const [server, nodes] = await Promise.all([
    steps.query(['version', '--output=json']),
    steps.query(['get', 'nodes', '--output=jsonpath={.items[*].status.nodeInfo.kubeletVersion}']),
  ]);
  const minor = /"serverVersion":[^}]*"gitVersion": ?"v1\.(\d+)/.exec(server.stdout)?.[1];
  if (minor === undefined) {
    steps.noteOnce('Warning: the Kubernetes version is unknown, so native sidecars are not used.');
    return [];
  }
  const minors = [minor, ...(nodes.stdout.match(/(?<=\bv1\.)\d+/g) ?? [])];
  return ['--kubernetes', `1.${Math.min(...minors.map(Number))}`];
}

/**
 * @param target options that describe the Kubernetes cluster
 * @param former path of the active manifest, if any
 */
async function generateArguments(
  options: DeployOptions,
  target: readonly string[],
  { publicKeys, areListed }: Owners,
  former: string,
): Promise<readonly string[]> {
  const { out, referenceValues, forGenerate = [] } = options;
  const isUpdate = await exists(former);
  const isDone = options.upgradeDone === true || options.cluster === NEW_CLUSTER;
  return [
    'generate',
    ...options.file.flatMap((path) => ['--file', path]),
    '--reference-values',
    referenceValues,
    ...(isUpdate ? ['--keep', former, ...(isDone ? ['--upgrade-done'] : [])] : []),
    ...(isUpdate && !areListed ? [] : publicKeys.flatMap((path) => ['--owner', path])),
    ...target,
    '--out',
    join(out, 'made'),
    ...forGenerate,
  ];
}

function inForce({ out }: Pick<DeployOptions, 'out'>): string {
  return join(out, 'manifest-in-force.json');
}

/** Parses the Coordinators' Service, such as `witan.shop.svc:7070`, to reach them as pods. */
function installedAt(service: string): Installed {
  const [name = '', namespace = ''] = service.split(/[.:]/);
  return { name, namespace, endpoint: `kubernetes:${namespace}/${name}` };
}
