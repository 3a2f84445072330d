/** The rule that lets the workloads of one application call each other. */
import type { Mesh, MeshEndpoint, MeshWorkload } from '../document/mesh-types.ts';

/** Whether two workloads know each other's Service names without a call. */
export function shareNames(one: MeshWorkload, other: MeshWorkload | undefined): boolean {
  return (
    one.applicationCalls !== undefined &&
    other?.applicationCalls !== undefined &&
    one.application === other.application
  );
}

/** Whether two workloads may call each other at any port. Both must have the rule. */
export function mayCallAnyPort(one: MeshWorkload, other: MeshWorkload | undefined): boolean {
  return (
    shareNames(one, other) && one.applicationCalls === 'any' && other?.applicationCalls === 'any'
  );
}

/** The Service ports that the rule lets a workload call: those that no other workload serves. */
export function applicationServices(mesh: Mesh, caller: MeshWorkload): readonly MeshEndpoint[] {
  if (caller.applicationCalls !== 'any') return [];
  const isPeer = ({ name }: MeshEndpoint): boolean =>
    mayCallAnyPort(caller, mesh.workloads.get(name));
  return [...mesh.services.values()].flatMap(({ name, ports }) =>
    ports.filter(({ targets }) => targets.every(isPeer)).map(({ port }) => ({ name, port })),
  );
}
