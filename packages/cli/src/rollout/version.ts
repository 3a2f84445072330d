/** The version of the Kubernetes cluster that kubectl reaches. */
import type { Steps } from '../kubernetes/steps.ts';

/** Minor versions. */
export interface KubernetesVersion {
  readonly server: number;
  /** Among the API server and, if the user can list them, the kubelets. */
  readonly oldest: number;
  /** The API server's whole version, such as `v1.34.3-eks`. */
  readonly full: string;
}

/** @returns undefined if the API server does not answer */
export async function kubernetesVersion(steps: Steps): Promise<KubernetesVersion | undefined> {
  const [server, nodes] = await Promise.all([
    steps.query(['version', '--output=json']),
    steps.query(['get', 'nodes', '--output=jsonpath={.items[*].status.nodeInfo.kubeletVersion}']),
  ]);
  const [, full, minor] =
    /"serverVersion":[^}]*"gitVersion": ?"(v1\.(\d+)[\w.+-]*)/.exec(server.stdout) ?? [];
  if (full === undefined || minor === undefined) return undefined;
  const minors = [minor, ...(nodes.stdout.match(/(?<=\bv1\.)\d+/g) ?? [])];
  return { server: Number(minor), oldest: Math.min(...minors.map(Number)), full };
}
