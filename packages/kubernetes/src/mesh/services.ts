/** The Services of a deployment that select pods in the mesh, and their headless twins. */
import { createHash } from 'node:crypto';
import { isLabel, isReservedMeshPort, MESH_LIST_MAX } from '@witan/manifest';
import type { MeshEndpoint, MeshMember, MeshService, MeshServicePort } from '@witan/manifest';
import { KubernetesError } from '../errors.ts';
import {
  asFields,
  asText,
  field,
  invalid,
  optionalList,
  requiredField,
  containersOf,
} from '../fields.ts';
import type { Fields, Located } from '../fields.ts';
import { TWIN_LABEL } from '../objects/names.ts';
import type { KubernetesObject } from '../objects/objects.ts';
import { mapIn, textIn, type ConfidentialPod } from '../objects/pods.ts';
import { numberIn } from '../policy/container/security.ts';
import { hasMembers, ordinalsOf, subdomainOf } from '../services.ts';
import { checkPort } from './annotations.ts';
import type { Selection } from './selection.ts';

/** A pod and its name in the manifest. */
export interface NamedPod {
  readonly name: string;
  readonly pod: ConfidentialPod;
}

/** A Service in the files. */
export interface FoundService {
  readonly object: KubernetesObject;
  readonly name: string;
  readonly namespace: string;
  readonly spec: Located<Fields>;
  readonly isTwin: boolean;
}

/** A Service of the mesh before addresses are assigned. */
export interface PlannedService extends Omit<MeshService, 'address' | 'members'> {
  readonly members: readonly Omit<MeshMember, 'address'>[];
}

const TWIN_SUFFIX = '-witan';
const LABEL_CHARACTERS_MAX = 63;
/** The fields that decide which addresses DNS gives for a headless Service. */
const TWIN_FIELDS = ['selector', 'publishNotReadyAddresses', 'ipFamilyPolicy', 'ipFamilies'];

/** @throws KubernetesError for a malformed Service */
export function readService(object: KubernetesObject, defaultNamespace: string): FoundService {
  const metadata = mapIn(object.top, 'metadata');
  return {
    object,
    name: asText(requiredField(metadata, 'name')),
    namespace: textIn(metadata, 'namespace') ?? defaultNamespace,
    spec: mapIn(object.top, 'spec'),
    isTwin: field(mapIn(metadata, 'labels'), TWIN_LABEL) !== undefined,
  };
}

/**
 * @param selection the pods in the mesh that it selects
 * @param called the ports at which annotations call it; a headless Service has any port
 */
export function planService(
  service: FoundService,
  { behind, ordinal, isDynamic }: Selection,
  called: readonly number[],
): PlannedService {
  const { name, namespace, spec } = service;
  const isHeadless = textIn(spec, 'clusterIP') === 'None';
  // A twin would not follow these, so the node has to choose the pod.
  const needsClusterIp =
    isDynamic ||
    textIn(spec, 'sessionAffinity') === 'ClientIP' ||
    textIn(spec, 'internalTrafficPolicy') === 'Local';
  const listed = optionalList(spec, 'ports')
    .map(asFields)
    .filter(isTcp)
    .map((port) => portOf(port, behind));
  const members = isHeadless ? behind.flatMap((one) => membersOf(one, name)) : [];
  return {
    name: `${name}.${namespace}`,
    headless: isHeadless ? name : needsClusterIp ? undefined : twinName(name),
    publishNotReady: spec.value['publishNotReadyAddresses'] === true,
    ordinal,
    ports: (isHeadless ? podPorts(listed, behind, called) : listed).filter(
      ({ targets }) => targets.length > 0,
    ),
    // Several workloads can have one hostname.
    members: [...new Map(members.map((one) => [one.name, one])).values()].filter(
      (one) => ordinal === undefined || one.ordinal === ordinal,
    ),
  };
}

/**
 * The Service through which proxies find the single pods of another. A tunnel to a cluster IP would
 * send all of a caller's connections to one pod.
 *
 * @param existing the Service in the files that has the twin's name, if any
 */
export function twinOf(service: FoundService, existing: FoundService | undefined): Fields {
  const { name, spec, object } = service;
  if (existing?.isTwin === false) {
    const expected = `another name: the mesh adds this Service for ${name}`;
    const fields = { path: existing.object.top.path, expected, found: existing.name };
    throw new KubernetesError('KUBERNETES_NAME_RESERVED', fields);
  }
  const namespace = textIn(mapIn(object.top, 'metadata'), 'namespace');
  const copied = TWIN_FIELDS.flatMap((key) => (field(spec, key) ? [[key, spec.value[key]]] : []));
  return {
    apiVersion: 'v1',
    kind: 'Service',
    metadata: {
      name: twinName(name),
      ...(namespace !== undefined && { namespace }),
      labels: { [TWIN_LABEL]: name },
    },
    spec: { clusterIP: 'None', ...(Object.fromEntries(copied) as Fields) },
  };
}

