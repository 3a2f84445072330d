/** Parses and validates a `mesh` section: a manifest's, or the excerpt that a pod receives. */
import { finishSlices, utf8, type JsonField, type JsonFields, type Slices } from '@witan/core';
import { readDistinct, readDocument } from './field.ts';
import { coveredServicesSlices, isEgressName, type FindCovered } from './mesh-names.ts';
import { isDnsName, isLabel, isWildcard, readDnsName, readLabel } from './names.ts';
import { certificateSecrets, isHeldName } from './secrets.ts';
import { ManifestError } from '../errors.ts';
import * as limits from '../limits.ts';
import type {
  AddressId,
  Mesh,
  MeshEndpoint,
  MeshIngress,
  MeshMember,
  MeshService,
  MeshServicePort,
  MeshWorkload,
} from './mesh-types.ts';

/** The cluster domain of a section that names none. */
export const DEFAULT_CLUSTER_DOMAIN = 'cluster.local';

/** The fields that Witan 0.2.0 knows. */
const FIRST_FIELDS = {
  workload: [
    'namespace',
    'address',
    'calls',
    'callsPods',
    'ingress',
    'egress',
    'udpIn',
    'udpOut',
    'metrics',
    'evidence',
  ],
  service: ['address', 'headless', 'publishNotReady', 'ports', 'members'],
  member: ['name', 'workload', 'address'],
};
const WORKLOAD_FIELDS = [
  ...FIRST_FIELDS.workload,
  'externalCalls',
  'applicationCalls',
  'observed',
  'udpNames',
  'certificates',
];
const SERVICE_FIELDS = [...FIRST_FIELDS.service, 'ordinal', 'application', 'callers'];
const MEMBER_FIELDS = [...FIRST_FIELDS.member, 'anyPod'];
const PORT_MAX = 65_535;
const ENDPOINT = /^([^:]{1,253}|\[[0-9a-f:/]{2,43}\]):([1-9][0-9]{0,4})$/;
const MEMBER = /-(0|[1-9][0-9]{0,8})$/;

type Entry = Pick<MeshWorkload, 'application'> & { readonly importedSecrets?: readonly string[] };

/** What the parts of one section are checked against. */
interface Scope {
  readonly workloads: ReadonlySet<string>;
  readonly addresses: Set<AddressId>;
}

/** Parses a section that is a document of its own. @throws ManifestError */
export function readMesh(bytes: Uint8Array): Mesh {
  checkSize(bytes.byteLength);
  return finishSlices(parseMesh(readDocument(bytes), () => ({ application: undefined })));
}

/**
 * @param entryOf the manifest's workload of this name, if there is one
 * @throws ManifestError
 */
export function* parseMesh(
  field: JsonField,
  entryOf: (name: string) => Entry | undefined,
): Slices<Mesh> {
  const section = field.object(['clusterDomain', 'workloads', 'services']);
  checkSize(utf8(JSON.stringify(field.value)).byteLength);
  const entries = section.required('workloads').object().entries(limits.WORKLOADS_MAX);
  for (const [name, entry] of entries) {
    if (!isLabel(name) || entryOf(name) === undefined)
      throw entry.invalid('a workload of the manifest', name);
  }
  const scope: Scope = { workloads: new Set(entries.map(([name]) => name)), addresses: new Set() };
  const listed = section.field('services', {}).object().entries(limits.WORKLOADS_MAX);
  const services = new Map<string, MeshService>();
  for (const [name, entry] of listed) {
    services.set(name, parseService(name, entry, scope));
    yield;
  }
  const clusterDomain = readDomain(section.field('clusterDomain', DEFAULT_CLUSTER_DOMAIN));
  const findCovered = yield* coveredServicesSlices({ services, clusterDomain });
  const workloads = new Map<string, MeshWorkload>();
  for (const [name, entry] of entries) {
    const { application, importedSecrets } = entryOf(name) ?? {};
    const own = {
      ...parseWorkload(name, entry, { ...scope, services, findCovered }),
      ...parseCertificates(entry.object(), importedSecrets),
    };
    workloads.set(name, withExternalCalls({ ...own, application }, entry.object(), services));
    yield;
  }
  return { clusterDomain, services, workloads };
}

