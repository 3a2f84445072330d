/** Objects that must exist before the API server can validate others. None of them starts a pod. */
import { fieldsOf } from '@witan/core';
import { isKind, titleOf, type KubeObject } from '../kubernetes/objects.ts';
import type { Steps } from '../kubernetes/steps.ts';

const DEFINITION = 'CustomResourceDefinition';
const KINDS = ['Namespace', DEFINITION, 'PriorityClass', 'RuntimeClass', 'ServiceAccount'];
/** The fields of a pod that name a prerequisite, and its kind. */
const REFERENCES: Readonly<Record<string, string>> = {
  priorityClassName: 'PriorityClass',
  runtimeClassName: 'RuntimeClass',
  serviceAccountName: 'ServiceAccount',
  serviceAccount: 'ServiceAccount',
};

/** Whether other objects can depend on it. */
export function isPrerequisite(object: KubeObject): boolean {
  return isKind(object, ...KINDS);
}

function prerequisitesIn(objects: readonly KubeObject[]): readonly KubeObject[] {
  return KINDS.flatMap((kind) => objects.filter((one) => isKind(one, kind)));
}

/** @param flags of `kubectl apply` */
export async function applyPrerequisites(
  steps: Steps,
  objects: readonly KubeObject[],
  flags: readonly string[],
): Promise<void> {
  const ordered = prerequisitesIn(objects);
  if (ordered.length > 0) await steps.kubectl(['apply', ...flags, '--filename=-'], ordered);
  const definitions = ordered.filter((one) => isKind(one, DEFINITION));
  if (definitions.length === 0) return;
  const names = definitions.map(({ metadata }) => `customresourcedefinition/${metadata.name}`);
  await steps.kubectl(['wait', '--for=condition=Established', ...names]);
}

/** The prerequisites among the objects that the cluster does not have yet. */
export async function missingPrerequisites(
  steps: Steps,
  objects: readonly KubeObject[],
): Promise<readonly KubeObject[]> {
  const key = (one: KubeObject): string =>
    one.kind === 'ServiceAccount' ? titleOf(one) : `${one.kind} ${one.metadata.name}`;
  const wanted = prerequisitesIn(objects);
  const live = new Set((await steps.live(wanted)).map(key));
  return wanted.filter((one) => !live.has(key(one)));
}

/** Whether `prerequisite` is the object's namespace, or defines its kind. */
export function dependsOn(object: KubeObject, prerequisite: KubeObject): boolean {
  if (prerequisite.kind === 'Namespace') {
    return object.kind !== 'Namespace' && object.metadata.namespace === prerequisite.metadata.name;
  }
  const { group } = fieldsOf(prerequisite.spec);
  return prerequisite.kind === DEFINITION && object.apiVersion.split('/')[0] === group;
}

/** A pod without its references to missing prerequisites; any other object is unchanged. */
export function withoutReferences(object: KubeObject, missing: readonly KubeObject[]): object {
  if (!isKind(object, 'Pod')) return object;
  const entries = Object.entries(fieldsOf(object.spec)).filter(
    ([key, name]) =>
      !missing.some(({ kind, metadata }) => kind === REFERENCES[key] && metadata.name === name),
  );
  return { ...object, spec: Object.fromEntries(entries) };
}
