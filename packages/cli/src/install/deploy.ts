/**
 * `witan deploy`: turns Kubernetes manifests into a verified deployment. It prints and runs the
 * commands that a user would run, so each step can be repeated, changed or resumed by hand.
 */
import { copyFile, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { COORDINATOR_NAME, INITIALIZER_NAME } from '@witan/kubernetes';
import { connect, type CommandContext } from '../context.ts';
import { CliError } from '../errors.ts';
import { EXIT_FAILED } from '../exit-codes.ts';
import { exists, readText, writeOutput } from '../files.ts';
import { kubectl } from '../kubernetes/kubectl.ts';
import type { Output } from '../printer.ts';
import { readReferenceValues } from '../reference-values-file.ts';

/** Runs a `witan` command. @returns the exit code */
export type RunWitan = (argv: readonly string[], stdout: (text: string) => void) => Promise<number>;

/** Options as commander gives them. */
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
  /** `new` for a cluster that was bootstrapped since the last deployment. */
  readonly cluster?: string;
}

/** Output of `witan generate --json`. */
interface Generated {
  readonly simulated: boolean;
  readonly manifest: string;
  readonly deployments: readonly string[];
  /** Kind, namespace and name, as in `Deployment shop/web`. */
  readonly workloads: readonly { readonly object: string }[];
}

