/** Checks a deployment against the cluster before the manifest is changed. */
import type { ValidatedManifest } from '@witan/manifest';
import { CliError } from '../errors.ts';
import { kubectlFailed } from '../kubectl/kubectl.ts';
import { configurationOf } from '../protections/documents.ts';
import { subjectsOf } from '../protections/subjects.ts';
import { initdataOf, isActive, titleOf, type KubeObject } from '../kubernetes/objects.ts';
import { planChanges, type Plan } from './plan.ts';
import {
  applyPrerequisites,
  dependsOn,
  missingPrerequisites,
  withoutReferences,
} from './prerequisites.ts';
import { SERVER_SIDE, type Steps } from '../kubernetes/steps.ts';
import { admissionWarnings, samplePod } from './sample-pods.ts';
import { withoutRecreate } from './strategy.ts';

/** How objects are applied. */
export interface ApplyMode {
  /** kubectl's `--namespace` flag, if the user gave one. */
  readonly namespace: readonly string[];
  readonly isClientSide?: boolean;
  /** Helm merges them with the live objects in its own way, so each is validated by itself. */
  readonly isForHelm?: boolean;
}

/** How objects would be applied. */
export interface PreviewMode extends ApplyMode {
  readonly mayRecreate: boolean;
  /** Namespaces that the real run creates if they are missing. */
  readonly created?: readonly string[];
}

/** The result of `previewOnServer`. */
interface Preview {
  /** Undefined if kubectl has failed. */
  readonly plan?: Plan;
  /** Whether the API server has accepted every object. */
  readonly isChecked: boolean;
}

/** Rejections of a sample pod that would also apply to the pods of its controller. */
const POD_REJECTED = /violates PodSecurity|RuntimeClass .* not found|no PriorityClass with name/;
/** Errors of kubectl's connection, which say nothing about the objects. */
const UNREACHABLE = /connection refused|was refused|Unable to connect|must be logged in|^timed out/;
/** A server-side dry run needs the same permissions as the change itself. */
const NO_PERMISSION = /forbidden: User .* cannot /;
const NO_NAMESPACE = /namespaces "([^"]+)" not found/;
/** A controller or a hook may still create it. */
const NO_ACCOUNT = /serviceaccount "[^"]+" not found/;
/** A creation competes with the object's own live version for its name, addresses and quota. */
const TAKEN = /\(AlreadyExists\)|is already allocated|range is full|exceeded quota/;
/** The chart's `crds` directory may define the kind. If not, Helm's dry run fails. */
const NO_KIND = /no matches for kind|^ensure CRDs are installed first/;
const NOT_ADMITTED = /is forbidden: |denied (?:the )?request/;
const IMMUTABLE = /is immutable|updates to statefulset spec|may not change|cannot change roleRef/;
const NOT_RESIZABLE = /can not be less than|pvc can be resized/;
/** kubectl names the object in such a line if several of its fields follow. */
const HEADING = /is invalid: *$/;
const DRY_RUN = ['--dry-run=server', '--filename=-'];

/** The flags of `kubectl apply`. */
export function applyFlags({ namespace, isClientSide }: ApplyMode): readonly string[] {
  return [...(isClientSide === true ? [] : SERVER_SIDE), ...namespace];
}

/**
 * Applies the prerequisites, and validates everything else with server-side dry runs.
 *
 * @throws CliError CLI_DEPLOYMENT_REJECTED, CLI_KUBECTL_FAILED
 */
export async function dryRunOnServer(steps: Steps, plan: Plan, mode: ApplyMode): Promise<void> {
  await applyPrerequisites(steps, plan.apply, applyFlags(mode));
  refuse(steps, await rejections(steps, plan, mode, []));
}

/**
 * The checks of `dryRunOnServer` without any change to the cluster. It warns about the objects
 * that it cannot check, for lack of a prerequisite, a connection or a permission.
 *
 * @throws CliError CLI_DEPLOYMENT_REJECTED, CLI_RECREATE_REQUIRED
 */
