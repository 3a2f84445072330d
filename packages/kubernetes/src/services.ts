/** The DNS names under which a deployment's Services expose a pod. */
import { MESH_LIST_MAX, type Ordinals } from '@witan/manifest';
import { asFields, asText, requiredField, type Fields, type Located } from './fields.ts';
import { TWIN_LABEL } from './objects/names.ts';
import type { KubernetesObject } from './objects/objects.ts';
import { isBuiltIn, mapIn, textIn, type ConfidentialPod } from './objects/pods.ts';
import { numberIn } from './policy/container/security.ts';

/** Maximum number of names per workload, as in the manifest. */
export const NAMES_MAX = 64;

/** The cluster DNS names of a pod; with `hasOrdinals`, without those of single pods. */
export type NamesOf = (pod: ConfidentialPod, hasOrdinals?: boolean) => readonly string[];

/**
 * The cluster DNS names of every Service that selects a pod, from the short to the full one, in the
 * order of the documents; for a StatefulSet also those of its single pods. Assumes the cluster
 * domain `cluster.local`.
 */
export function serviceNames(
  objects: readonly KubernetesObject[],
  defaultNamespace: string,
): NamesOf {
  const services = objects
    .filter(({ kind, apiVersion }) => kind === 'Service' && isBuiltIn(apiVersion))
    .filter(({ top }) => !(TWIN_LABEL in mapIn(mapIn(top, 'metadata'), 'labels').value))
    .map(({ top }, order) => readService(top, defaultNamespace, order));
  // A Service that selects a pod is found by its first label, so that many pods and Services are
  // not compared with each other.
  const byLabel = Map.groupBy(services, ({ namespace, selector }) => {
    const [label] = Object.entries(selector);
    return label === undefined ? '' : labelKey(namespace, label);
  });
  const selecting = (labels: Fields, namespace: string): readonly Service[] =>
    Object.entries(labels)
      .flatMap((label) => byLabel.get(labelKey(namespace, label)) ?? [])
      .filter(({ selector }) => selects(selector, labels));
  return (pod, hasOrdinals = false) => {
    const ofMembers = (hasOrdinals ? [] : membersOf(pod)).map((member) => ({
      ...pod.labels,
      'statefulset.kubernetes.io/pod-name': `${pod.name}-${member}`,
      'apps.kubernetes.io/pod-index': String(member),
    }));
    const shared = selecting(pod.labels, pod.namespace);
    const single = ofMembers.flatMap((labels) => selecting(labels, pod.namespace));
    const namesOf = (some: readonly Service[]): readonly string[] =>
      some
        .toSorted((left, right) => left.order - right.order)
        .flatMap(({ name }) => scoped(name, pod.namespace));
    const names = [...namesOf(shared), ...(hasOrdinals ? [] : namesOfMembers(pod))];
    return [...new Set([...names, ...namesOf(single), ...ownNames(pod, names)])];
  };
}

interface Service {
  readonly name: string;
  readonly namespace: string;
  readonly selector: Fields;
  readonly order: number;
}

function readService(service: Located<Fields>, defaultNamespace: string, order: number): Service {
  const metadata = asFields(requiredField(service, 'metadata'));
  return {
    name: asText(requiredField(metadata, 'name')),
    namespace: textIn(metadata, 'namespace') ?? defaultNamespace,
    selector: mapIn(mapIn(service, 'spec'), 'selector').value,
    order,
  };
}

function labelKey(namespace: string, label: readonly [string, unknown]): string {
  return JSON.stringify([namespace, ...label]);
}

/** Whether labels match a Service's selector. */
export function selects(selector: Fields, labels: Fields): boolean {
  return Object.entries(selector).every(([name, value]) => labels[name] === value);
}

