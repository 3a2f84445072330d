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
import { applicationServices, mayCallAnyPort, shareNames } from './application.ts';
import { asFirstVersion } from './first-version.ts';
import { meshJson } from './write.ts';

/** The format of excerpts that this build reads. Pods of Witan 0.2.0 read version 0. */
export const MESH_VERSION: number = 1;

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

/**
 * The smallest section that gives a workload the same view, as JSON. Empty if the workload is not
 * in the mesh.
 *
 * @param version the `MESH_VERSION` of the pod that reads it
 */
export function meshExcerpt(
  mesh: Mesh | undefined,
  workload: string,
  version: number = MESH_VERSION,
): Uint8Array {
  const own = mesh?.workloads.get(workload);
  if (mesh === undefined || own === undefined) return new Uint8Array(0);
  const services = servicesOf(mesh, own);
  const served = servedBy(mesh, workload);
  const named = new Set([
    ...services.flatMap(workloadsBehind),
    ...own.callsPods.map(({ name }) => name),
  ]);
  const workloads = new Map<string, MeshWorkload>();
  for (const other of mesh.workloads.values()) {
    const calls = other.calls.filter((call) => served.has(endpointText(call)));
    const callsPods = other.callsPods.filter(({ name }) => name === workload);
    // An excerpt names no applications, so it has the rule only for the pod's own.
    const applicationCalls = shareNames(own, other) ? other.applicationCalls : undefined;
    const rules = { calls, callsPods, applicationCalls, observed: [], ingress: [], egress: [] };
    const isCaller = calls.length + callsPods.length > 0 || mayCallAnyPort(own, other);
    if (other === own) workloads.set(workload, { ...own, observed: [], externalCalls: [] });
    else if (named.has(other.name) || isCaller) {
      workloads.set(other.name, { ...other, ...rules, externalCalls: [], udpNames: [], ...CLOSED });
    }
  }
  const unnamed = services.map(
    (one) => [one.name, { ...one, application: undefined, callers: [] }] as const,
  );
  const excerpt = { ...mesh, workloads, services: new Map(unnamed) };
  return utf8(
    JSON.stringify(meshJson(version === 0 ? asFirstVersion(excerpt, workload) : excerpt)),
  );
}

/** The workloads that a Service selects. */
export function workloadsBehind({ ports, members }: MeshService): readonly string[] {
  const targets = ports.flatMap((port) => port.targets.map(({ name }) => name));
  return [...new Set([...targets, ...members.map(({ workload }) => workload)])];
}

/** The Services whose names a workload knows. */
function servicesOf(mesh: Mesh, own: MeshWorkload): readonly MeshService[] {
  const called = new Set(own.calls.map(({ name }) => name));
  const pods = new Set(own.callsPods.map(({ name }) => name));
  return [...mesh.services.values()].filter((service) => {
    const isHeadless = service.headless === service.name.split('.')[0];
    const isKnown = (name: string): boolean =>
      name === own.name ||
      (isHeadless && pods.has(name)) ||
      shareNames(own, mesh.workloads.get(name));
    return called.has(service.name) || workloadsBehind(service).some(isKnown);
  });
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
