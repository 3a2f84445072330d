/** Derives what one workload's pods need from the mesh. */
import { utf8 } from '@witan/core';
import { DEFAULT_CLUSTER_DOMAIN, endpointText } from '../document/mesh.ts';
import { qualifiedNames } from '../document/mesh-names.ts';
import type {
  Mesh,
  MeshCaller,
  MeshDestination,
  MeshEndpoint,
  MeshFirewall,
  MeshService,
  MeshView,
  MeshWorkload,
} from '../document/mesh-types.ts';
import { meshJson } from './write.ts';

const CLOSED: MeshFirewall = { udpIn: [], udpOut: [], metrics: false, evidence: false };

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
    return { workload, clusterDomain, ...none, ...CLOSED };
  }
  const { callsPods, ingress, egress, udpIn, udpOut, metrics, evidence } = own;
  const { clusterDomain } = mesh;
  const destinations = servicesOf(mesh, own).flatMap((one) => destinationsOf(one, own, mesh));
  const callers = callersOf(mesh, workload);
  const exceptions = { ingress, egress, udpIn, udpOut, metrics, evidence };
  return { workload, clusterDomain, destinations, callsPods, callers, ...exceptions };
}

/**
 * The smallest section that gives a workload the same view, as JSON. Empty if the workload is not
 * in the mesh.
 */
export function meshExcerpt(mesh: Mesh | undefined, workload: string): Uint8Array {
  const own = mesh?.workloads.get(workload);
  if (mesh === undefined || own === undefined) return new Uint8Array(0);
  const services = servicesOf(mesh, own);
  const served = servedBy(mesh, workload);
  const behind = services.flatMap(({ ports }) => ports.flatMap(({ targets }) => targets));
  const named = new Set([...behind, ...own.callsPods].map(({ name }) => name));
  const workloads = new Map<string, MeshWorkload>();
  for (const other of mesh.workloads.values()) {
    const calls = other.calls.filter((call) => served.has(endpointText(call)));
    const callsPods = other.callsPods.filter(({ name }) => name === workload);
    if (other === own) workloads.set(workload, own);
    else if (named.has(other.name) || calls.length + callsPods.length > 0) {
      workloads.set(other.name, { ...other, calls, callsPods, ingress: [], egress: [], ...CLOSED });
    }
  }
  const excerpt = { ...mesh, workloads, services: new Map(services.map((one) => [one.name, one])) };
  return utf8(JSON.stringify(meshJson(excerpt)));
}

/** The Services that a workload calls or belongs to. */
function servicesOf(mesh: Mesh, own: MeshWorkload): readonly MeshService[] {
  const called = new Set(own.calls.map(({ name }) => name));
  return [...mesh.services.values()].filter(
    ({ name, ports }) =>
      called.has(name) || ports.some(({ targets }) => targets.some((to) => to.name === own.name)),
  );
}

/** A workload's target port for each `NAME.NAMESPACE:PORT` that it serves. */
function servedBy(mesh: Mesh, workload: string): ReadonlyMap<string, number> {
  const served = new Map<string, number>();
  for (const { name, ports } of mesh.services.values()) {
    for (const { port, targets } of ports) {
      const target = targets.find((to) => to.name === workload);
      if (target !== undefined) served.set(endpointText({ name, port }), target.port);
    }
  }
  return served;
}

function callersOf(mesh: Mesh, workload: string): readonly MeshCaller[] {
  const served = servedBy(mesh, workload);
  return [...mesh.workloads.values()].flatMap(({ name, address, calls, callsPods }) => {
    const ports = new Set([
      ...calls.flatMap((call) => served.get(endpointText(call)) ?? []),
      ...callsPods.flatMap((call) => (call.name === workload ? call.port : [])),
    ]);
    return ports.size === 0 ? [] : { workload: name, address, ports: [...ports] };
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
    ordinal: undefined,
    names: namesOf(''),
    address: service.address,
    lookup: `${headless ?? short}.${suffix}`,
    lookupGives: headless === undefined ? 'cluster-ip' : 'pods',
    isHeadless: headless === short,
    publishNotReady,
    ports,
  };
  const members = service.members.map((member): MeshDestination => ({
    ...whole,
    ordinal: member.ordinal,
    names: namesOf(`${member.name}.`),
    address: member.address,
    lookup: `${member.name}.${short}.${suffix}`,
    ports: ports
      .map((one) => ({ ...one, targets: one.targets.filter((to) => to.name === member.workload) }))
      .filter(({ targets }) => targets.length > 0),
  }));
  return [whole, ...members];
}
