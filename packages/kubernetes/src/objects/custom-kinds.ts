/**
 * Finds pods in custom resources (Argo's Rollout, Knative's Service, JobSet, …). A plain pod
 * template is treated like any other pod. A resource that requests a confidential runtime class in
 * another form is rejected, because the pods that its controller creates are unknown.
 */
import { isObject } from '@witan/core';
import { KubernetesError, clip } from '../errors.ts';
import { keyPath, type Fields, type Located } from '../fields.ts';
import type { KubernetesObject } from './objects.ts';
import type { FoundTemplate } from './pods.ts';
import type { YamlPath } from '../yaml/edit.ts';

/** Prefix of runtime classes that start a confidential VM (`kata-qemu-snp`, …). */
export const RUNTIME_CLASS_PREFIX: string = 'kata-';

/** The field name varies by kind: `runtimeClass`, `podRuntimeClassName`, … */
const RUNTIME_CLASS_KEY = /runtimeClass/i;
/** The same field inside embedded YAML or JSON, such as a patch or chart values. */
const CLASS_IN_TEXT = /runtimeClass\w*["']?\s*[:=]\s*["']?(kata-[\w.-]+)/i;
/** kubectl's copy of the last applied object; no pods are created from it. */
const LAST_APPLIED = 'kubectl.kubernetes.io/last-applied-configuration';
const TEMPLATE_FIELDS: ReadonlySet<string> = new Set(['metadata', 'spec']);

/** Fields of a pod specification, from the OpenAPI document of Kubernetes. */
const SPEC_FIELDS: ReadonlySet<string> = new Set([
  'activeDeadlineSeconds',
  'affinity',
  'automountServiceAccountToken',
  'containers',
  'dnsConfig',
  'dnsPolicy',
  'enableServiceLinks',
  'ephemeralContainers',
  'hostAliases',
  'hostIPC',
  'hostNetwork',
  'hostPID',
  'hostUsers',
  'hostname',
  'hostnameOverride',
  'imagePullSecrets',
  'initContainers',
  'nodeName',
  'nodeSelector',
  'os',
  'overhead',
  'preemptionPolicy',
  'priority',
  'priorityClassName',
  'readinessGates',
  'resourceClaims',
  'resources',
  'restartPolicy',
  'runtimeClassName',
  'schedulerName',
  'schedulingGates',
  'schedulingGroup',
  'securityContext',
  'serviceAccount',
  'serviceAccountName',
  'setHostnameAsFQDN',
  'shareProcessNamespace',
  'subdomain',
  'terminationGracePeriodSeconds',
  'tolerations',
  'topologySpreadConstraints',
  'volumes',
]);

/**
 * Every pod template of an object, those without a runtime class included.
 *
 * @throws KubernetesError KUBERNETES_KIND_UNSUPPORTED
 */
export function findTemplates(object: KubernetesObject): readonly FoundTemplate[] {
  const found: FoundTemplate[] = [];
  const search = (value: unknown, path: YamlPath, place: string): void => {
    if (Array.isArray(value)) {
      for (const [index, item] of value.entries()) {
        search(item, [...path, index], `${place}[${index}]`);
      }
    }
    if (!isObject(value)) return;
    const { spec } = value;
    if (hasContainers(spec) && isPlain(value, spec)) {
      found.push({ path, template: { value, path: place } });
      return;
    }
    refuseConfidential({ value, path: place });
    // A pod on an ordinary runtime class, in whatever form.
    if (hasContainers(value)) {
      found.push({ path, template: { value: { spec: value }, path: place }, isBareSpec: true });
    }
    for (const key of Object.keys(value)) search(value[key], [...path, key], keyPath(place, key));
  };
  search(object.top.value, [], object.top.path);
  return found;
}

function refuseConfidential({ value, path }: Located<Fields>): void {
  for (const [key, text] of Object.entries(value)) {
    if (typeof text !== 'string' || key === LAST_APPLIED) continue;
    const isClass = RUNTIME_CLASS_KEY.test(key) && text.startsWith(RUNTIME_CLASS_PREFIX);
    const runtimeClass = isClass ? text : CLASS_IN_TEXT.exec(text)?.[1];
    if (runtimeClass === undefined) continue;
    throw new KubernetesError('KUBERNETES_KIND_UNSUPPORTED', {
      path: keyPath(path, key),
      expected: 'a pod template: metadata and spec with nothing but fields of a pod',
      found: `${clip(runtimeClass)} in another form`,
    });
  }
}

function hasContainers(value: unknown): value is Fields {
  if (!isObject(value)) return false;
  const { containers } = value;
  return (
    Array.isArray(containers) &&
    containers.length > 0 &&
    containers.every((container) => isObject(container) && typeof container['image'] === 'string')
  );
}

function isPlain(value: Fields, spec: Fields): boolean {
  return (
    Object.keys(value).every((key) => TEMPLATE_FIELDS.has(key)) &&
    Object.keys(spec).every((key) => SPEC_FIELDS.has(key))
  );
}