/** The number of a named container port; undefined if the containers declare none. */
export function namedPort(
  containers: readonly Located<Fields>[],
  name: string,
): number | undefined {
  const ports = containers.flatMap((container) => optionalList(container, 'ports').map(asFields));
  const found = ports.find((port) => textIn(port, 'name') === name);
  return found && numberIn(found, 'containerPort');
}

/** The UDP ports of a Service. A headless one translates none. */
export function udpPortsOf(
  { spec }: FoundService,
  behind: readonly NamedPod[],
): readonly MeshServicePort[] {
  const listed = optionalList(spec, 'ports')
    .map(asFields)
    .filter((entry) => textIn(entry, 'protocol') === 'UDP')
    .map((entry) => portOf(entry, behind));
  if (textIn(spec, 'clusterIP') !== 'None') return listed;
  return listed.map((one) => ({ ...one, port: one.targets[0]?.port ?? one.port }));
}

function twinName(name: string): string {
  const room = LABEL_CHARACTERS_MAX - TWIN_SUFFIX.length;
  if (name.length <= room) return name + TWIN_SUFFIX;
  const hash = createHash('sha256').update(name).digest('hex').slice(0, 8);
  return `${name.slice(0, room - hash.length)}${hash}${TWIN_SUFFIX}`;
}

function isTcp(port: Located<Fields>): boolean {
  return (textIn(port, 'protocol') || 'TCP') === 'TCP';
}

function portOf(entry: Located<Fields>, behind: readonly NamedPod[]): MeshServicePort {
  const given = requiredField(entry, 'port');
  const port = numberIn(entry, 'port') ?? 0;
  if (port < 1 || port > 65_535) throw invalid(given, 'a port from 1 to 65535');
  const target = field(entry, 'targetPort') ?? given;
  const targets = behind.flatMap(({ name, pod }): readonly MeshEndpoint[] => {
    // Kubernetes takes 0 and the empty string as unset.
    const value = target.value || port;
    const number =
      typeof value === 'number'
        ? value
        : namedPort(containersOf(pod.spec, 'init-last'), asText(target));
    return number === undefined ? [] : [{ name, port: checkPort(target, number) }];
  });
  return { name: textIn(entry, 'name') || undefined, port, targets };
}

/** A headless Service translates no ports: its clients use any port of its pods. */
function podPorts(
  listed: readonly MeshServicePort[],
  behind: readonly NamedPod[],
  called: readonly number[],
): readonly MeshServicePort[] {
  const declared = behind.flatMap(({ name, pod }) =>
    containersOf(pod.spec, 'init-last')
      .flatMap((container) => optionalList(container, 'ports').map(asFields).filter(isTcp))
      .map((entry) => ({ name, port: numberIn(entry, 'containerPort') ?? 0 })),
  );
  const known = [...listed.flatMap(({ targets }) => targets), ...declared];
  const undeclared = called
    .filter((port) => !isReservedMeshPort(port) && !known.some((one) => one.port === port))
    .flatMap((port) => behind.map(({ name }) => ({ name, port })));
  const all = [...known, ...undeclared];
  return [...Map.groupBy(all, ({ port }) => port)].map(([port, targets]) => ({
    name: listed.find((one) => one.targets.some((target) => target.port === port))?.name,
    port,
    targets: [...new Map(targets.map((target) => [target.name, target])).values()],
  }));
}

function membersOf({ name, pod }: NamedPod, service: string): PlannedService['members'] {
  if (subdomainOf(pod) !== service) return [];
  if (!hasMembers(pod)) {
    // The controllers of StatefulSets and Indexed Jobs replace the template's hostname.
    const hostname = pod.object.kind === 'StatefulSet' ? '' : (textIn(pod.spec, 'hostname') ?? '');
    return isLabel(hostname) ? [{ name: hostname, ordinal: undefined, workload: name }] : [];
  }
  const spec = mapIn(pod.object.top, 'spec');
  const { start, count } = ordinalsOf(pod);
  if (count > MESH_LIST_MAX) {
    throw invalid(requiredField(spec, 'replicas'), `at most ${MESH_LIST_MAX} replicas in the mesh`);
  }
  return Array.from({ length: count }, (_, index) => start + index).map((ordinal) => ({
    name: `${pod.name}-${ordinal}`,
    ordinal,
    workload: name,
  }));
}
