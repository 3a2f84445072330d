/**
 * The mesh rules that a pod writes beside its certificate. Owners and verifiers see the manifest
 * but not the initdata, so a pod gets rules only if the manifest lists every exception that is
 * built into its firewall (I13).
 */
import { meshJson, type Mesh, type MeshFirewall } from '@witan/manifest';
import type { OutputFile } from './files.ts';

/** The pod's part of the manifest's `mesh` section. */
export const MESH_FILE = 'mesh.json';

/** The measured settings that decide whether a pod may join the mesh. */
export interface MeshedPod {
  readonly workload: string;
  /** Undefined for a pod outside the mesh. */
  readonly mesh: MeshFirewall | undefined;
}

/** Why the manifest's rules do not apply to the pod; undefined if they do, or it needs none. */
export function meshMismatch(pod: MeshedPod, mesh: Mesh | undefined): string | undefined {
  const { workload, mesh: own } = pod;
  if (own === undefined) return undefined;
  const listed = mesh?.workloads.get(workload);
  if (listed === undefined) return `the manifest has no mesh.workloads.${workload}`;
  const ports = (['udpIn', 'udpOut'] as const).filter(
    (name) => !own[name].every((port) => listed[name].includes(port)),
  );
  const switches = (['evidence', 'metrics'] as const).filter((name) => own[name] && !listed[name]);
  const missing = [...ports, ...switches].join(', ');
  if (missing === '') return undefined;
  return `mesh.workloads.${workload} in the manifest lacks this pod's exceptions: ${missing}`;
}

/** The rules file of a pod in the mesh. After a mismatch it allows nothing. */
export function meshFiles(pod: MeshedPod, mesh: Mesh | undefined): readonly OutputFile[] {
  if (pod.mesh === undefined) return [];
  const applies = mesh !== undefined && meshMismatch(pod, mesh) === undefined;
  const section = applies ? meshJson(mesh) : { workloads: {} };
  return [{ name: MESH_FILE, content: `${JSON.stringify(section)}\n`, mode: 0o444 }];
}