/** The ordinals of a StatefulSet's pods; none for other kinds. */
function membersOf({ object }: ConfidentialPod): readonly number[] {
  if (object.kind !== 'StatefulSet' || !isBuiltIn(object.apiVersion)) return [];
  const spec = mapIn(object.top, 'spec');
  const { replicas = 1 } = spec.value;
  const start = mapIn(spec, 'ordinals').value['start'] ?? 0;
  if (typeof replicas !== 'number' || typeof start !== 'number') return [];
  return Array.from({ length: Math.min(replicas, NAMES_MAX) }, (_, index) => start + index);
}

/** `orders-0.orders` and so on, which a StatefulSet's governing Service gives to each pod. */
function namesOfMembers(pod: ConfidentialPod): readonly string[] {
  return membersOf(pod).flatMap((member) => {
    const service = textIn(mapIn(pod.object.top, 'spec'), 'serviceName');
    return service ? scoped(`${pod.name}-${member}.${service}`, pod.namespace) : [];
  });
}

/** The record of a pod with `hostname` and `subdomain`, if a Service of that name selects it. */
function ownNames(
  { spec, object, namespace }: ConfidentialPod,
  names: readonly string[],
): readonly string[] {
  const [hostname, subdomain = ''] = [textIn(spec, 'hostname'), textIn(spec, 'subdomain')];
  // The StatefulSet controller replaces both fields.
  const hasRecord = hostname && object.kind !== 'StatefulSet' && names.includes(subdomain);
  return hasRecord ? scoped(`${hostname}.${subdomain}`, namespace) : [];
}

/** A pod template with its object. */
export interface Templated {
  readonly object: Pick<KubernetesObject, 'top'>;
  readonly template: Located<Fields>;
}

/**
 * Whether the pods have attested ordinals in the mesh: those of a StatefulSet, and those of an
 * Indexed Job that have DNS names which are known in advance.
 */
export function hasMembers({ object: { top }, template }: Templated): boolean {
  if (!isBuiltIn(textIn(top, 'apiVersion') ?? '')) return false;
  if (textIn(top, 'kind') !== 'Job') return textIn(top, 'kind') === 'StatefulSet';
  const spec = mapIn(top, 'spec');
  const annotations = mapIn(mapIn(template, 'metadata'), 'annotations');
  return (
    textIn(spec, 'completionMode') === 'Indexed' &&
    (numberIn(spec, 'completions') ?? 1) <= MESH_LIST_MAX &&
    Boolean(textIn(mapIn(top, 'metadata'), 'name')) &&
    Boolean(textIn(mapIn(template, 'spec'), 'subdomain')) &&
    // All pods of a Job share the volumes of ordinal 0.
    !textIn(annotations, 'witan.dev/encrypted-volumes')
  );
}

/** The Service below which the pods have their own DNS names. */
export function subdomainOf({ object: { top }, template }: Templated): string | undefined {
  const isStatefulSet = textIn(top, 'kind') === 'StatefulSet';
  const governing = isStatefulSet ? textIn(mapIn(top, 'spec'), 'serviceName') : undefined;
  return governing || textIn(mapIn(template, 'spec'), 'subdomain') || undefined;
}

/**
 * The manifest's `ordinals` for a StatefulSet or Indexed Job: each pod gets only its own DNS names.
 *
 * @throws KubernetesError KUBERNETES_FIELD_INVALID
 */
export function ordinalsOf(pod: ConfidentialPod): Ordinals {
  const { object, name, namespace } = pod;
  const spec = mapIn(object.top, 'spec');
  const service = subdomainOf(pod);
  return {
    start: numberIn(mapIn(spec, 'ordinals'), 'start') ?? 0,
    count: Math.max(numberIn(spec, object.kind === 'Job' ? 'completions' : 'replicas') ?? 1, 1),
    dnsNames: service ? scoped(`${name}-{ordinal}.${service}`, namespace) : [],
  };
}

/** The names of a Service or pod in a namespace, from the short to the full one. */
export function scoped(name: string, namespace: string): readonly string[] {
  const full = `${name}.${namespace}`;
  return [name, full, `${full}.svc`, `${full}.svc.cluster.local`];
}
