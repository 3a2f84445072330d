/** The view of a deployment that the checks in this folder share. */
import { optionalList, type Fields, type Located } from '../fields.ts';
import { readMeshAnnotations, type MeshAnnotations } from '../mesh/annotations.ts';
import { fromEach, mapsAt, named, type NamedObject } from '../objects/named.ts';
import type { KubernetesObject } from '../objects/objects.ts';
import { mapIn, textIn, type ConfidentialPod } from '../objects/pods.ts';
import type { DeployedWorkload } from '../transform.ts';

/** A confidential pod that `generate` has accepted. */
export interface CheckedPod {
  readonly pod: ConfidentialPod;
  readonly workload: DeployedWorkload;
  /** Undefined outside the service mesh. */
  readonly mesh: MeshAnnotations | undefined;
  /** Kind and name, for messages. */
  readonly title: string;
}

/** The input of a check. */
export interface CheckedDeployment {
  readonly objects: readonly NamedObject[];
  readonly pods: readonly CheckedPod[];
  /** The objects of a type in a namespace, or in all namespaces. */
  readonly find: (type: string, namespace?: string) => readonly NamedObject[];
}

/** Indexes the objects, and pairs each pod with its workload. */
export function checkedDeployment(
  given: readonly KubernetesObject[],
  defaultNamespace: string,
  confidential: readonly ConfidentialPod[],
  workloads: readonly DeployedWorkload[],
): CheckedDeployment {
  const objects = fromEach(given, (object) => [named(object, defaultNamespace)]);
  const byPath = new Map(workloads.map((one) => [one.path, one]));
  const pods = fromEach(confidential, (pod) => {
    const workload = byPath.get(pod.spec.path);
    if (workload === undefined) return [];
    const mesh = readMeshAnnotations(pod, workload.isMeshed);
    return [{ pod, workload, mesh, title: `${pod.object.kind} ${pod.name}` }];
  });
  const byType = Map.groupBy(objects, ({ type }) => type);
  const find: CheckedDeployment['find'] = (type, namespace) =>
    (byType.get(type) ?? []).filter((one) => (namespace ?? one.namespace) === one.namespace);
  return { objects, pods, find };
}

/** Whether labels match a label selector with `matchLabels` and `matchExpressions`. */
export function isSelected(selector: Located<Fields>, labels: Fields): boolean {
  const wanted = Object.entries(mapIn(selector, 'matchLabels').value);
  const isMet = (expression: Located<Fields>): boolean => {
    const label = labels[textIn(expression, 'key') ?? ''];
    const operator = textIn(expression, 'operator');
    if (operator?.endsWith('In') !== true) return (label !== undefined) === (operator === 'Exists');
    const isListed = optionalList(expression, 'values').some(({ value }) => value === label);
    return isListed === (operator === 'In');
  };
  return (
    wanted.every(([key, value]) => labels[key] === value) &&
    mapsAt(selector, 'matchExpressions[]').every(isMet)
  );
}
