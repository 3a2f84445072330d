/** Finds pods in the mesh that have Kubernetes API permissions but may not reach the API server. */
import type { MeshEndpoint } from '@witan/manifest';
import type { Warning } from '../report.ts';
import { optionalList } from '../fields.ts';
import { MESH_ANNOTATIONS } from '../mesh/annotations.ts';
import { mapIn, textIn } from '../objects/pods.ts';
import { fromEach, mapsAt, type NamedObject } from '../objects/named.ts';
import type { CheckedDeployment, CheckedPod } from './deployment.ts';

const API_SERVER = 'kubernetes.default.svc:443';
const API_SERVER_ENTRY = /^kubernetes\.default(?:\.svc(?:\..+)?)?:443$/;

/** One warning for each such pod, at the binding that grants the permissions. */
export function blockedApiClients(deployment: CheckedDeployment): readonly Warning[] {
  const all = [...deployment.find('RoleBinding'), ...deployment.find('ClusterRoleBinding')];
  const bindings = fromEach(all, (one) => (grantsRequests(deployment, one) ? [one] : []));
  return fromEach(deployment.pods, (client) => {
    const egress = client.mesh?.egress;
    const isListed = ({ name, port }: MeshEndpoint): boolean =>
      API_SERVER_ENTRY.test(
        `${name.includes('.') ? name : `${name}.${client.pod.namespace}`}:${port}`,
      );
    if (egress === undefined || egress.some(({ value }) => isListed(value))) return [];
    const [binding] = fromEach(bindings, (one) => (isSubject(client, one) ? [one] : []));
    if (binding === undefined || !hasToken(deployment, client)) return [];
    const text =
      `${binding.title} gives ${client.title} access to the Kubernetes API, which the mesh ` +
      `blocks; add "${MESH_ANNOTATIONS.egress}: ${API_SERVER}" to it. The host controls ` +
      'every answer of the API server, so a program that is configured from there obeys the host';
    return [{ path: binding.top.path, text }];
  });
}

function accountOf({ pod: { spec } }: CheckedPod): string {
  return textIn(spec, 'serviceAccountName') || textIn(spec, 'serviceAccount') || 'default';
}

/** Admission checks the verb `use`, as for OpenShift's security context constraints. */
function grantsRequests({ find }: CheckedDeployment, binding: NamedObject): boolean {
  const { kind, name } = mapIn(binding.top, 'roleRef').value;
  const roles = kind === 'Role' ? find('Role', binding.namespace) : find('ClusterRole');
  const role = roles.find((one) => one.name === name);
  if (role === undefined) return !String(name).startsWith('system:openshift:scc:');
  const verbs = mapsAt(role.top, 'rules[]').flatMap((rule) => optionalList(rule, 'verbs'));
  return 'aggregationRule' in role.top.value || verbs.some(({ value }) => value !== 'use');
}

function isSubject(client: CheckedPod, binding: NamedObject): boolean {
  const [account, own] = [accountOf(client), client.pod.namespace];
  return mapsAt(binding.top, 'subjects[]').some(({ value: { kind, name, namespace } }) => {
    if (kind === 'Group') return name === `system:serviceaccounts:${own}`;
    if (kind === 'User') return name === `system:serviceaccount:${own}:${account}`;
    return name === account && (namespace || binding.namespace) === own;
  });
}

function hasToken({ find }: CheckedDeployment, client: CheckedPod): boolean {
  const { spec, namespace } = client.pod;
  const account = find('ServiceAccount', namespace).find(({ name }) => name === accountOf(client));
  const key = 'automountServiceAccountToken';
  const projected = mapsAt(spec, 'volumes[].projected.sources[].serviceAccountToken');
  const isMounted = (spec.value[key] ?? account?.top.value[key]) !== false;
  return isMounted || projected.some(({ value }) => !value['audience']);
}