export async function previewOnServer(
  steps: Steps,
  objects: readonly KubeObject[],
  { mayRecreate, created = [], ...mode }: PreviewMode,
): Promise<Preview> {
  const skip = (subject: string, reason: string): false => {
    steps.noteOnce(`Warning: Kubernetes has not checked ${subject}: ${reason}`);
    return false;
  };
  try {
    const { apply, recreate } = await planChanges(steps, objects, mayRecreate, mode);
    // For Helm, the dry run itself reports them, also to a user who may not read namespaces.
    const namespaces = [...new Set(mode.isForHelm === true ? [] : created)].map((name) => ({
      apiVersion: 'v1',
      kind: 'Namespace',
      metadata: { name, namespace: name },
    }));
    const missing = await missingPrerequisites(steps, [...apply, ...namespaces]);
    const checked = apply.filter((object) => {
      const needed = missing.findLast((one) => dependsOn(object, one));
      if (needed === undefined) return true;
      const subject = needed.kind === 'Namespace' ? 'some objects' : titleOf(object);
      return skip(subject, `${needed.kind} ${needed.metadata.name} does not exist yet`);
    });
    const problems = await rejections(steps, { apply: checked, recreate }, mode, missing);
    const refused = problems.filter((line) => {
      const [, name] = (mode.isForHelm === true && NO_NAMESPACE.exec(line)) || [];
      if (name !== undefined) return skip('some objects', `Namespace ${name} does not exist yet`);
      return !NO_PERMISSION.test(line) || skip('an object', line);
    });
    refuse(steps, refused);
    const isChecked = checked.length === apply.length && problems.length === 0;
    return { plan: { apply, recreate }, isChecked };
  } catch (error) {
    if (!(error instanceof CliError)) throw error;
    if (error.code !== 'CLI_KUBECTL_FAILED' && error.code !== 'CLI_KUBECTL_MISSING') throw error;
    return { isChecked: skip('the deployment', String(error.fields['found'] ?? error.message)) };
  }
}

/** Sends objects to the API server with a verb of kubectl, and changes nothing. */
type DryRun = (
  verb: string,
  objects: readonly KubeObject[],
  ...flags: readonly string[]
) => Promise<{ readonly errors: readonly string[]; readonly stdout: string }>;

/** @param missing prerequisites that the cluster does not have yet */
async function rejections(
  steps: Steps,
  { apply, recreate }: Plan,
  mode: ApplyMode,
  missing: readonly KubeObject[],
): Promise<readonly string[]> {
  const dryRun: DryRun = async (verb, given, ...flags) => {
    const objects = given.map((one) => withoutReferences(one, missing));
    if (objects.length === 0) return { errors: [], stdout: '' };
    const scope = verb === 'apply' ? applyFlags(mode) : mode.namespace;
    const argv = [verb, ...scope, ...DRY_RUN, ...flags];
    if (steps.context.printer.isVerbose) steps.show('kubectl', argv);
    const { ok, stdout, errors, allErrors = errors, warnings } = await steps.query(argv, objects);
    if (ok) {
      for (const warning of warnings) steps.noteOnce(warning);
      return { errors: [], stdout };
    }
    if (allErrors.some((line) => UNREACHABLE.test(line))) throw kubectlFailed(argv, errors);
    return { errors: errors.length > 0 ? allErrors : ['kubectl failed without a message'], stdout };
  };
  const updated = apply.filter((object) => !recreate.includes(object));
  const ofObjects =
    mode.isForHelm === true
      ? [
          ...(await rejectedCreations(steps, dryRun, { apply, recreate })),
          ...(await immutableChanges(dryRun, updated)),
        ]
      : [
          ...(await dryRun('apply', updated.map(withoutRecreate))).errors,
          ...(await dryRun('create', recreate.map(renamed))).errors,
        ];
  return [...ofObjects, ...(await rejectedPods(steps, dryRun, apply))];
}

