/**
 * Decides which objects to apply. Kubernetes cannot update the pods of a Job, and accepts a new
 * initdata annotation on a bare Pod without restarting it. Such a pod would keep its old
 * measurement, and lose its identity when the manifest drops that measurement.
 */
import { isDeepStrictEqual } from 'node:util';
import { isOwnContainer } from '@witan/kubernetes';
import { fieldsOf } from '@witan/core';
import { CliError } from '../errors.ts';
import { initdataOf, isKind, titleOf, type KubeObject } from '../kubernetes/objects.ts';
import { progressOf } from './progress.ts';
import { SERVER_SIDE, type Steps } from '../kubernetes/steps.ts';

/** The changes that a deployment makes in Kubernetes. */
export interface Plan {
  readonly apply: readonly KubeObject[];
  /** Objects of `apply` that are deleted first. */
  readonly recreate: readonly KubeObject[];
}

type Action = 'apply' | 'skip' | 'recreate';

/** The API server's reasons for rejecting an update of a Job or a Pod. */
const IMMUTABLE = /field is immutable|pod updates may not/;

/** @throws CliError CLI_RECREATE_REQUIRED, CLI_KUBECTL_FAILED */
export async function planChanges(
  steps: Steps,
  objects: readonly KubeObject[],
  mayRecreate: boolean,
  { isForHelm = false }: { readonly isForHelm?: boolean | undefined } = {},
): Promise<Plan> {
  const wanted = objects.filter((object) => {
    const hook = unusedHook(object);
    if (hook !== undefined)
      steps.noteOnce(`Skipping ${titleOf(object)}: it is a Helm ${hook} hook.`);
    return hook === undefined;
  });
  const named = wanted.filter((one) => isKind(one, 'Job', 'Pod') && Boolean(one.metadata.name));
  const actions = new Map<KubeObject, Action>();
  for (const live of await steps.live(named)) {
    const object = named.find((one) => titleOf(one) === titleOf(live));
    if (object !== undefined) actions.set(object, await actionFor(steps, object, live, isForHelm));
  }
  const recreate = wanted.filter((object) => actions.get(object) === 'recreate');
  if (recreate.length > 0 && !mayRecreate) {
    const fields = { objects: recreate.map(titleOf).join(', ') };
    throw new CliError('CLI_RECREATE_REQUIRED', { fields });
  }
  return { apply: wanted.filter((object) => actions.get(object) !== 'skip'), recreate };
}

/** The events of a Helm hook that neither an installation nor an upgrade would run. */
function unusedHook({ metadata }: KubeObject): string | undefined {
  const hook = metadata.annotations?.['helm.sh/hook'];
  return typeof hook !== 'string' || /install|upgrade/.test(hook) ? undefined : hook;
}

async function actionFor(
  steps: Steps,
  object: KubeObject,
  live: KubeObject,
  isForHelm: boolean,
): Promise<Action> {
  const { state } = progressOf(live);
  if (state === 'failed') return 'recreate';
  const [before, after] = [initdataOf(live), initdataOf(object)];
  if (before?.digest === after?.digest) {
    const argv = ['apply', ...SERVER_SIDE, '--dry-run=server', '--filename=-'];
    const { errors } = await steps.query(argv, [object]);
    return errors.some((line) => IMMUTABLE.test(line)) ? 'recreate' : 'apply';
  }
  // Running a Job again just because the Coordinators have changed could repeat a migration.
  const isSameWork = isDeepStrictEqual(applicationOf(before?.spec), applicationOf(after?.spec));
  // Helm cannot skip an object.
  if (isForHelm || state !== 'completed' || !isSameWork) return 'recreate';
  steps.noteOnce(
    `Skipping ${titleOf(object)}: it has completed, and its containers are unchanged.`,
  );
  return 'skip';
}

/** The containers of a pod other than Witan's. */
function applicationOf(spec: unknown): readonly unknown[] {
  const { initContainers = [], containers = [] } = fieldsOf(spec);
  return [initContainers, containers].flat().filter((one) => !isOwnContainer(fieldsOf(one)));
}

/** Deletes the objects that are created anew. @throws CliError CLI_KUBECTL_FAILED */
export async function deleteRecreated(steps: Steps, { recreate }: Plan): Promise<void> {
  for (const { kind, metadata } of recreate) {
    const object = [`${kind.toLowerCase()}/${metadata.name}`, '--namespace', metadata.namespace];
    await steps.kubectl(['delete', ...object, '--cascade=foreground', '--ignore-not-found']);
  }
}
