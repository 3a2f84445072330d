/** The mesh as Witan 0.2.0 can read it. Its pods and replicas reject every later field. */
import { endpointText } from '../document/mesh.ts';
import type { Mesh, MeshEndpoint, MeshWorkload } from '../document/mesh-types.ts';
import { MESH_LIST_MAX } from '../limits.ts';
import { applicationServices } from './application.ts';

/**
 * Allows no more than the mesh does. Calls within an application become calls to its Services.
 *
 * @param mesh the excerpt of one workload
 */
export function asFirstVersion(mesh: Mesh): Mesh {
  const lower = (workload: MeshWorkload): MeshWorkload => {
    const all = [...workload.calls, ...applicationServices(mesh, workload)];
    const calls = [...new Map(all.map((call) => [endpointText(call), call])).values()];
    return {
      ...workload,
      calls: calls.slice(0, MESH_LIST_MAX),
      callsPods: onePerPort(workload.callsPods),
      applicationCalls: undefined,
      observed: [],
    };
  };
  const workloads = new Map([...mesh.workloads].map(([name, one]) => [name, lower(one)]));
  return { ...mesh, workloads };
}

function onePerPort(calls: readonly MeshEndpoint[]): readonly MeshEndpoint[] {
  return [...Map.groupBy(calls, ({ port }) => port).values()].flatMap((same) => same.slice(0, 1));
}
