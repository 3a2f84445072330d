/** The measured settings of a pod in the mesh, and the ports and group that its proxy uses. */
import type { JsonField } from '@witan/core';
import type { MeshFirewall } from '../document/mesh-types.ts';
import { readDnsName, readLabel } from '../document/names.ts';

/** The primary group of Witan's own containers. The firewall lets only this group leave the pod. */
export const MESH_GROUP: number = 15006;

/** `NODE_OPTIONS` of the sidecar. By default, a burst of connections adds 20 MiB of young heap. */
export const MESH_NODE_OPTIONS: string = '--max-semi-space-size=2';

/**
 * The applications' /etc/resolv.conf, which the initializer writes into its output directory. With
 * `ndots:0`, a resolver tries a name as it is before it appends the domain of the hostname.
 */
export const MESH_RESOLVER_FILE = {
  name: '.resolv.conf',
  content: 'nameserver 127.0.0.1\noptions ndots:0\n',
} as const;

/** Ports in a meshed pod that applications cannot use. */
export const MESH_PORTS = {
  /** Receives the connections that applications open. */
  outbound: 15001,
  /** Receives the connections that arrive from the network. */
  inbound: 15006,
  /** Serves `/ready` and `/probes/INDEX` over HTTP. */
  status: 15020,
  /** Serves `/metrics`, if the settings allow it. */
  metrics: 15090,
  dns: 15053,
  /** The guest's evidence service. */
  evidence: 8006,
} as const;

/** The sidecar's UDP port for the first of `udpOut`. Each further one has the next port. */
export const UDP_RELAY_PORT: number = 15100;

/** A probe or HTTP hook that the sidecar runs on behalf of the kubelet. */
export type MeshProbe = {
  readonly port: number;
  readonly timeoutSeconds: number;
  /**
   * Set only for readiness probes. After this many consecutive failures, the pod refuses new
   * connections to its Services.
   */
  readonly failureThreshold?: number;
} & (
  | {
      readonly kind: 'http';
      readonly path: string;
      readonly scheme: 'HTTP' | 'HTTPS';
      /** Cleartext HTTP/2 with prior knowledge. Default: HTTP/1.1. */
      readonly protocol?: 'HTTP2';
      readonly headers: readonly { readonly name: string; readonly value: string }[];
    }
  | { readonly kind: 'tcp' }
  | { readonly kind: 'grpc'; readonly service: string; readonly mode?: 'TLS' }
);

/** The `mesh` entry of a pod's `witan.json`. Its presence puts the pod in the mesh. */
export interface MeshSettings extends MeshFirewall {
  readonly hostAliases: readonly { readonly ip: string; readonly hostnames: readonly string[] }[];
  /** Follows the hostname in the pod's fully qualified name. */
  readonly subdomain?: string;
  /** The pod's `dnsConfig.searches`. */
  readonly searches?: readonly string[];
  readonly probes: readonly MeshProbe[];
}

const FIELDS = [
  'udpIn',
  'udpOut',
  'evidence',
  'metrics',
  'hostAliases',
  'subdomain',
  'searches',
  'probes',
];
const ITEMS_MAX = 256;
const INT32_MAX = 0x7fff_ffff;
const DNS_PORT = 53;

/** Reads the settings. Every field is optional. Throws what `field` was created to throw. */
export function readMeshSettings(field: JsonField): MeshSettings {
  const fields = field.object(FIELDS);
  const subdomain = fields.optional('subdomain');
  const list = (name: string): readonly JsonField[] => fields.field(name, []).list(0, ITEMS_MAX);
  const searches = list('searches').map(readDnsName);
  return {
    udpIn: list('udpIn').map(readUdpPort),
    udpOut: list('udpOut').map(readUdpPort),
    metrics: fields.field('metrics', false).boolean(),
    evidence: fields.field('evidence', false).boolean(),
    hostAliases: list('hostAliases').map((item) => {
      const alias = item.object(['ip', 'hostnames']);
      const names = alias.field('hostnames', []).list(0, ITEMS_MAX);
      return { ip: alias.required('ip').string(), hostnames: names.map((name) => name.string()) };
    }),
    ...(subdomain && { subdomain: readLabel(subdomain) }),
    ...(searches.length > 0 && { searches }),
    probes: list('probes').map(readProbe),
  };
}

/** Whether a port belongs to the proxy or the guest, and so is never forwarded to. */
export function isReservedMeshPort(port: number): boolean {
  return Object.values<number>(MESH_PORTS).includes(port);
}

function readPort(field: JsonField): number {
  const port = field.integer(1, 65_535);
  if (isReservedMeshPort(port)) throw field.invalid('a port that the mesh does not reserve');
  return port;
}

function readUdpPort(field: JsonField): number {
  if (field.value === DNS_PORT) throw field.invalid('a port other than 53');
  return readPort(field);
}

function readProbe(field: JsonField): MeshProbe {
  const fields = field.object();
  const failureThreshold = fields.optional('failureThreshold')?.integer(1, INT32_MAX);
  const common = {
    port: readPort(fields.required('port')),
    timeoutSeconds: fields.field('timeoutSeconds', 1).integer(1, INT32_MAX),
    ...(failureThreshold !== undefined && { failureThreshold }),
  };
  const known = ['kind', 'port', 'timeoutSeconds', 'failureThreshold'];
  const kind = fields.required('kind');
  if (kind.value === 'tcp') {
    fields.only(known);
    return { kind: 'tcp', ...common };
  }
  if (kind.value === 'grpc') {
    const service = fields.only([...known, 'service', 'mode']).field('service', '');
    const mode = fields.optional('mode');
    if (mode && mode.value !== 'TLS') throw mode.invalid('TLS');
    return { kind: 'grpc', ...common, service: service.string(), ...(mode && { mode: 'TLS' }) };
  }
  if (kind.value !== 'http') throw kind.invalid('http, tcp or grpc');
  const scheme = fields
    .only([...known, 'path', 'scheme', 'protocol', 'headers'])
    .field('scheme', 'HTTP');
  if (scheme.value !== 'HTTP' && scheme.value !== 'HTTPS') throw scheme.invalid('HTTP or HTTPS');
  const headers = fields
    .field('headers', [])
    .list(0, ITEMS_MAX)
    .map((item) => {
      const header = item.object(['name', 'value']);
      return { name: header.required('name').string(), value: header.required('value').string() };
    });
  const path = fields.field('path', '/').string();
  const probe = { kind: 'http', ...common, path, scheme: scheme.value, headers } as const;
  const protocol = fields.optional('protocol');
  if (protocol && protocol.value !== 'HTTP2') throw protocol.invalid('HTTP2');
  return protocol ? { ...probe, protocol: 'HTTP2' } : probe;
}
