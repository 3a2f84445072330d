/** The mesh as Witan 0.2.0 can read it. Its pods and replicas reject every later field. */
import { endpointText, firstVersionMembers } from '../document/mesh.ts';
import type { Mesh, MeshEndpoint, MeshWorkload } from '../document/mesh-types.ts';
import { isDnsName } from '../document/names.ts';
import { MESH_LIST_MAX } from '../limits.ts';
import { applicationServices } from './application.ts';

/**
 * Allows no more than the mesh does. Calls within an application become calls to its Services.
 *
 * @param mesh the excerpt of the workload `own`
 */
export function asFirstVersion(mesh: Mesh, own: string): Mesh {
  // Of the others' calls, the pod needs only those that it serves. All would exceed the size limit.
  const served = [...mesh.services].map(([name, one]) => {
    const ports = one.ports.filter(({ targets }) => targets.some((to) => to.name === own));
    return [name, { ...one, ports }] as const;
  });
  const inbound = { ...mesh, services: new Map(served.filter(([, one]) => one.ports.length > 0)) };
  const lower = (workload: MeshWorkload): MeshWorkload => {
    const isOwn = workload.name === own;
    // Such a pod would not check which member answers.
    const all = [
      ...workload.calls,
      ...applicationServices(isOwn ? mesh : inbound, workload),
    ].filter(({ name }) => !isOwn || mesh.services.get(name)?.ordinal === undefined);
    const calls = [...new Map(all.map((call) => [endpointText(call), call])).values()];
    return {
      ...workload,
      calls: calls.slice(0, MESH_LIST_MAX),
      callsPods: onePerPort(workload.callsPods),
      applicationCalls: undefined,
      observed: [],
      egress: workload.egress.filter(({ name }) => isDnsName(name)),
      udpNames: [],
    };
  };
  const workloads = new Map([...mesh.workloads].map(([name, one]) => [name, lower(one)]));
  const services = [...mesh.services].map(
    ([name, one]) =>
      [name, { ...one, ordinal: undefined, members: firstVersionMembers(one) }] as const,
  );
  return { ...mesh, workloads, services: new Map(services) };
}

function onePerPort(calls: readonly MeshEndpoint[]): readonly MeshEndpoint[] {
  return [...Map.groupBy(calls, ({ port }) => port).values()].flatMap((same) => same.slice(0, 1));
}
