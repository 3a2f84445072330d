/** Warnings about other objects that would keep a confidential pod from working. */
import { asFields, field, keyPath, optionalList, type Fields, type Located } from '../fields.ts';
import { GRPC_PORT } from '../install/settings.ts';
import type { KubernetesObject } from '../objects.ts';
import { isBuiltIn, mapIn, textIn, type ConfidentialPod } from '../pods.ts';
import { numberIn } from '../policy/security.ts';
import { attempt } from '../report.ts';
import { selects } from '../services.ts';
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

/** The initializer has to resolve and reach the Coordinators. */
export function blockedEgress(pod: ConfidentialPod, related: Related): readonly Warning[] {
  const subject = `${pod.object.kind} ${pod.name}`;
  if (textIn(pod.spec, 'dnsPolicy') === 'Default') {
    const text =
      `${subject} uses the node's DNS, which cannot resolve the Coordinators' Service; remove ` +
      'dnsPolicy, or pass --coordinator-endpoint';
    return [{ path: keyPath(pod.spec.path, 'dnsPolicy'), text }];
  }
  const policies = related('NetworkPolicy', pod.namespace)
    .map((policy) => mapIn(policy, 'spec'))
    .filter((spec) => restrictsEgress(spec) && isSelected(mapIn(spec, 'podSelector'), pod.labels));
  const [first] = policies;
  const rules = policies.flatMap((spec) => optionalList(spec, 'egress')).map(asFields);
  if (first === undefined || rules.some(mayReachCoordinators)) return [];
  const text =
    `this NetworkPolicy keeps ${subject} from reaching the Coordinators, so it cannot start; ` +
    `allow egress to TCP port ${GRPC_PORT}`;
  return [{ path: first.path, text }];
}

function restrictsEgress(spec: Located<Fields>): boolean {
  const types = optionalList(spec, 'policyTypes').map(({ value }) => value);
  return types.length === 0 ? optionalList(spec, 'egress').length > 0 : types.includes('Egress');
}

function isSelected(selector: Located<Fields>, labels: Fields): boolean {
  const expressions = optionalList(selector, 'matchExpressions').map(asFields);
  return (
    selects(mapIn(selector, 'matchLabels').value, labels) &&
    expressions.every((one) => {
      const [label, operator] = [labels[textIn(one, 'key') ?? ''], textIn(one, 'operator')];
      if (operator?.endsWith('In') !== true)
        return (label !== undefined) === (operator === 'Exists');
      return (
        optionalList(one, 'values').some(({ value }) => value === label) === (operator === 'In')
      );
    })
  );
}

/** Only the ports are compared, because the Coordinators need not be in the files. */
function mayReachCoordinators(rule: Located<Fields>): boolean {
  const ports = optionalList(rule, 'ports').map((one) => asFields(one).value);
  return (
    ports.length === 0 ||
    ports.some(({ protocol = 'TCP', port = GRPC_PORT, endPort = port }) => {
      const isInRange = Number(port) <= GRPC_PORT && GRPC_PORT <= Number(endPort);
      return protocol === 'TCP' && (port === 'grpc' || isInRange);
    })
  );
}

/** Kata sizes the VM from the pod's limits, and on SEV-SNP its vCPUs are measured. */
export function defaultLimits(pod: ConfidentialPod, related: Related): readonly Warning[] {
  const containers = ['initContainers', 'containers'].flatMap((key) => optionalList(pod.spec, key));
  const isUnlimited = (name: string): boolean =>
    containers.some((one) => !field(mapIn(mapIn(asFields(one), 'resources'), 'limits'), name));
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

/** A StatefulSet's DNS names and ordinals follow `replicas`, which an autoscaler overrides. */
export function autoscaledMembers(pod: ConfidentialPod, related: Related): readonly Warning[] {
  if (pod.object.kind !== 'StatefulSet') return [];
  const replicas = numberIn(mapIn(pod.object.top, 'spec'), 'replicas') ?? 1;
  return related('HorizontalPodAutoscaler', pod.namespace).flatMap((scaler) => {
    const spec = mapIn(scaler, 'spec');
    const { kind, name } = mapIn(spec, 'scaleTargetRef').value;
    const most = numberIn(spec, 'maxReplicas') ?? 0;
    if (kind !== 'StatefulSet' || name !== pod.name || most <= replicas) return [];
    const text =
      `StatefulSet ${pod.name} can scale to ${most} pods, but per-pod DNS names, mesh identities ` +
      `and encrypted volumes cover only ${replicas}; set replicas to ${most} if it needs them`;
    return [{ path: keyPath(spec.path, 'maxReplicas'), text }];
  });
}
