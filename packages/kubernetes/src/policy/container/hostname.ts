/**
 * The pod's hostname and the environment variables that repeat it. The host chooses which replica a
 * pod is, but all containers must be told the same: volumes and identities depend on the ordinal.
 */
import {
  asFields,
  invalid,
  optionalList,
  requiredField,
  type Fields,
  type Located,
} from '../../fields.ts';
import { mapIn, textIn } from '../../objects/pods.ts';
import type { HostnamePart } from '../document.ts';
import { JOB_INDEX } from './environment.ts';
import type { PolicySource } from '../subject.ts';

const ANY_HOSTNAME = '^[a-z0-9]([a-z0-9.-]{0,251}[a-z0-9])?$';

/** Kinds whose pods have their name as hostname, unless the template sets one. */
const NAMED_KINDS: ReadonlySet<string> = new Set([
  'DaemonSet',
  'Deployment',
  'ReplicaSet',
  'ReplicationController',
]);

const OF_STATEFUL_SET: ReadonlyMap<string, HostnamePart> = new Map([
  ['metadata.name', 'name'],
  ["metadata.labels['statefulset.kubernetes.io/pod-name']", 'name'],
  ["metadata.labels['apps.kubernetes.io/pod-index']", 'index'],
]);

const OF_JOB: ReadonlyMap<string, HostnamePart> = new Map([
  ["metadata.labels['batch.kubernetes.io/job-completion-index']", 'index'],
  ["metadata.annotations['batch.kubernetes.io/job-completion-index']", 'index'],
]);

/** Pattern of the hostnames that the pod may have. `setHostnameAsFQDN` appends a domain. */
export function hostnamePattern({ kind, name, isNameGenerated, spec }: PolicySource): string {
  if (kind !== 'StatefulSet' || isNameGenerated || textIn(spec, 'hostnameOverride'))
    return ANY_HOSTNAME;
  return `^${name.replaceAll('.', '\\.')}-(0|[1-9][0-9]{0,9})(\\.[a-z0-9.-]{1,190})?$`;
}

/**
 * For pods whose volumes or certificate depend on the ordinal in their hostname.
 *
 * @throws KubernetesError KUBERNETES_FIELD_INVALID
 */
export function requireOrdinalInHostname(spec: Located<Fields>): void {
  if (!textIn(spec, 'hostnameOverride')) return;
  throw invalid(
    requiredField(spec, 'hostnameOverride'),
    "no hostnameOverride: the mesh and encrypted volumes read the pod's ordinal from its hostname",
  );
}

/** The container's environment variables whose value follows from the hostname. */
export function hostnameVariables(
  container: Located<Fields>,
  source: PolicySource,
): Readonly<Record<string, HostnamePart>> {
  const parts = partsByField(source);
  const variables = new Map<string, HostnamePart>();
  if (parts === OF_JOB) variables.set(JOB_INDEX, 'index');
  for (const entry of optionalList(container, 'env').map(asFields)) {
    const name = textIn(entry, 'name') ?? '';
    const path = textIn(mapIn(mapIn(entry, 'valueFrom'), 'fieldRef'), 'fieldPath');
    const part = parts.get(path ?? '');
    if (part === undefined) variables.delete(name);
    else variables.set(name, part);
  }
  return Object.fromEntries(variables);
}

function partsByField({ kind, spec }: PolicySource): ReadonlyMap<string, HostnamePart> {
  if (textIn(spec, 'hostnameOverride')) return new Map();
  if (kind === 'StatefulSet') return OF_STATEFUL_SET;
  if (kind === 'Job' || kind === 'CronJob') return OF_JOB;
  const isNamed = NAMED_KINDS.has(kind) && !textIn(spec, 'hostname');
  return new Map(isNamed ? [['metadata.name', 'name']] : []);
}
