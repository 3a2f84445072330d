/** Derives the rules of one workload's pods from the mesh, or from an excerpt of it. */
import { DEFAULT_CLUSTER_DOMAIN, endpointText } from '../document/mesh.ts';
import { qualifiedNames } from '../document/mesh-names.ts';
import type {
  Mesh,
  MeshCaller,
  MeshDestination,
  MeshEndpoint,
  MeshService,
  MeshView,
  MeshWorkload,
} from '../document/mesh-types.ts';
import { applicationServices, mayCallAnyPort } from './application.ts';
import { CLOSED, servedBy, servicesOf, workloadsBehind } from './services.ts';

/** The workloads behind one port of a Service, with their target ports. */
export function targetsOfCall(mesh: Mesh, call: MeshEndpoint): readonly MeshEndpoint[] {
  return mesh.services.get(call.name)?.ports.find(({ port }) => port === call.port)?.targets ?? [];
}

/** The rules of a workload's pods. They deny everything if the workload is not in the mesh. */
export function meshViewOf(mesh: Mesh | undefined, workload: string): MeshView {
  const own = mesh?.workloads.get(workload);
  if (mesh === undefined || own === undefined) {
    const none = { destinations: [], callsPods: [], callers: [], ingress: [], egress: [] };
    const clusterDomain = DEFAULT_CLUSTER_DOMAIN;
    const names = { workload, namespace: '', clusterDomain };
    return { ...names, applicationPeers: [], udpNames: [], ...none, ...CLOSED };
  }
  const { namespace, callsPods, ingress, egress, udpIn, udpOut, udpNames, metrics, evidence } = own;
  const { clusterDomain } = mesh;
  const caller = { ...own, calls: [...own.calls, ...applicationServices(mesh, own)] };
  const destinations = servicesOf(mesh, own).flatMap((one) => destinationsOf(one, caller, mesh));
  const applicationPeers = [...mesh.workloads.values()]
    .filter((other) => mayCallAnyPort(own, other))
    .map(({ name }) => name);
  const calls = { destinations, callsPods, applicationPeers, callers: callersOf(mesh, own) };
  const exceptions = { ingress, egress, udpIn, udpOut, udpNames, metrics, evidence };
  return { workload, namespace, clusterDomain, ...calls, ...exceptions };
}

function callersOf(mesh: Mesh, own: MeshWorkload): readonly MeshCaller[] {
  const served = servedBy(mesh, own.name);
  return [...mesh.workloads.values()].flatMap((other) => {
    const { name, address, calls, callsPods } = other;
    const ports = new Set([
      ...calls.flatMap((call) => served.get(endpointText(call)) ?? []),
      ...callsPods.flatMap((call) => (call.name === own.name ? call.port : [])),
    ]);
    const isCaller = ports.size > 0 || mayCallAnyPort(own, other);
    return isCaller ? { workload: name, address, ports: [...ports] } : [];
  });
}

function destinationsOf(
  service: MeshService,
  caller: MeshWorkload,
  { clusterDomain }: Mesh,
): readonly MeshDestination[] {
  const { name, headless, publishNotReady } = service;
  const [short, namespace] = name.split('.');
  const suffix = `${namespace}.svc.${clusterDomain}`;
  const namesOf = (prefix: string): readonly string[] => [
    ...qualifiedNames(name, clusterDomain).map((one) => prefix + one),
    ...(namespace === caller.namespace ? [`${prefix}${short}`] : []),
  ];
  const ports = service.ports.map((one) => ({
    ...one,
    isAllowed: caller.calls.some((call) => call.name === name && call.port === one.port),
  }));
  const whole: MeshDestination = {
    service: name,
    isMember: false,
    ordinal: service.ordinal,
    names: namesOf(''),
    address: service.address,
    lookup: `${headless ?? short}.${suffix}`,
    lookupGives: headless === undefined ? 'cluster-ip' : 'pods',
    isHeadless: headless === short,
    publishNotReady,
    workloads: workloadsBehind(service),
    ports,
  };
  const members = service.members.map((member): MeshDestination => ({
    ...whole,
    isMember: true,
    ordinal: member.ordinal,
    names: namesOf(`${member.name}.`),
    address: member.address,
    workloads: [member.workload],
    lookup: `${member.name}.${short}.${suffix}`,
    ports: ports
      .map((one) => ({ ...one, targets: one.targets.filter((to) => to.name === member.workload) }))
      .filter(({ targets }) => targets.length > 0),
  }));
  return [whole, ...members];
}
