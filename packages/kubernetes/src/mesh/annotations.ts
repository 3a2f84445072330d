/** Parses the annotations of the service mesh. */
import { textList } from '@witan/core';
import {
  certificateSecrets,
  isDnsName,
  isEgressName,
  isHeldName,
  isReservedMeshPort,
  MESH_LIST_MAX,
  parseEndpoint,
  UDP_RELAY_PORT,
  type MeshEndpoint,
  type MeshFirewall,
  type MeshIngress,
} from '@witan/manifest';
import { asSwitch, asText, field, invalid, type Fields, type Located } from '../fields.ts';
import { mapIn, type ConfidentialPod } from '../objects/pods.ts';

/** Annotations that change only the manifest. On the object itself, they restart no pod. */
export const RULE_ANNOTATIONS: Readonly<
  Record<
    'calls' | 'callsPods' | 'ingress' | 'certificates' | 'http2' | 'clients' | 'egress',
    string
  >
> = {
  calls: 'witan.dev/calls',
  callsPods: 'witan.dev/calls-pods',
  ingress: 'witan.dev/ingress',
  certificates: 'witan.dev/ingress-certificate',
  http2: 'witan.dev/ingress-http2',
  clients: 'witan.dev/clients',
  egress: 'witan.dev/egress',
};

/** All annotations of the mesh; docs/deploy/mesh.md describes them. */
export const MESH_ANNOTATIONS: Readonly<
  Record<keyof typeof RULE_ANNOTATIONS | keyof MeshFirewall | 'mesh', string>
> = {
  ...RULE_ANNOTATIONS,
  mesh: 'witan.dev/mesh',
  udpIn: 'witan.dev/udp-in',
  udpOut: 'witan.dev/udp-out',
  metrics: 'witan.dev/mesh-metrics',
  evidence: 'witan.dev/evidence',
};

/** In `witan.dev/calls`, allows the calls that `generate` would otherwise only propose. */
const AUTO = 'auto';
const DNS_PORT = 53;

/** The mesh settings of one workload. Names are as the owner wrote them. */
export interface MeshAnnotations {
  readonly calls: readonly Located<MeshEndpoint>[];
  /** The Services that get environment variables, such as the calls in the pod template. */
  readonly templateCalls: readonly MeshEndpoint[];
  readonly allowsProposals: boolean;
  readonly callsPods: readonly Located<MeshEndpoint>[];
  readonly ingress: readonly MeshIngress[];
  /** Each as `NAMESPACE/NAME`. */
  readonly certificates: readonly Located<string>[];
  readonly egress: readonly Located<MeshEndpoint>[];
  /** The names in `witan.dev/udp-out`. */
  readonly udpNames: readonly string[];
  readonly firewall: MeshFirewall;
}

/**
 * Any mesh annotation puts a pod in the mesh.
 *
 * @param isDefault whether pods without `witan.dev/mesh` are in the mesh
 * @returns undefined for a pod outside the mesh
 * @throws KubernetesError KUBERNETES_FIELD_INVALID, KUBERNETES_FIELD_WRONG_TYPE
 */
export function readMeshAnnotations(
  pod: ConfidentialPod,
  isDefault: boolean,
): MeshAnnotations | undefined {
  const ofObject = mapIn(mapIn(pod.object.top, 'metadata'), 'annotations');
  const find = (key: string): readonly Located[] => {
    const isRule = Object.values<string>(RULE_ANNOTATIONS).includes(key);
    return [pod.annotations, ...(isRule ? [ofObject] : [])].flatMap((map) => valueIn(map, key));
  };
  const [choice] = find(MESH_ANNOTATIONS.mesh);
  const [other] = Object.values(MESH_ANNOTATIONS).flatMap((key) =>
    key === MESH_ANNOTATIONS.mesh ? [] : find(key),
  );
  if (choice !== undefined && !asSwitch(choice)) {
    if (other !== undefined) throw invalid(other, 'no mesh settings with witan.dev/mesh: "false"');
    return undefined;
  }
  if (choice === undefined && other === undefined && !isDefault) return undefined;
  const items = (key: string): readonly Located<string>[] => itemsOf(find(key));
  const calls = items(MESH_ANNOTATIONS.calls);
  const callsOf = (some: readonly Located<string>[]): readonly Located<MeshEndpoint>[] =>
    some.filter(({ value }) => value !== AUTO).map((one) => readEndpoint(one, 'SERVICE:PORT'));
  const ofTemplate = itemsOf(valueIn(pod.annotations, MESH_ANNOTATIONS.calls));
  const udpOut = items(MESH_ANNOTATIONS.udpOut).map(readUdpTarget);
  const ingress = readIngress(items(MESH_ANNOTATIONS.ingress), items(MESH_ANNOTATIONS.clients));
  const portsOut = [...new Set(udpOut.map(({ port }) => port))];
  return {
    calls: callsOf(calls),
    templateCalls: callsOf(ofTemplate).map(({ value }) => value),
    allowsProposals: calls.some(({ value }) => value === AUTO),
    callsPods: items(MESH_ANNOTATIONS.callsPods).map((one) => readEndpoint(one, 'WORKLOAD:PORT')),
    ingress: withHttp2(ingress, items(MESH_ANNOTATIONS.http2)),
    certificates: items(MESH_ANNOTATIONS.certificates).map((one) =>
      readCertificate(one, pod.namespace, ingress),
    ),
    egress: items(MESH_ANNOTATIONS.egress).map(readEgress),
    udpNames: udpOut.flatMap(({ name }) => name ?? []),
    firewall: {
      udpIn: items(MESH_ANNOTATIONS.udpIn).map((one) => readUdpInPort(one, portsOut.length)),
      udpOut: portsOut,
      metrics: find(MESH_ANNOTATIONS.metrics).some(asSwitch),
      evidence: find(MESH_ANNOTATIONS.evidence).some(asSwitch),
    },
  };
}

