/** The part of the mesh that a Coordinator sends to the pods of one workload. */
import { utf8 } from '@witan/core';
import { endpointText } from '../document/mesh.ts';
import type { Mesh, MeshFirewall, MeshService, MeshWorkload } from '../document/mesh-types.ts';
import { mayCallAnyPort, shareNames } from './application.ts';
import { asFirstVersion } from './first-version.ts';
import { meshJson } from './write.ts';

/** The format of excerpts that this build reads. Pods of Witan 0.2.0 read version 0. */
export const MESH_VERSION: number = 1;

export const CLOSED: MeshFirewall = { udpIn: [], udpOut: [], metrics: false, evidence: false };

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
export function servicesOf(mesh: Mesh, own: MeshWorkload): readonly MeshService[] {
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
export function servedBy(mesh: Mesh, workload: string): ReadonlyMap<string, number> {
  const served = new Map<string, number>();
  for (const { name, ports } of mesh.services.values()) {
    for (const { port, targets } of ports) {
      const target = targets.find((to) => to.name === workload);
      if (target !== undefined) served.set(endpointText({ name, port }), target.port);
    }
  }
  return served;
}
