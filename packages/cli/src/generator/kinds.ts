/** Finds a misspelled `kind` or `apiVersion`, with which Witan could overlook an object. */
import { fieldsOf } from '@witan/core';
import { KubernetesError, objectsOf, type Report, type Source } from '@witan/kubernetes';
import type { SelectionOptions } from '../kubernetes/selection.ts';
import { nearestNames } from '../unknown-name.ts';

type KubernetesObject = ReturnType<typeof objectsOf>[number];

/** The kinds of the built-in groups that applications use, by current `apiVersion`. */
const KINDS: Readonly<Record<string, readonly string[]>> = {
  v1: [
    'Binding',
    'ConfigMap',
    'Endpoints',
    'Event',
    'LimitRange',
    'List',
    'Namespace',
    'Node',
    'PersistentVolume',
    'PersistentVolumeClaim',
    'Pod',
    'PodTemplate',
    'ReplicationController',
    'ResourceQuota',
    'Secret',
    'Service',
    'ServiceAccount',
  ],
  'apps/v1': ['ControllerRevision', 'DaemonSet', 'Deployment', 'ReplicaSet', 'StatefulSet'],
  'autoscaling/v2': ['HorizontalPodAutoscaler'],
  'batch/v1': ['CronJob', 'Job'],
  'networking.k8s.io/v1': ['IPAddress', 'Ingress', 'IngressClass', 'NetworkPolicy', 'ServiceCIDR'],
  'policy/v1': ['Eviction', 'PodDisruptionBudget'],
  'rbac.authorization.k8s.io/v1': ['ClusterRole', 'ClusterRoleBinding', 'Role', 'RoleBinding'],
};
const VERSION_OF: ReadonlyMap<string, string> = new Map(
  Object.entries(KINDS).flatMap(([version, kinds]) =>
    kinds.map((kind) => [kind, version] as const),
  ),
);

/** A field that Kubernetes would not recognize. */
interface Mistake {
  readonly field: 'kind' | 'apiVersion';
  readonly meant: string | undefined;
  /** Whether Witan does not recognize the object either. */
  readonly isOverlooked: boolean;
}

/** @returns warnings. A mistake that would cost an object its protection is a problem instead. */
export function checkKinds(
  sources: readonly Source[],
  options: SelectionOptions,
  report: Report,
): readonly string[] {
  return objectsOf(sources, () => undefined).flatMap((object) => {
    const mistake = mistakeIn(object);
    if (mistake === undefined) return [];
    const { field, meant, isOverlooked } = mistake;
    const [path, found] = [`${object.top.path} ${field}`, object[field].slice(0, 80)];
    if (!isOverlooked || !needsProtection(object, meant, options)) {
      const hint = meant === undefined ? '' : `; did you mean ${meant}?`;
      return `${path} ${found} is unknown to Kubernetes${hint}`;
    }
    const expected = `${meant ?? 'a built-in kind'}; otherwise Witan cannot protect this object`;
    report(new KubernetesError('KUBERNETES_FIELD_INVALID', { path, expected, found }));
    return [];
  });
}

function mistakeIn({ apiVersion, kind, top }: KubernetesObject): Mistake | undefined {
  if (kind === '') return undefined;
  const version = VERSION_OF.get(kind);
  const isCustom = /^[^./]*\.[^/]*\//.test(apiVersion) && !Object.hasOwn(KINDS, apiVersion);
  // A custom resource may be called Secret, but keeps its settings in `spec`.
  if (isCustom && (kind !== 'Secret' || 'spec' in top.value)) return undefined;
  if (version === undefined) {
    const [meant] = nearestNames(kind, [...VERSION_OF.keys()]);
    return { field: 'kind', meant, isOverlooked: true };
  }
  const isServed = ['', version, version.replace('v2', 'v1')].includes(apiVersion);
  return isServed ? undefined : { field: 'apiVersion', meant: version, isOverlooked: isCustom };
}

function needsProtection(
  { top: { value } }: KubernetesObject,
  meant: string | undefined,
  { holdSecrets = false, secretRules = [], all = false, selector, rules = [] }: SelectionOptions,
): boolean {
  if ('stringData' in value || ('data' in value && meant !== 'ConfigMap')) {
    const isMarked = 'witan.dev/held' in fieldsOf(fieldsOf(value['metadata'])['annotations']);
    return holdSecrets || secretRules.length > 0 || isMarked;
  }
  const spec = JSON.stringify(value['spec'] ?? {});
  const selects = all || selector !== undefined || rules.some((one) => one.confidential);
  return spec.includes('"containers":') && (selects || spec.includes('"runtimeClassName":"kata-'));
}