/** A call to another application counts only while its Service allows it. */
function withExternalCalls(
  workload: MeshWorkload,
  fields: JsonFields,
  services: Mesh['services'],
): MeshWorkload {
  const own = new Set(workload.calls.map(endpointText));
  const readCall = (item: JsonField): MeshEndpoint =>
    readEndpoint(
      item,
      'NAME.NAMESPACE:PORT that is not in calls',
      (call) => isServiceName(call.name) && !own.has(endpointText(call)),
    );
  const externalCalls = listOf(fields, 'externalCalls', readCall, endpointText);
  if (fields.optional('externalCalls') === undefined) return workload;
  // A pod receives both lists as one.
  fields.required('externalCalls').list(0, limits.MESH_LIST_MAX - own.size);
  const allowed = externalCalls.filter(({ name, port }) => {
    const { callers = [], ports = [] } = services.get(name) ?? {};
    const isCaller = callers.some((one) => one === '*' || one === workload.application);
    return isCaller && ports.some((one) => one.port === port);
  });
  return { ...workload, calls: [...workload.calls, ...allowed], externalCalls };
}

function isServiceName(name: string): boolean {
  const labels = name.split('.');
  return labels.length === 2 && labels.every(isLabel);
}

/**
 * Whether the mesh has something that Witan 0.2.0 rejects, and so needs state version 4. That
 * includes a later field with its default value, which only the section itself shows.
 */
export function hasLaterFields(section: JsonField, { workloads, services }: Mesh): boolean {
  const itemsOf = (name: string): readonly JsonField[] =>
    section
      .object()
      .field(name, {})
      .object()
      .entries(limits.WORKLOADS_MAX)
      .map(([, item]) => item);
  const members = itemsOf('services').flatMap((service) =>
    service.object().field('members', []).list(0, limits.MESH_LIST_MAX),
  );
  const hasOther = (items: readonly JsonField[], known: readonly string[]): boolean =>
    items.some((item) => Object.keys(item.object().value).some((name) => !known.includes(name)));
  return (
    hasOther(itemsOf('workloads'), FIRST_FIELDS.workload) ||
    hasOther(itemsOf('services'), FIRST_FIELDS.service) ||
    hasOther(members, FIRST_FIELDS.member) ||
    [...services.values()].some((one) => firstVersionMembers(one).length < one.members.length) ||
    [...workloads.values()].some(
      ({ callsPods, egress }) =>
        egress.some(({ name }) => !isDnsName(name)) ||
        new Set(callsPods.map(portOf)).size < callsPods.length,
    )
  );
}

/** The members that Witan 0.2.0 accepts: they have an ordinal, and serve a port. */
export function firstVersionMembers({ members, ports }: MeshService): readonly MeshMember[] {
  const behind = new Set(ports.flatMap(({ targets }) => targets.map(({ name }) => name)));
  return members.filter(({ ordinal, workload }) => ordinal !== undefined && behind.has(workload));
}

/** Parses `NAME:PORT`; undefined if the text has another form. The name is not checked. */
export function parseEndpoint(text: string): MeshEndpoint | undefined {
  const [, name, port] = ENDPOINT.exec(text) ?? [];
  return name === undefined || Number(port) > PORT_MAX ? undefined : { name, port: Number(port) };
}

/** Formats an endpoint as `NAME:PORT`. */
export function endpointText({ name, port }: MeshEndpoint): string {
  return `${name}:${port}`;
}

/** The ordinal in a pod name such as `db-0`; undefined if the name has none. */
function ordinalOf(podName: string): number | undefined {
  const digits = isLabel(podName) ? MEMBER.exec(podName)?.[1] : undefined;
  return digits === undefined ? undefined : Number(digits);
}

function checkSize(found: number): void {
  if (found <= limits.MESH_BYTES_MAX) return;
  const fields = { path: 'mesh', expected: limits.MESH_BYTES_MAX, found };
  throw new ManifestError('MANIFEST_TOO_LARGE', fields);
}

function readDomain(field: JsonField): string {
  const text = field.string();
  // Leaves room for the member, Service and namespace in a name of 253 characters.
  if (isDnsName(text) && !isWildcard(text) && text.length <= 57) return text;
  throw field.invalid('a domain name of at most 57 characters');
}

