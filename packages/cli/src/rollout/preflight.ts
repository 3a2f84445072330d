/** Checks a deployment against the cluster before the manifest is changed. */
import type { ValidatedManifest } from '@witan/manifest';
import { CliError } from '../errors.ts';
import { kubectlFailed } from '../kubectl/kubectl.ts';
import { configurationOf } from '../protections/documents.ts';
import { subjectsOf } from '../protections/subjects.ts';
import { initdataOf, isActive, podOf, titleOf, type KubeObject } from '../kubernetes/objects.ts';
import { planChanges, type Plan } from './plan.ts';
import {
  applyPrerequisites,
  dependsOn,
  missingPrerequisites,
  withoutReferences,
} from './prerequisites.ts';
import { SERVER_SIDE, type Steps } from '../kubernetes/steps.ts';
import { withoutRecreate } from './strategy.ts';

/** How objects are applied. */
export interface ApplyMode {
  /** kubectl's `--namespace` flag, if the user gave one. */
  readonly namespace: readonly string[];
  readonly isClientSide?: boolean;
  /** Helm applies them, and reports itself what only a server-side apply rejects. */
  readonly isForHelm?: boolean;
}

/** How objects would be applied. */
export interface PreviewMode extends ApplyMode {
  readonly mayRecreate: boolean;
  /** Namespaces that the real run creates if they are missing. */
  readonly created?: readonly string[];
}

/** Rejections of a sample pod that would also apply to the pods of its controller. */
const POD_REJECTED = /violates PodSecurity|RuntimeClass .* not found|no PriorityClass with name/;
/** Errors of kubectl's connection, which say nothing about the objects. */
const UNREACHABLE = /connection refused|was refused|Unable to connect|must be logged in|^timed out/;
/** A server-side dry run needs the same permissions as the change itself. */
const NO_PERMISSION = /forbidden: User .* cannot /;
const ONLY_SERVER_SIDE = /failed to create typed patch object/;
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
 * @returns whether the API server has accepted every object
 * @throws CliError CLI_DEPLOYMENT_REJECTED, CLI_RECREATE_REQUIRED
 */
export async function previewOnServer(
  steps: Steps,
  objects: readonly KubeObject[],
  { mayRecreate, created = [], ...mode }: PreviewMode,
): Promise<boolean> {
  const skip = (subject: string, reason: string): false => {
    steps.noteOnce(`Warning: Kubernetes has not checked ${subject}: ${reason}`);
    return false;
  };
  try {
    const { apply, recreate } = await planChanges(steps, objects, mayRecreate);
    const namespaces = [...new Set(created)].map((name) => ({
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
    const denied = problems.filter((line) => NO_PERMISSION.test(line));
    for (const line of denied) skip('an object', line);
    refuse(
      steps,
      problems.filter((line) => !denied.includes(line)),
    );
    return checked.length === apply.length && denied.length === 0;
  } catch (error) {
    if (!(error instanceof CliError)) throw error;
    if (error.code !== 'CLI_KUBECTL_FAILED' && error.code !== 'CLI_KUBECTL_MISSING') throw error;
    return skip('the deployment', String(error.fields['found'] ?? error.message));
  }
}

/** @param missing prerequisites that the cluster does not have yet */
async function rejections(
  steps: Steps,
  { apply, recreate }: Plan,
  mode: ApplyMode,
  missing: readonly KubeObject[],
): Promise<readonly string[]> {
  const check = async (verb: string, given: readonly KubeObject[]): Promise<readonly string[]> => {
    const objects = given.map((one) => withoutReferences(one, missing));
    if (objects.length === 0) return [];
    const argv = [verb, ...(verb === 'apply' ? applyFlags(mode) : mode.namespace), ...DRY_RUN];
    if (mode.isForHelm !== true) steps.show('kubectl', argv);
    const { ok, errors, warnings } = await steps.query(argv, objects);
    if (ok) {
      for (const warning of warnings) steps.noteOnce(warning);
      return [];
    }
    if (errors.some((line) => UNREACHABLE.test(line))) throw kubectlFailed(argv, errors);
    return errors.length === 0 ? ['kubectl failed without a message'] : errors;
  };
  const updated = apply.filter((object) => !recreate.includes(object));
  return [
    ...(await check('apply', updated.map(withoutRecreate))).filter(
      (line) => mode.isForHelm !== true || !ONLY_SERVER_SIDE.test(line),
    ),
    ...(await check('create', recreate.map(renamed))),
    ...(await check('create', apply.flatMap(samplePod))).filter((line) => POD_REJECTED.test(line)),
  ];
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
 * A pod as a controller would create it. The API server accepts a controller whose pods it will
 * reject, for example under Pod Security admission.
 */
function samplePod(object: KubeObject): readonly KubeObject[] {
  const template = podOf(object);
  if (template === undefined || template === object || object.spec?.replicas === 0) return [];
  const claims = listIn(object.spec?.volumeClaimTemplates).map((claim) => {
    const name = claim?.metadata?.name ?? '';
    return { name, persistentVolumeClaim: { claimName: name } };
  });
  const { name, namespace } = object.metadata;
  const volumes = [...listIn(template?.spec?.volumes).flatMap((one) => one ?? []), ...claims];
  const metadata = { ...template?.metadata, name: `${name}-dry-run`, namespace };
  return [{ apiVersion: 'v1', kind: 'Pod', metadata, spec: { ...template?.spec, volumes } }];
}

/** The files have not been validated yet, so a field may have any type. */
function listIn<Item>(value: readonly Item[] | undefined): readonly (Item | undefined)[] {
  return Array.isArray(value) ? (value as readonly Item[]) : [];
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