/** @throws KubernetesError KUBERNETES_FIELD_INVALID unless an application may use the port */
export function checkPort(located: Located, port: number): number {
  if (!Number.isInteger(port) || port < 1 || port > 65_535) {
    throw invalid(located, 'a port from 1 to 65535');
  }
  if (isReservedMeshPort(port)) throw invalid(located, `another port; the mesh reserves ${port}`);
  return port;
}

/** A chart writes an empty annotation for a value that is not set. */
function valueIn(annotations: Located<Fields>, key: string): readonly Located[] {
  const found = field(annotations, key);
  return found === undefined || found.value === '' ? [] : [found];
}

/** The distinct items of comma-separated lists. */
function itemsOf(lists: readonly Located[]): readonly Located<string>[] {
  const items = new Map<string, Located<string>>();
  for (const list of lists) {
    for (const value of textList(asText(list))) items.set(value, { value, path: list.path });
    if (items.size > MESH_LIST_MAX) throw invalid(list, `at most ${MESH_LIST_MAX} items`);
  }
  return [...items.values()];
}

function readEndpoint(item: Located<string>, form: string): Located<MeshEndpoint> {
  const value = parseEndpoint(item.value);
  if (value === undefined) throw invalid(item, `${form}, separated by commas`);
  return { value, path: item.path };
}

function readEgress(item: Located<string>): Located<MeshEndpoint> {
  const { value, path } = readEndpoint(item, 'NAME:PORT');
  if (!isEgressName(value.name)) {
    const addresses = 'an address like 10.0.0.5, 10.0.0.0/24 or [fd00::/64]';
    throw invalid(item, `a host name, a wildcard like *.example.com, or ${addresses}`);
  }
  if (value.port === DNS_PORT) throw invalid(item, 'another port; the pod answers DNS itself');
  return { value, path };
}

function readIngress(
  items: readonly Located<string>[],
  keys: readonly Located<string>[],
): readonly MeshIngress[] {
  const clients = keys.map((key) => {
    if (!/^[0-9a-f]{64}$/.test(key.value)) {
      throw invalid(key, 'key fingerprints as witan owner create prints them, separated by commas');
    }
    if (items.some(({ value }) => value.endsWith('/clients'))) return key.value;
    throw invalid(key, `PORT/clients in ${MESH_ANNOTATIONS.ingress}; other ports admit anyone`);
  });
  const ports = new Set<number>();
  return items.map((item) => {
    const [, digits, mode] = /^([1-9][0-9]{0,4})\/(.*)$/.exec(item.value) ?? [];
    if (mode !== 'tls' && mode !== 'clients' && mode !== 'open') {
      throw invalid(item, 'PORT/clients, PORT/tls or PORT/open');
    }
    const port = checkPort(item, Number(digits));
    if (ports.has(port)) throw invalid(item, 'one mode for each port');
    ports.add(port);
    if (mode !== 'clients') return { port, mode };
    if (clients.length === 0)
      throw invalid(item, `at least one key in ${MESH_ANNOTATIONS.clients}`);
    return { port, mode, clients };
  });
}

function withHttp2(
  ingress: readonly MeshIngress[],
  ports: readonly Located<string>[],
): readonly MeshIngress[] {
  const named = ports.map((item) => {
    const entry = ingress.find(({ port, mode }) => mode === 'tls' && String(port) === item.value);
    if (entry !== undefined) return entry;
    throw invalid(item, `a port that ${MESH_ANNOTATIONS.ingress} lists as PORT/tls`);
  });
  return ingress.map((one) => (named.includes(one) ? { ...one, http2: true } : one));
}

function readCertificate(
  item: Located<string>,
  namespace: string,
  ingress: readonly MeshIngress[],
): Located<string> {
  const value = `${namespace}/${item.value}`;
  if (!certificateSecrets(value).every(isHeldName))
    throw invalid(item, 'names of certificates without their namespace, separated by commas');
  if (ingress.some(({ mode }) => mode === 'tls')) return { ...item, value };
  throw invalid(item, `PORT/tls in ${MESH_ANNOTATIONS.ingress}; other ports do not present it`);
}

function readUdpTarget(item: Located<string>): { readonly name?: string; readonly port: number } {
  if (!item.value.includes(':')) return { port: readUdpPort(item) };
  const { name, port } = readEndpoint(item, 'PORT or NAME:PORT').value;
  if (!isDnsName(name)) throw invalid(item, 'PORT, or NAME:PORT with a host name or a wildcard');
  return { name, port: readUdpPort({ ...item, value: String(port) }) };
}

function readUdpInPort(item: Located<string>, relays: number): number {
  const port = readUdpPort(item);
  if (port < UDP_RELAY_PORT || port >= UDP_RELAY_PORT + relays) return port;
  throw invalid(item, `another port; the sidecar uses ${port} for ${MESH_ANNOTATIONS.udpOut}`);
}

function readUdpPort(item: Located<string>): number {
  const port = checkPort(item, /^[1-9][0-9]*$/.test(item.value) ? Number(item.value) : 0);
  if (port === DNS_PORT) throw invalid(item, 'another port; the pod answers DNS itself');
  return port;
}