/** The API server validates a new object before it notices that the name is taken. */
async function rejectedCreations(
  steps: Steps,
  dryRun: DryRun,
  { apply, recreate }: Plan,
): Promise<readonly string[]> {
  const create = async (objects: readonly KubeObject[]): Promise<readonly string[]> => {
    // Helm 3 accepts unknown fields.
    const { errors } = await dryRun('create', objects, '--validate=false');
    return errors.filter((line) => !TAKEN.test(line) && !NO_KIND.test(line));
  };
  const errors = await create(apply);
  const denied = errors.filter((line) => NOT_ADMITTED.test(line) && !NO_PERMISSION.test(line));
  if (denied.length === 0) return errors;
  // Admission may allow the update of an object that it would not let anybody create.
  const columns = '--output=custom-columns=:kind,:metadata.namespace,:metadata.name';
  const argv = ['get', '--filename=-', '--ignore-not-found', '--no-headers', columns];
  const live = new Set((await steps.query(argv, apply)).stdout.replaceAll(/ +/g, ' ').split('\n'));
  const exists = ({ kind, metadata: { namespace, name } }: KubeObject): boolean =>
    [namespace, '<none>'].some((place) => live.has(`${kind} ${place} ${name}`));
  const ofNew = await create(apply.filter((one) => !exists(one) || recreate.includes(one)));
  if (ofNew.some((line) => !NO_ACCOUNT.test(line))) return errors;
  steps.noteOnce(`Warning: Kubernetes may refuse an object: ${errors.join('\n')}`);
  return [];
}

/** Helm would stop halfway at these, however it merges, and also if it replaces objects. */
async function immutableChanges(
  dryRun: DryRun,
  objects: readonly KubeObject[],
): Promise<readonly string[]> {
  const { errors } = await dryRun('apply', objects, '--validate=false', '--field-manager=helm');
  const heading = errors.find((line) => HEADING.test(line)) ?? '';
  return errors
    .filter((line) => IMMUTABLE.test(line) || NOT_RESIZABLE.test(line))
    .map((line) => line.replace(/^\* /, () => heading));
}

/** Other refusals are warnings, because quotas and policies can treat a controller differently. */
async function rejectedPods(
  steps: Steps,
  dryRun: DryRun,
  objects: readonly KubeObject[],
): Promise<readonly string[]> {
  const samples = objects.flatMap(samplePod);
  const { errors, stdout } = await dryRun('create', samples, '--validate=false', '--output=json');
  for (const warning of admissionWarnings(objects, stdout)) steps.noteOnce(warning);
  const known = [POD_REJECTED, NO_PERMISSION, NO_NAMESPACE, NO_ACCOUNT];
  const others = errors.filter((line) => !known.some((pattern) => pattern.test(line)));
  if (others.length > 0)
    steps.noteOnce(`Warning: Kubernetes may refuse to create pods: ${others.join('\n')}`);
  return errors.filter((line) => POD_REJECTED.test(line));
}

function refuse(steps: Steps, problems: readonly string[]): void {
  if (problems.length === 0) return;
  steps.context.printer.note(problems.map((line) => `${line}\n`).join(''));
  throw new CliError('CLI_DEPLOYMENT_REJECTED', { fields: { found: problems[0] ?? '' } });
}

/** The old object still has the name during the dry run. */
function renamed(object: KubeObject): KubeObject {
  const { name, ...metadata } = object.metadata;
  const generated = { ...metadata, name: '', generateName: `${name}-` };
  return { ...object, metadata: generated };
}

/**
 * Refuses to finish an upgrade while a pod depends on reference values that would be dropped.
 * Workloads that leave the manifest are not checked: removing them is meant to revoke them.
 *
 * @throws CliError CLI_OLD_PODS_RUNNING
 */
export function refuseOldPods(
  pods: readonly KubeObject[],
  before: ValidatedManifest,
  after: ValidatedManifest,
): void {
  const next = subjectsOf(after);
  const kept = new Set([...next.values()].flat().map(configurationOf));
  const dropped = [...subjectsOf(before)]
    .flatMap(([subject, values]) => (next.has(subject) ? values.map(configurationOf) : []))
    .filter((digest) => !kept.has(digest));
  const old = pods.filter(
    (pod) => isActive(pod) && dropped.includes(initdataOf(pod)?.digest ?? ''),
  );
  if (old.length === 0) return;
  const fields = { pods: old.map(titleOf).join(', ') };
  throw new CliError('CLI_OLD_PODS_RUNNING', { fields });
}
