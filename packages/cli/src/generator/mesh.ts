/** The `mesh` section of a generated manifest. */
import { meshJson, type JsonObject, type Mesh, type MeshWorkload } from '@witan/manifest';

/**
 * Pods of the former manifest keep their firewall until they are replaced, and get no rules if the
 * manifest hides its exceptions. So those stay listed as long as such pods are accepted.
 *
 * @param isRollingOut whether the manifest still accepts former pods of a workload
 */
export function meshSection(
  mesh: Mesh,
  former: Mesh | undefined,
  isRollingOut: (workload: string) => boolean,
): JsonObject {
  const workloads = [...mesh.workloads].map(([name, now]) => {
    const before = isRollingOut(name) ? former?.workloads.get(name) : undefined;
    return [name, before === undefined ? now : withExceptions(now, before)] as const;
  });
  return meshJson({ ...mesh, workloads: new Map(workloads) });
}

function withExceptions(now: MeshWorkload, before: MeshWorkload): MeshWorkload {
  return {
    ...now,
    udpIn: [...new Set([...now.udpIn, ...before.udpIn])],
    udpOut: [...new Set([...now.udpOut, ...before.udpOut])],
    metrics: now.metrics || before.metrics,
    evidence: now.evidence || before.evidence,
  };
}
