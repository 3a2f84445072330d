/**
 * Pods as controllers would create them. The API server accepts a controller whose pods it will
 * reject or change, so only a dry run of a pod shows that.
 */
import { isDeepStrictEqual } from 'node:util';
import { fieldsOf, isObject } from '@witan/core';
import { asMillis } from '@witan/kubernetes';
import { INITDATA_ANNOTATION } from '@witan/manifest';
import { podOf, titleOf, type KubeObject, type PodLike } from '../kubernetes/objects.ts';

type Fields = Readonly<Record<string, unknown>>;

/** The fields of a container that a guest policy fixes, and that have no defaults. */
const FIXED = ['image', 'command', 'args', 'workingDir', 'envFrom', 'securityContext'];
/** Kubernetes mounts it into every container, and guest policies allow for that. */
const TOKEN_PATH = '/var/run/secrets/kubernetes.io/serviceaccount';
const CHANGES_MAX = 6;

/** @returns the sample, if the object has one */
export function samplePod(object: KubeObject): readonly KubeObject[] {
  const template = podOf(object);
  if (template === undefined || object.spec?.replicas === 0) return [];
  if (template === object && !isConfidential(object)) return [];
  const claims = listIn(object.spec?.volumeClaimTemplates).map((claim) => {
    const { name } = fieldsOf(claim['metadata']);
    return { name, persistentVolumeClaim: { claimName: name } };
  });
  const name = `${object.metadata.name}-${object.kind.toLowerCase()}-dry-run`;
  const metadata = { ...template?.metadata, name, namespace: object.metadata.namespace };
  const spec: object = {
    ...template?.spec,
    volumes: [...listIn(template?.spec?.volumes), ...claims],
  };
  return [{ apiVersion: 'v1', kind: 'Pod', metadata, spec }];
}

/**
 * A warning for each confidential pod that admission changes. Whether it can still start depends on
 * the hardware and on its guest policy.
 *
 * @param output of `kubectl create --output=json` for the samples of the objects
 */
export function admissionWarnings(
  objects: readonly KubeObject[],
  output: string,
): readonly string[] {
  const admitted = new Map(podsIn(output).map((pod) => [titleOf(pod), pod]));
  return objects.flatMap((object) => {
    const [sent] = samplePod(object);
    const answer = sent && admitted.get(titleOf(sent));
    if (sent === undefined || answer === undefined || !isConfidential(sent)) return [];
    const changes = changesBetween(sent, answer);
    if (changes.length === 0) return [];
    const more = changes.length > CHANGES_MAX ? ` and ${changes.length - CHANGES_MAX} more` : '';
    return (
      `Warning: a LimitRange or an admission webhook changes the pods of ${titleOf(object)}: ` +
      `${changes.slice(0, CHANGES_MAX).join(', ')}${more}. On confidential hardware they may not ` +
      'start, because limits size the measured VM, and the guest policy fixes the containers. ' +
      'Write the changes into the pod, or exempt it.'
    );
  });
}

function isConfidential({ metadata }: PodLike): boolean {
  return metadata?.annotations?.[INITDATA_ANNOTATION] !== undefined;
}

/** kubectl prints one indented document after another, and may have been stopped halfway. */
function podsIn(output: string): readonly KubeObject[] {
  return output.split(/^(?=\{)/m).flatMap((text) => {
    try {
      const pod = JSON.parse(text) as KubeObject;
      return isObject(pod.metadata) ? [pod] : [];
    } catch {
      return [];
    }
  });
}

function changesBetween(sent: KubeObject, answer: KubeObject): readonly string[] {
  const [before, after] = [containersOf(sent), containersOf(answer)];
  const ofContainers = [...new Set([...before.keys(), ...after.keys()])].flatMap((name) => {
    const [old, now] = [before.get(name), after.get(name)];
    if (old === undefined || now === undefined) return `container ${name}`;
    const [left, right] = [limitsOf(old), limitsOf(now)];
    // The webhook of peer pods removes all limits, which do not size their VMs.
    const limits = differences(left, right).filter((key) => key in right);
    const changed = [...limits, ...differences(containerFields(old), containerFields(now))];
    return changed.map((what) => `${what} of ${name}`);
  });
  return [...differences(podFields(sent), podFields(answer)), ...ofContainers];
}

function differences(left: Fields, right: Fields): readonly string[] {
  return Object.keys({ ...left, ...right }).filter(
    (key) => !isDeepStrictEqual(withoutEmpty(left[key]), withoutEmpty(right[key])),
  );
}

function containersOf({ spec }: KubeObject): ReadonlyMap<string, Fields> {
  const { initContainers, containers } = fieldsOf(spec);
  const all = [...listIn(initContainers), ...listIn(containers)];
  return new Map(all.map((one) => [String(one['name']), one]));
}

function podFields({ metadata, spec }: KubeObject): Fields {
  const { securityContext } = fieldsOf(spec);
  return { securityContext, initdata: metadata.annotations?.[INITDATA_ANNOTATION] };
}

function containerFields(container: Fields): Fields {
  const mounts = listIn(container['volumeMounts']).filter((one) => one['mountPath'] !== TOKEN_PATH);
  return Object.fromEntries<unknown>([
    ...FIXED.map((key) => [key, container[key]] as const),
    ...listIn(container['env']).map(
      ({ name, value }) => [`variable ${String(name)}`, { name, value }] as const,
    ),
    ...mounts.map(({ name, mountPath }) => [`mount ${String(mountPath)}`, name] as const),
  ]);
}

/** As numbers, because the API server rewrites 0.5 as 500m, and null as 0. */
function limitsOf({ resources }: Fields): Fields {
  const limits = fieldsOf(fieldsOf(resources)['limits']);
  const keys = ['cpu', 'memory'].filter((key) => key in limits);
  return Object.fromEntries(
    keys.map((key) => [`limits.${key}`, asMillis({ value: limits[key] ?? 0, path: key })]),
  );
}

/** The API server adds and removes empty fields. */
function withoutEmpty(value: unknown): unknown {
  if (value === null || value === '') return undefined;
  if (typeof value !== 'object') return value;
  const entries = Object.entries(value)
    .map(([key, inner]) => [key, withoutEmpty(inner)] as const)
    .filter(([, inner]) => inner !== undefined);
  return entries.length === 0 ? undefined : Object.fromEntries(entries);
}

/** The files have not been validated yet, so a field may have any type. */
function listIn(value: unknown): readonly Fields[] {
  return Array.isArray(value) ? value.filter(isObject) : [];
}
