/** Variables as kubelet and containerd make them. */
import type { HostContainer, HostedPod, HostVariable, ImageConfig } from './types.ts';

const SERVICES = {
  KUBERNETES_SERVICE_HOST: '10.0.0.1',
  KUBERNETES_SERVICE_PORT: '443',
  KUBERNETES_SERVICE_PORT_HTTPS: '443',
  KUBERNETES_PORT: 'tcp://10.0.0.1:443',
  KUBERNETES_PORT_443_TCP: 'tcp://10.0.0.1:443',
  KUBERNETES_PORT_443_TCP_PROTO: 'tcp',
  KUBERNETES_PORT_443_TCP_PORT: '443',
  KUBERNETES_PORT_443_TCP_ADDR: '10.0.0.1',
};
const PATH = 'PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin';

/** Variables of a container, and what replaces references to them. */
export function environmentOf(
  pod: HostedPod,
  container: HostContainer,
  image: ImageConfig,
): { readonly env: readonly string[]; readonly expand: (text: string) => string } {
  if (container.name === 'SANDBOX') return { env: [PATH], expand: (text) => text };
  const own: Record<string, string> = { ...SERVICES, ...pod.services };
  const expand = (text: string): string => expanded(text, own);
  for (const { prefix = '', configMapRef, secretRef } of container.envFrom ?? []) {
    const values =
      pod.configMaps?.[configMapRef?.name ?? ''] ?? pod.secrets?.[secretRef?.name ?? ''] ?? {};
    for (const [key, value] of Object.entries(values)) own[prefix + key] = value;
  }
  for (const variable of container.env ?? []) {
    const { name, value } = variable;
    own[name] = value === undefined ? valueFrom(pod, variable) : expand(value);
  }
  const terminal = container.tty === true ? ['TERM=xterm'] : [];
  const defaults = [PATH, ...terminal, `HOSTNAME=${hostnameOf(pod)}`];
  const ofPod = Object.entries(own).map(([name, value]) => `${name}=${value}`);
  return { env: withEntries(defaults, [...(image.Env ?? []), ...ofPod]), expand };
}

/** The kubelet cuts a pod's name to a DNS label. */
export function hostnameOf({ name }: HostedPod): string {
  return name.slice(0, 63).replace(/[.-]+$/, '');
}

/** Replaces `$(NAME)` and `$$`. */
export function expanded(text: string, values: Readonly<Record<string, string>>): string {
  return text.replace(/\$(\$|\((\w+)\))/g, (all: string, sign: string, name: string) =>
    sign === '$' ? '$' : (values[name] ?? all),
  );
}

/** containerd replaces its own defaults. It appends all else, even a name that is there. */
function withEntries(defaults: readonly string[], entries: readonly string[]): readonly string[] {
  const all = [...defaults];
  for (const entry of entries) {
    const at = defaults.findIndex((one) => one.split('=')[0] === entry.split('=')[0]);
    if (at === -1) all.push(entry);
    else all[at] = entry;
  }
  return all;
}

const FIELDS: Readonly<Record<string, string>> = {
  'metadata.namespace': 'default',
  'metadata.uid': 'd52808f4-575a-4036-b767-db84e7dcffee',
  'spec.nodeName': 'node-1.example.com',
  'spec.serviceAccountName': 'default',
  'status.podIP': '10.244.0.14',
  'status.podIPs': '10.244.0.14,fd00::14',
  'status.hostIP': '192.0.2.7',
};

function valueFrom(pod: HostedPod, { name, valueFrom: from }: HostVariable): string {
  if (from === undefined) return '';
  const map = from.configMapKeyRef;
  if (map !== undefined) return pod.configMaps?.[map.name]?.[map.key] ?? '';
  const path = from.fieldRef?.fieldPath;
  if (path === 'metadata.name') return pod.name;
  const known = pod.values?.[name];
  if (known !== undefined) return known;
  if (path !== undefined) return FIELDS[path] ?? 'label';
  return from.resourceFieldRef === undefined ? '' : '1';
}
