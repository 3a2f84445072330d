/**
 * Turns what the kubelet and containerd gave to runc into the requests of a Kata guest. Processes,
 * hostnames, mount points and their options are the recorded ones. Only what Kata's runtime adds,
 * the sources of mounts and their storages, comes from the model that Kata recordings verify.
 */
import { basename } from 'node:path';
import { idOf } from '../../../packages/kubernetes/testing/host/ids.ts';
import { SHARED } from '../../../packages/kubernetes/testing/host/mounts.ts';
import type { HostedPod, PodSpec } from '../../../packages/kubernetes/testing/host/types.ts';
import { lifeOf, type Asked } from '../../../packages/kubernetes/testing/host.ts';
import { ownConfig } from '../../../packages/kubernetes/test/support/guest.ts';
import { IMAGES, INITIALIZER_IMAGE } from './node-files.ts';

interface OciProcess {
  readonly terminal?: boolean;
  readonly user: { readonly uid: number; readonly gid: number; readonly additionalGids?: number[] };
  readonly args: readonly string[];
  readonly env: readonly string[];
  readonly cwd: string;
  readonly capabilities: Readonly<Record<string, readonly string[] | undefined>>;
  readonly noNewPrivileges?: boolean;
}

interface OciMount {
  readonly destination: string;
  readonly source: string;
  readonly type: string;
  readonly options: readonly string[];
}

/** The parts of an OCI runtime specification that a policy decides on. */
export interface OciSpec {
  readonly process: OciProcess;
  readonly root: { readonly readonly?: boolean };
  readonly hostname?: string;
  readonly mounts: readonly OciMount[];
  readonly annotations: Readonly<Record<string, string>>;
  readonly linux: {
    readonly sysctl?: Readonly<Record<string, string>>;
    readonly maskedPaths?: readonly string[];
    readonly readonlyPaths?: readonly string[];
    readonly rootfsPropagation?: string;
  };
}

/** One pod as the API server stored it, and each of its containers as the node started it. */
export interface Recording {
  readonly name: string;
  readonly spec: PodSpec;
  readonly containers: Readonly<Record<string, { config: OciSpec; execs: OciProcess[] }>>;
}

interface Creation {
  readonly container_id: string;
  readonly OCI: {
    readonly Process: object;
    readonly Root: object;
    readonly Linux: { readonly Sysctl: object };
    readonly Mounts: readonly { destination: string; source: string; type_: string }[];
  };
}

/** The requests of the pod's whole life. */
export function requestsOf({ name, spec, containers }: Recording): readonly Asked[] {
  const images = { ...IMAGES, [INITIALIZER_IMAGE]: ownConfig('initializer') };
  const pod: HostedPod = { name, spec, images };
  const hostname = containers['SANDBOX']?.config.hostname;
  return lifeOf(pod).flatMap((asked): readonly Asked[] => {
    const { kind, request, about } = asked;
    if (kind === 'ExecProcessRequest') return [];
    if (kind === 'CreateSandboxRequest') return [{ ...asked, request: { ...request, hostname } }];
    if (kind !== 'CreateContainerRequest' && kind !== 'StartContainerRequest') return [asked];
    const recorded = containers[about];
    if (recorded === undefined) throw new Error(`${name}: ${about} was not recorded`);
    if (kind === 'StartContainerRequest') {
      return [asked, ...recorded.execs.map((one) => execRequest(idOf(pod, about), one, about))];
    }
    const translate = about === 'SANDBOX' ? sandboxOf : containerOf;
    const OCI = translate(request as unknown as Creation, recorded.config);
    return [{ ...asked, request: { ...request, OCI } }];
  });
}

/** The process depends on the node's pause image, so only the pod's settings are taken. */
function sandboxOf({ OCI }: Creation, { hostname, linux }: OciSpec): object {
  return { ...OCI, Hostname: hostname, Linux: { ...OCI.Linux, Sysctl: linux.sysctl ?? {} } };
}

function containerOf({ OCI, container_id }: Creation, config: OciSpec): object {
  const { linux } = config;
  const place = ({ destination }: { destination: string }): string =>
    destination.replace(/^\/|\/$/g, '');
  const Mounts = config.mounts.map((mount) => {
    const { destination, source, type: type_, options } = mount;
    if (type_ !== 'bind') return { destination, source, type_, options };
    if (destination === '/dev/shm' && !source.includes('kubernetes.io~')) {
      return { destination, source: '/run/kata-containers/sandbox/shm', type_, options: ['rbind'] };
    }
    const copied = `${SHARED}${container_id}-${'0'.repeat(16)}-${basename(destination)}`;
    const modelled = OCI.Mounts.find((one) => place(one) === place(mount));
    return { destination, source: modelled?.source ?? copied, type_, options };
  });
  return {
    ...OCI,
    Process: { ...OCI.Process, ...processOf(config.process) },
    Root: { ...OCI.Root, Readonly: config.root.readonly === true },
    Hostname: config.hostname ?? '',
    Mounts,
    Linux: {
      ...OCI.Linux,
      Sysctl: linux.sysctl ?? {},
      MaskedPaths: linux.maskedPaths ?? [],
      ReadonlyPaths: linux.readonlyPaths ?? [],
      RootfsPropagation: linux.rootfsPropagation ?? '',
    },
  };
}

function processOf(process: OciProcess): object {
  const { uid, gid, additionalGids = [] } = process.user;
  const sets = ['Bounding', 'Effective', 'Inheritable', 'Permitted', 'Ambient'].map(
    (set) => [set, onFullNode(process.capabilities[set.toLowerCase()] ?? [])] as const,
  );
  return {
    Terminal: process.terminal === true,
    User: { UID: uid, GID: gid, AdditionalGids: additionalGids, Username: '' },
    Args: process.args,
    Env: process.env,
    Cwd: process.cwd,
    Capabilities: Object.fromEntries(sets),
    NoNewPrivileges: process.noNewPrivileges === true,
    SelinuxLabel: '',
  };
}

/**
 * To containerd, all capabilities are those that it has itself, and a test node inside a container
 * may lack CAP_SYS_RESOURCE. The generated pods get CAP_MAC_ADMIN only by asking for all.
 */
function onFullNode(capabilities: readonly string[]): readonly string[] {
  const hasAll = capabilities.includes('CAP_MAC_ADMIN');
  return hasAll ? [...new Set([...capabilities, 'CAP_SYS_RESOURCE'])] : capabilities;
}

/** Kata's runtime passes no capabilities with an exec. */
function execRequest(container_id: string, recorded: OciProcess, about: string): Asked {
  const process = { ...processOf(recorded), Capabilities: null };
  const ports = { stdin_port: 0, stdout_port: 0, stderr_port: 0 };
  const request = { container_id, exec_id: 'exec', string_user: null, process, ...ports };
  return { kind: 'ExecProcessRequest', request, about };
}
