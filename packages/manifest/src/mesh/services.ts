/** Finds the Services that a workload knows and serves. */
import type { Mesh, MeshFirewall, MeshService, MeshWorkload } from '../document/mesh-types.ts';
import { endpointText } from '../document/mesh.ts';
import { shareNames } from './application.ts';

/** The format of excerpts that this build reads. Pods of 0.2.0 read version 0, and of 0.3.0, 1. */
export const MESH_VERSION: number = 2;

export const CLOSED: MeshFirewall = { udpIn: [], udpOut: [], metrics: false, evidence: false };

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
