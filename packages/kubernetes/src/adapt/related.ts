/** Warnings about other objects that would keep a confidential pod from working. */
import {
  asFields,
  field,
  optionalList,
  containersOf,
  type Fields,
  type Located,
} from '../fields.ts';
import type { KubernetesObject } from '../objects/objects.ts';
import { isBuiltIn, mapIn, textIn, type ConfidentialPod } from '../objects/pods.ts';
import { attempt } from '../report.ts';
import type { Warning } from './warnings.ts';

/** The built-in objects of a kind in a namespace, or only those with a name. */
export type Related = (
  kind: string,
  namespace: string,
  name?: unknown,
) => readonly Located<Fields>[];

/** Indexes a deployment's objects. A Namespace is in the empty namespace. */
export function relatedIn(objects: readonly KubernetesObject[], defaultNamespace: string): Related {
  const index = new Map<string, Located<Fields>[]>();
  const keyOf: (...parts: Parameters<Related>) => string = (...parts) => JSON.stringify(parts);
  for (const { kind, top } of objects.filter(({ apiVersion }) => isBuiltIn(apiVersion))) {
    const metadata =
      attempt(
        () => undefined,
        () => mapIn(top, 'metadata').value,
      ) ?? {};
    const { name, namespace = defaultNamespace } = metadata;
    const place = kind === 'Namespace' ? '' : String(namespace);
    for (const key of [keyOf(kind, place, undefined), keyOf(kind, place, String(name))]) {
      if (!index.has(key)) index.set(key, []);
      index.get(key)?.push(top);
    }
  }
  return (kind, namespace, name) => index.get(keyOf(kind, namespace, name)) ?? [];
}

/** Kata sizes the VM from the pod's limits, and on SEV-SNP its vCPUs are measured. */
export function defaultLimits(pod: ConfidentialPod, related: Related): readonly Warning[] {
  const containers = containersOf(pod.spec);
  const isUnlimited = (name: string): boolean =>
    containers.some((one) => !field(mapIn(mapIn(one, 'resources'), 'limits'), name));
  return related('LimitRange', pod.namespace).flatMap((range) => {
    const items = optionalList(mapIn(range, 'spec'), 'limits').map(asFields);
    const defaults = items
      .filter((item) => textIn(item, 'type') === 'Container')
      // `max` is the default unless there is another.
      .flatMap((item) => ['default', 'max'].flatMap((key) => Object.keys(mapIn(item, key).value)));
    const added = ['cpu', 'memory'].filter((name) => defaults.includes(name) && isUnlimited(name));
    const text =
      `this LimitRange adds ${added.join(' and ')} limits to ${pod.object.kind} ${pod.name}, ` +
      'which changes its VM and can fail its attestation; write the limits into the pod';
    return added.length === 0 ? [] : [{ path: range.path, text }];
  });
}