function parseService(name: string, field: JsonField, scope: Scope): MeshService {
  if (!isServiceName(name)) throw field.invalid('NAME.NAMESPACE', name);
  const service = field.object(SERVICE_FIELDS);
  const application = service.optional('application');
  const readCaller = (item: JsonField): string => (item.value === '*' ? '*' : readLabel(item));
  const named = service.optional('headless');
  const headless = named && readLabel(named);
  const ports = listOf(service, 'ports', (item) => parsePort(item, scope), portOf);
  const members = listOf(
    service,
    'members',
    (item) => {
      if (headless !== name.split('.')[0]) throw item.invalid('members only in a headless Service');
      return parseMember(item, scope);
    },
    (member) => member.name,
  );
  return {
    name,
    ...(application && { application: readLabel(application) }),
    ...(service.optional('callers') && { callers: listOf(service, 'callers', readCaller, String) }),
    address: readAddress(service, scope),
    headless,
    publishNotReady: service.field('publishNotReady', false).boolean(),
    ordinal: service.optional('ordinal')?.integer(0, limits.ORDINAL_MAX),
    ports,
    members,
  };
}

function parsePort(field: JsonField, scope: Scope): MeshServicePort {
  const port = field.object(['name', 'port', 'targets']);
  const name = port.optional('name');
  port.required('targets').list(1, limits.MESH_LIST_MAX);
  return {
    name: name && readLabel(name),
    port: readPort(port.required('port')),
    targets: listOf(
      port,
      'targets',
      (item) => readWorkloadPort(item, scope),
      (target) => target.name,
    ),
  };
}

function parseMember(field: JsonField, scope: Scope): MeshMember {
  const member = field.object(MEMBER_FIELDS);
  const [name, workload] = [member.required('name'), member.required('workload')];
  const isAnyPod = member.field('anyPod', false).boolean();
  const ordinal = isAnyPod ? undefined : ordinalOf(name.string());
  if (ordinal === undefined && !isAnyPod) throw name.invalid('a pod name such as db-0');
  if (!scope.workloads.has(workload.string())) throw workload.invalid('a workload in the mesh');
  const address = readAddress(member, scope);
  return { name: readLabel(name), ordinal, workload: workload.string(), address };
}

function parseWorkload(
  name: string,
  field: JsonField,
  scope: Scope & { readonly services: Mesh['services']; readonly findCovered: FindCovered },
): Omit<MeshWorkload, keyof Entry> {
  const { services, findCovered } = scope;
  const workload = field.object(WORKLOAD_FIELDS);
  const namespace = readLabel(workload.required('namespace'));
  const readCall = (item: JsonField): MeshEndpoint =>
    readEndpoint(item, 'NAME.NAMESPACE:PORT of a Service in the mesh', (call) =>
      (services.get(call.name)?.ports ?? []).some(({ port }) => port === call.port),
    );
  const readEgress = (item: JsonField): MeshEndpoint => {
    const expected = 'NAME:PORT with a host name, a wildcard, an address or an address range';
    const egress = readEndpoint(item, expected, ({ name }) => isEgressName(name));
    const covered = findCovered(egress, namespace);
    if (covered === undefined) return egress;
    throw item.invalid(`a destination outside the mesh; this covers the Service ${covered}`);
  };
  const calls = listOf(workload, 'calls', readCall, endpointText);
  const callsPods = listOf(
    workload,
    'callsPods',
    (item) => readWorkloadPort(item, scope),
    endpointText,
  );
  return {
    name,
    namespace,
    address: readAddress(workload, scope),
    calls,
    callsPods,
    ...parseApplicationCalls(workload, [...calls, ...callsPods]),
    ingress: listOf(workload, 'ingress', parseIngress, portOf),
    egress: listOf(workload, 'egress', readEgress, endpointText),
    udpIn: listOf(workload, 'udpIn', readPort, String),
    udpOut: listOf(workload, 'udpOut', readPort, String),
    udpNames: listOf(workload, 'udpNames', readDnsName, String),
    metrics: workload.field('metrics', false).boolean(),
    evidence: workload.field('evidence', false).boolean(),
  };
}

