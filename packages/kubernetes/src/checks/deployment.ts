/** The view of a deployment that the checks in this folder share. */
import { asFields, optionalList, type Fields, type Located } from '../fields.ts';
import { readMeshAnnotations, type MeshAnnotations } from '../mesh/annotations.ts';
import { objectsOf, type KubernetesObject } from '../objects/objects.ts';
import { isBuiltIn, mapIn, textIn, type ConfidentialPod } from '../objects/pods.ts';
import { attempt } from '../report.ts';
import type { DeployedWorkload } from '../transform.ts';
import { withoutEmptyFields } from '../yaml/empty-fields.ts';
import type { Source } from '../yaml/source.ts';

/** An object with its metadata. */
export interface NamedObject extends KubernetesObject {
  /** The kind of a built-in object, or `Kind.group` of a custom resource. */
  readonly type: string;
  readonly name: string;
  readonly namespace: string;
  readonly labels: Fields;
  readonly annotations: Located<Fields>;
  /** Kind and name, for messages. */
  readonly title: string;
}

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

/** Like `flatMap`, but skips malformed items. Kubernetes or the transformation reports those. */
export function fromEach<Item, Result>(
  items: readonly Item[],
  read: (item: Item) => readonly Result[],
): readonly Result[] {
  const ignore = (): undefined => undefined;
  return items.flatMap((item) => attempt(ignore, () => read(item)) ?? []);
}

/** The maps at a dotted path. A segment that ends in `[]` is a list. */
export function mapsAt(root: Located<Fields>, path: string): readonly Located<Fields>[] {
  const step = (parent: Located<Fields>, key: string): readonly Located<Fields>[] => {
    if (key.endsWith('[]')) return optionalList(parent, key.slice(0, -2)).map(asFields);
    return (parent.value[key] ?? undefined) === undefined ? [] : [mapIn(parent, key)];
  };
  return path.split('.').reduce((maps, key) => maps.flatMap((one) => step(one, key)), [root]);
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

/** The well-formed objects of a deployment. */
export function namedObjects(
  sources: readonly Source[],
  namespace: string,
): readonly NamedObject[] {
  const objects = objectsOf(withoutEmptyFields(sources), () => undefined);
  return fromEach(objects, (object) => [named(object, namespace)]);
}

function named(object: KubernetesObject, defaultNamespace: string): NamedObject {
  const { kind, apiVersion, top } = object;
  const metadata = mapIn(top, 'metadata');
  const name = textIn(metadata, 'name') ?? '';
  return {
    ...object,
    type: isBuiltIn(apiVersion) ? kind : `${kind}.${apiVersion.split('/')[0]}`,
    name,
    namespace: textIn(metadata, 'namespace') ?? defaultNamespace,
    labels: mapIn(metadata, 'labels').value,
    annotations: mapIn(metadata, 'annotations'),
    title: `${kind} ${name}`,
  };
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
