/** What every verb of `witan helm` does first. */
import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { CommandContext } from '../../context.ts';
import type { KubeObject } from '../../kubernetes/objects.ts';
import { openSession, type SessionOptions } from '../../rollout/open-session.ts';
import type { Session } from '../../rollout/session.ts';
import { Steps } from '../../kubernetes/steps.ts';
import { secondsIn } from '../../duration.ts';
import { wrongOption } from '../../errors.ts';
import { currentNamespace } from '../../kubectl/kubeconfig.ts';
import { KubernetesPods } from '../../kubectl/pods.ts';
import { openWorkspace } from '../../workspace/workspace.ts';
import { isOn, parseArguments, refuseHelmCredentials, type HelmArguments } from './arguments.ts';
import { Helm } from './client.ts';
import type { RevisionOptions } from '../../rollout/next-revision.ts';

/** Parsed command-line options. */
export interface HelmOptions extends RevisionOptions, SessionOptions {
  readonly kubeContext?: string;
  readonly kubeconfig?: string;
  readonly deleteData?: boolean;
  readonly recreate?: boolean;
  readonly trustLookup?: boolean;
  /** False with `--no-wait`. */
  readonly wait?: boolean;
}

/** The command line of a verb. */
export interface Invocation {
  readonly verb: string;
  /** The arguments that are not Witan's. */
  readonly argv: readonly string[];
  readonly options: HelmOptions;
}

/** One verb at work on one release. */
export interface ReleaseJob {
  readonly session: Session;
  readonly helm: Helm;
  readonly given: HelmArguments;
  readonly options: HelmOptions;
  readonly isDryRun: boolean;
  /** Helm's flag for the timeout. */
  readonly timeout: string;
  /** A private directory, which is removed at the end. */
  readonly scratch: string;
}

/** Helm's rule for release names. */
const RELEASE_NAME = /^[a-z0-9](?:[-.a-z0-9]{0,51}[a-z0-9])?$/;
const NAMESPACE = /^[a-z0-9](?:[-a-z0-9]{0,61}[a-z0-9])?$/;
/** The longest timeout of Witan's own steps. */
const STEP_SECONDS_MAX = 3600;

/**
 * @param operands the allowed numbers of operands, and their description
 * @throws CliError CLI_USAGE, and those of the workspace
 */
export async function withRelease(
  outer: CommandContext,
  { verb, argv, options }: Invocation,
  operands: { readonly counts: readonly number[]; readonly expected: string },
  body: (job: ReleaseJob) => Promise<void>,
): Promise<void> {
  const given = parseArguments(argv, verb);
  const [release = ''] = given.operands;
  if (!operands.counts.includes(given.operands.length) || !isReleaseName(release)) {
    const expected = `${operands.expected}; write the value of an unusual flag as --flag=VALUE`;
    const found = `${given.operands.length} arguments`;
    throw wrongOption({ option: `helm ${verb}`, expected, found });
  }
  const seconds = secondsIn(options.timeout ?? '5m');
  const stepSeconds = Math.min(seconds || Infinity, STEP_SECONDS_MAX);
  refuseHelmCredentials(outer.env);
  const context = withKubeconfig(outer, options);
  const scratch = await mkdtemp(join(tmpdir(), 'witan-helm-'));
  try {
    const steps = new Steps(context, stepSeconds * 1000);
    const settings = { ...options, timeout: String(stepSeconds) };
    const workspace = await openWorkspace(steps, settings);
    const namespace = await namespaceOf(context, options);
    // Helm's form, as in --dry-run=server, is not one of the options.
    const isDryRun = options.dryRun === true || isOn(given, '--dry-run');
    await mkdir(workspace.directory, { recursive: true });
    const place = { namespace, scratch: isDryRun ? scratch : undefined, needsActive: true };
    const session = await openSession(steps, workspace, settings, place);
    const helm = new Helm(context, release, namespace, scratch);
    await body({
      session,
      helm,
      given,
      options,
      isDryRun,
      timeout: `--timeout=${seconds}s`,
      scratch,
    });
  } finally {
    await rm(scratch, { recursive: true, force: true });
    if (context.kubernetes !== outer.kubernetes) context.kubernetes.close();
  }
}

/** Whether Helm accepts the name. */
export function isReleaseName(name: string): boolean {
  return RELEASE_NAME.test(name);
}

/** Makes Helm, kubectl and the tunnels to the Coordinators use the same cluster. */
function withKubeconfig(context: CommandContext, options: HelmOptions): CommandContext {
  const { kubeconfig, kubeContext = context.env['HELM_KUBECONTEXT'] || undefined } = options;
  const env = kubeconfig === undefined ? context.env : { ...context.env, KUBECONFIG: kubeconfig };
  const kubernetes =
    kubeconfig === undefined
      ? context.kubernetes
      : new KubernetesPods(env, context.signal, (text) => context.printer.note(text));
  kubernetes.kubeContext = kubeContext;
  return { ...context, env, kubernetes };
}

async function namespaceOf(context: CommandContext, options: HelmOptions): Promise<string> {
  const { env, signal, kubernetes } = context;
  // Helm also accepts -n=NAME.
  const given = options.namespace?.replace(/^=/, '') ?? env['HELM_NAMESPACE'];
  const name =
    given || (await currentNamespace(env, { signal, kubeContext: kubernetes.kubeContext }));
  if (NAMESPACE.test(name)) return name;
  throw wrongOption({ option: '--namespace', expected: 'a DNS label', found: name });
}

/** Whether only a hook creates the object. */
export function isHook({ metadata }: KubeObject): boolean {
  return metadata.annotations?.['helm.sh/hook'] !== undefined;
}