function parseApplicationCalls(
  workload: JsonFields,
  calls: readonly MeshEndpoint[],
): Pick<MeshWorkload, 'applicationCalls' | 'observed'> {
  const allowed = new Set(calls.map(endpointText));
  const readObserved = (item: JsonField): MeshEndpoint =>
    readEndpoint(item, 'an entry of calls or callsPods', (one) => allowed.has(endpointText(one)));
  const observed = listOf(workload, 'observed', readObserved, endpointText);
  const given = workload.optional('applicationCalls');
  if (given === undefined) return { applicationCalls: undefined, observed };
  const applicationCalls = given.string();
  if (applicationCalls !== 'any' && applicationCalls !== 'listed') {
    throw given.invalid('any or listed');
  }
  return { applicationCalls, observed };
}

/** @param granted undefined in an excerpt */
function parseCertificates(
  workload: JsonFields,
  granted: readonly string[] | undefined,
): Pick<MeshWorkload, 'certificates'> {
  const list = workload.optional('certificates');
  const isGranted = (name: string): boolean =>
    isHeldName(name) && granted?.includes(name) !== false;
  const read = (item: JsonField): string => {
    if (certificateSecrets(item.string()).every(isGranted)) return item.string();
    throw item.invalid('NAMESPACE/NAME whose tls.key and tls.crt are in importedSecrets');
  };
  return list ? { certificates: readDistinct(list, [1, limits.MESH_LIST_MAX], read) } : {};
}

function parseIngress(field: JsonField): MeshIngress {
  const given = field.object().required('mode');
  const mode = given.string();
  if (mode !== 'tls' && mode !== 'clients' && mode !== 'open') {
    throw given.invalid('tls, clients or open');
  }
  const others = { tls: ['http2'], clients: ['clients'], open: [] }[mode];
  const ingress = field.object(['port', 'mode', ...others]);
  const port = readPort(ingress.required('port'));
  const http2 = ingress.optional('http2');
  if (http2?.boolean() === false) throw http2.invalid('true, or no such field');
  if (mode !== 'clients') return { port, mode, ...(http2 && { http2: true }) };
  const clients = readDistinct(ingress.required(mode), [1, limits.MESH_LIST_MAX], readFingerprint);
  return { port, mode, clients };
}

function readFingerprint(field: JsonField): string {
  if (/^[0-9a-f]{64}$/.test(field.string())) return field.string();
  throw field.invalid('a key fingerprint of 64 lower-case hex digits');
}

/** Named clients, public certificates and HTTP/2 need state version 5. */
export function hasLaterIngress(mesh: Mesh | undefined): boolean {
  return [...(mesh?.workloads.values() ?? [])].some(
    ({ ingress, certificates }) =>
      certificates !== undefined || ingress.some(({ mode, http2 }) => mode === 'clients' || http2),
  );
}

function readWorkloadPort(field: JsonField, { workloads }: Scope): MeshEndpoint {
  const expected = 'WORKLOAD:PORT of a workload in the mesh';
  return readEndpoint(field, expected, ({ name }) => workloads.has(name));
}

function readEndpoint(
  field: JsonField,
  expected: string,
  isValid: (endpoint: MeshEndpoint) => boolean,
): MeshEndpoint {
  const endpoint = parseEndpoint(field.string());
  if (endpoint === undefined || !isValid(endpoint)) throw field.invalid(expected);
  return endpoint;
}

function readAddress(parent: JsonFields, { addresses }: Scope): AddressId {
  const field = parent.required('address');
  const address = field.integer(1, limits.MESH_ADDRESS_MAX);
  if (addresses.has(address)) throw field.invalid('an address that nothing else in the mesh has');
  addresses.add(address);
  return address;
}

function readPort(field: JsonField): number {
  return field.integer(1, PORT_MAX);
}

function portOf({ port }: { readonly port: number }): string {
  return String(port);
}

/** Reads an optional list whose items have distinct keys. */
function listOf<Item>(
  parent: JsonFields,
  name: string,
  read: (item: JsonField) => Item,
  keyOf: (item: Item) => string,
): readonly Item[] {
  return readDistinct(parent.optional(name), [0, limits.MESH_LIST_MAX], read, keyOf);
}