/** Output of `witan manifest --json`. */
interface InForce {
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
/** Kinds that `kubectl rollout status` supports. */
const ROLLED_OUT: readonly string[] = ['Deployment', 'StatefulSet', 'DaemonSet'];

/** @throws CliError CLI_STEP_FAILED, with the exit code of the step; and those of kubectl */
export async function deploy(
  context: CommandContext,
  options: DeployOptions,
  runWitan: RunWitan,
): Promise<void> {
  const steps = new Steps(context, options, runWitan);
  const { coordinatorEndpoints } = await readReferenceValues(options.referenceValues);
  const installed = installedAt(coordinatorEndpoints[0] ?? '');
  const endpoint = ['--endpoint', ...(options.endpoint ?? [installed.endpoint]).slice(0, 1)];
  const config = options.configDir === undefined ? [] : ['--config-dir', options.configDir];
  const cluster = options.cluster === undefined ? [] : ['--cluster', options.cluster];
  const asked = [...endpoint, '--timeout', options.timeout, ...cluster, ...config];
  const namespace = options.namespace ?? (await namespaceOfKubectl(context));
  if (options.dryRun === true) {
    await dryRun(context, steps, options, { asked, namespace });
    return;
  }
  const owners = await ownersOf(steps, options, options.out);
  const previous = await fetchInForce(steps, options, asked, inForce(options));
  const argv = await generateArguments(options, namespace, owners, inForce(options));
  const isFirst = previous.length === 0 && options.endpoint === undefined;
  const isNew = options.cluster === NEW_CLUSTER;
  if (isFirst && isNew) await steps.founding(installed);
  const pin = isNew ? ['--new-cluster', await clusterIdAt(context, options, endpoint)] : [];
  const generated = JSON.parse(await steps.witan([...argv, ...pin])) as Generated;
  const { manifest } = generated;
  if (isFirst && !isNew) await steps.founding(installed);
  const approved = [...owners.keys.flatMap((path) => ['--owner-key', path]), ...previous];
  await steps.witan(['set', '--manifest', manifest, ...approved, ...asked]);
  // The next update must keep this manifest's reference values.
  await copyFile(manifest, inForce(options));
  const objects = generated.workloads.map(({ object }) => object.split(/[ /]/, 3));
  const elsewhere = objects
    .map(([, namespace = '']) => namespace)
    .filter((namespace) => namespace !== installed.namespace);
  const files = generated.deployments.flatMap((path) => ['--filename', path]);
  const where = options.namespace === undefined ? [] : ['--namespace', options.namespace];
  await steps.kubectl(['apply', ...where, ...files]);
  // Apply this after the other objects, which may create the namespace.
  for (const namespace of generated.simulated ? new Set(elsewhere) : []) {
    await steps.kubectl(['apply', '--namespace', namespace, '--filename', options.simulatedKeys]);
  }
  for (const [kind = '', namespace = '', name = ''] of objects) {
    if (!ROLLED_OUT.includes(kind)) continue;
    await steps.rollout(`${kind.toLowerCase()}/${name}`, namespace);
  }
  const verify = ['verify', '--manifest', manifest, ...endpoint, ...config];
  const isText = isForPeople(context);
  const report = await steps.witan(verify, !isText);
  const { protections } = JSON.parse(isText ? '{}' : report) as Output['Verify'];
  const [key = ''] = owners.keys;
  const result = { ok: true, folder: options.out, manifest, ownerKey: key, protections };
  const kept = `Keep ${key}: it approves changes and opens the share that recovers the cluster.\n`;
  context.printer.result<'Deploy'>(result, `${report}${kept}`);
}

/**
 * Runs only `generate --dry-run`. A new key and the active manifest go to a temporary directory.
 */
async function dryRun(
  context: CommandContext,
  steps: Steps,
  options: DeployOptions,
  { asked, namespace }: { readonly asked: readonly string[]; readonly namespace: string },
): Promise<void> {
  const scratch = await mkdtemp(join(tmpdir(), 'witan-dry-run-'));
  try {
    const owners = await ownersOf(steps, options, scratch);
    const former = inForce({ out: scratch });
    if (await exists(inForce(options))) await copyFile(inForce(options), former);
    await fetchInForce(steps, options, asked, former);
    const argv = await generateArguments(options, namespace, owners, former);
    const isText = isForPeople(context);
    const said = await steps.witan([...argv, '--dry-run'], !isText);
    const { kind: _kind, ...result } = JSON.parse(isText ? '{}' : said) as Output['Generate'] & {
      readonly kind?: string;
    };
    context.printer.result<'Deploy'>({ ...result, folder: options.out }, said);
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
 * The named owner's key is made on first use; what an owner has already is never replaced.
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
async function fetchInForce(
  steps: Steps,
  options: DeployOptions,
  asked: readonly string[],
  path: string,
): Promise<readonly string[]> {
  const { keep } = options;
  if (keep !== undefined) await writeOutput({ path, content: await readText(keep, 'manifest') });
  if (options.cluster === NEW_CLUSTER || !(await exists(path))) return [];
  const said = await steps.witan(['manifest', '--manifest', path, ...asked]);
  const { manifest, transitionHash } = JSON.parse(said) as InForce;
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
  [, ...endpoint]: readonly string[],
): Promise<string> {
  const { coordinatorValues } = await readReferenceValues(options.referenceValues);
  const client = await connect(context, { ...options, endpoint }, coordinatorValues);
  try {
    return (await client.getDeployment()).clusterId;
  } finally {
    client.close();
  }
}

/** Where kubectl puts objects that name no namespace. */
async function namespaceOfKubectl({ env, signal }: CommandContext): Promise<string> {
  const argv = ['config', 'view', '--minify', '--output', 'jsonpath={..namespace}'];
  try {
    return (await kubectl(env, argv, { signal })).trim() || 'default';
  } catch (error) {
    // Without a context there is no setting.
    if (error instanceof CliError && error.code === 'CLI_KUBECTL_FAILED') return 'default';
    throw error;
  }
}

/** @param former path of the active manifest, if any */
async function generateArguments(
  options: DeployOptions,
  namespace: string,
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
    '--namespace',
    namespace,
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

/** Runs commands one after the other, and shows them first. */
class Steps {
  readonly #context: CommandContext;
  readonly #options: DeployOptions;
  readonly #runWitan: RunWitan;

  constructor(context: CommandContext, options: DeployOptions, runWitan: RunWitan) {
    this.#context = context;
    this.#options = options;
    this.#runWitan = runWitan;
  }

  /** @returns the command's output, as JSON or text */
  async witan(argv: readonly string[], json = true): Promise<string> {
    this.#show('witan', argv);
    let said = '';
    const exitCode = await this.#runWitan(json ? [...argv, '--json'] : argv, (text) => {
      said += text;
    });
    if (exitCode === 0) return said;
    if (!json) this.#context.printer.note(said);
    const fields = { command: `witan ${argv[0]}`, exitCode };
    throw new CliError('CLI_STEP_FAILED', 'a step did not succeed', { fields });
  }

  async kubectl(argv: readonly string[]): Promise<void> {
    this.#show('kubectl', argv);
    const { env, signal, printer } = this.#context;
    const timeoutMs = Number(this.#options.timeout) * 1000 + 5_000;
    printer.note(await kubectl(env, argv, { signal, timeoutMs }));
  }

  /**
   * Waits until every Coordinator pod belongs to the latest installation. Older pods may still be
   * terminating and would be rejected. If some never start, the next step reports why.
   */
  async founding({ name, namespace }: Installed): Promise<void> {
    await this.rollout(`statefulset/${name}`, namespace, COORDINATOR_NAME).catch(
      (error: unknown) => {
        if (!(error instanceof CliError) || error.code !== 'CLI_STEP_FAILED') throw error;
      },
    );
  }

  /** Waits for a rollout. On failure, shows the last log lines of one container. */
  async rollout(object: string, namespace: string, container = INITIALIZER_NAME): Promise<void> {
    const where = [object, '--namespace', namespace];
    try {
      await this.kubectl(['rollout', 'status', ...where, `--timeout=${this.#options.timeout}s`]);
    } catch (cause) {
      if (!(cause instanceof CliError) || cause.code !== 'CLI_KUBECTL_FAILED') throw cause;
      const lines = ['--container', container, '--tail', '5'];
      await this.kubectl(['logs', ...where, ...lines]).catch(() => undefined);
      const fields = { command: 'kubectl rollout status', exitCode: EXIT_FAILED };
      throw new CliError('CLI_STEP_FAILED', 'pods did not become ready', { fields, cause });
    }
  }

  #show(program: string, argv: readonly string[]): void {
    this.#context.printer.note(`$ ${program} ${argv.join(' ')}\n`);
  }
}
