/** How the requests of Kata's runtime-rs differ from those of its Go runtime. */
import type { Asked } from './host.ts';

interface Process {
  readonly Capabilities: Readonly<Record<string, readonly string[]>>;
  readonly NoNewPrivileges: boolean;
}

interface Mount {
  readonly destination: string;
  readonly source: string;
}

interface Creation {
  readonly OCI: {
    readonly Mounts: readonly Mount[];
    readonly Process: Process;
    readonly Linux: { readonly MaskedPaths: readonly string[] };
  };
}

/** The same life under runtime-rs, on a node with cgroup v2. */
export function inRuntimeRs(life: readonly Asked[]): readonly Asked[] {
  const processes = new Map<unknown, Process>();
  return life.map((asked) => {
    const { kind, request } = asked;
    const id = request['container_id'];
    if (kind === 'CreateContainerRequest') {
      const OCI = specOf(request as unknown as Creation, asked.about === 'SANDBOX');
      processes.set(id, OCI.Process);
      return { ...asked, request: { ...request, exec_id: '', OCI } };
    }
    if (kind === 'ExecProcessRequest') {
      // Unlike the Go runtime, it keeps NoNewPrivileges of the container's own process.
      const { Args } = request['process'] as { readonly Args: readonly string[] };
      const process = { ...processes.get(id), Args, Capabilities: null, Terminal: false };
      return { ...asked, request: { ...request, process } };
    }
    const isMain = id !== undefined && request['exec_id'] === id;
    return isMain ? { ...asked, request: { ...request, exec_id: '' } } : asked;
  });
}

function specOf({ OCI }: Creation, isSandbox: boolean): Creation['OCI'] {
  const sets = Object.entries(OCI.Process.Capabilities).map(
    ([set, names]) => [set, names.map((name) => name.replace('CAP_', ''))] as const,
  );
  // Privileged containers, which mask nothing, get no cgroup namespace.
  const hasCgroup = !isSandbox && OCI.Linux.MaskedPaths.length > 0;
  const types = ['ipc', 'uts', 'mnt', ...(hasCgroup ? ['cgroup'] : [])];
  const Linux = { ...OCI.Linux, Namespaces: types.map((Type) => ({ Type, Path: '' })) };
  const Process = { ...OCI.Process, Capabilities: Object.fromEntries(sets) };
  return { ...OCI, Process, Linux, Mounts: OCI.Mounts.filter((mount) => !isDropped(mount)) };
}

/** It recognizes a device by the mount's destination. Elsewhere it tries to copy it, and cannot. */
function isDropped({ source, destination }: Mount): boolean {
  return source.startsWith('/dev/') && !/^\/dev(\/|$)/.test(destination);
}
