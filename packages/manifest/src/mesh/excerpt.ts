/** The part of the mesh that a Coordinator sends to the pods of one workload. */
import { utf8 } from '@witan/core';
import { endpointText } from '../document/mesh.ts';
import type { Mesh, MeshWorkload } from '../document/mesh-types.ts';
import { mayCallAnyPort, shareNames } from './application.ts';
import { asFirstVersion } from './first-version.ts';
import { CLOSED, MESH_VERSION, servedBy, servicesOf, workloadsBehind } from './services.ts';
import { meshJson } from './write.ts';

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
  // Earlier pods would reject the excerpt. They keep ports for named clients closed, and serve the
  // others with their own certificate and without ALPN.
  const earlier = version < 2 && {
    ingress: own.ingress.flatMap(({ port, mode }) => (mode === 'clients' ? [] : { port, mode })),
    certificates: [],
  };
  const workloads = new Map<string, MeshWorkload>();
  for (const other of mesh.workloads.values()) {
    const calls = other.calls.filter((call) => served.has(endpointText(call)));
    const callsPods = other.callsPods.filter(({ name }) => name === workload);
    // An excerpt names no applications, so it has the rule only for the pod's own.
    const applicationCalls = shareNames(own, other) ? other.applicationCalls : undefined;
    const rules = { calls, callsPods, applicationCalls, observed: [], ingress: [], egress: [] };
    const isCaller = calls.length + callsPods.length > 0 || mayCallAnyPort(own, other);
    if (other === own)
      workloads.set(workload, { ...own, ...earlier, observed: [], externalCalls: [] });
    else if (named.has(other.name) || isCaller) {
      const unused = { externalCalls: [], udpNames: [], certificates: [] };
      workloads.set(other.name, { ...other, ...rules, ...unused, ...CLOSED });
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
