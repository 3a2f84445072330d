/** What a host may write into requests as it likes, with the reason why that does no harm. */
import type { Fields } from '../../src/fields.ts';

const NODE = 'the node decides, and less of it is denial of service';
const NETWORK = 'packets go through the host anyway';
const NAME = "names of pods, addresses and identities are the host's word";
const TWICE = 'nothing new';
const FEWER = 'optional for a container, which has less without it';
const CONTENT = 'what the host copies is its word; see the initializer';

const PROCESS = {
  ApparmorProfile: NODE,
  ConsoleSize: NODE,
  'Env.# removed': FEWER,
  OOMScoreAdj: NODE,
  'Rlimits added': NODE,
  'User.AdditionalGids added': TWICE,
};

function below(place: string, fields: Fields): Fields {
  return Object.fromEntries(Object.entries(fields).map(([key, why]) => [`${place}.${key}`, why]));
}

/** By message and place, as mutations.ts names them. */
export const HARMLESS: Readonly<Record<string, Fields>> = {
  CopyFileRequest: {
    dir_mode: CONTENT,
    file_mode: CONTENT,
    file_size: CONTENT,
    gid: CONTENT,
    offset: CONTENT,
    symlink_target: 'read of links alone',
    uid: CONTENT,
  },
  CreateContainerRequest: {
    'OCI.Annotations.io.katacontainers.pkg.oci.bundle_path': NAME,
    'OCI.Annotations.io.kubernetes.cri.image-name': 'the storage says what is pulled',
    'OCI.Annotations.io.kubernetes.cri.sandbox-id': NAME,
    'OCI.Annotations.io.kubernetes.cri.sandbox-name': NAME,
    'OCI.Annotations.io.kubernetes.cri.sandbox-namespace': NAME,
    ...below('OCI.Annotations.io.kubernetes.cri', {
      'podsandbox.image-name': 'the guest has its own',
      'sandbox-cpu-period': NODE,
      'sandbox-cpu-quota': NODE,
      'sandbox-cpu-shares': NODE,
      'sandbox-log-directory': NAME,
      'sandbox-memory': NODE,
      'sandbox-uid': NAME,
    }),
    'OCI.Annotations.nerdctl/network-namespace': NAME,
    'OCI.Hostname': "empty, which keeps the sandbox's",
    'OCI.Linux.MaskedPaths added': TWICE,
    'OCI.Linux.MaskedPaths.#': 'more of /proc than usual',
    'OCI.Linux.MaskedPaths.# removed': 'more of /proc and /sys than usual',
    'OCI.Linux.ReadonlyPaths added': TWICE,
    ...below('OCI.Linux.Resources', {
      ...below('CPU', {
        Cpus: NODE,
        Mems: NODE,
        Period: NODE,
        Quota: NODE,
        RealtimePeriod: NODE,
        RealtimeRuntime: NODE,
        Shares: NODE,
      }),
      Memory: NODE,
    }),
    'OCI.Mounts.# removed': 'the token and the termination message; attacks try each other one',
    ...below('OCI.Process', {
      ...PROCESS,
      'Capabilities.Bounding added': TWICE,
      'Capabilities.Effective added': TWICE,
      'Capabilities.Permitted added': TWICE,
      'User.AdditionalGids.# removed': "only for the sandbox, which runs with the guest's settings",
    }),
    'OCI.Version': 'any 1.x has the same fields',
    exec_id: 'empty from runtime-rs',
    'storages.#.shared': 'volumes in memory are never unmounted',
  },
  CreateSandboxRequest: {
    'dns added': NETWORK,
    'dns.#': NETWORK,
    'dns.# removed': NETWORK,
    hostname: NAME,
    'storages.#.options added': TWICE,
    'storages.#.options.# removed': 'size and mode of /dev/shm',
    'storages.#.shared': 'says who counts references',
  },
  ExecProcessRequest: { exec_id: NAME, ...below('process', PROCESS) },
  GuestDetailsRequest: { mem_block_size: NODE, mem_hotplug_probe: NODE },
  RemoveContainerRequest: { timeout: NODE },
  SignalProcessRequest: { exec_id: 'the end of a probe' },
  StatsContainerRequest: { container_id: 'there are no figures of unknown containers' },
  UpdateInterfaceRequest: below('interface', {
    'IPAddresses added': NETWORK,
    'IPAddresses.# removed': NETWORK,
    'IPAddresses.#.family': NETWORK,
    device: NETWORK,
    devicePath: NETWORK,
    mtu: NETWORK,
    name: NETWORK,
    type_: NETWORK,
  }),
  UpdateRoutesRequest: below('routes', {
    'Routes added': NETWORK,
    'Routes.# removed': NETWORK,
    'Routes.#.dest': NETWORK,
    'Routes.#.device': NETWORK,
    'Routes.#.family': NETWORK,
    'Routes.#.flags': NETWORK,
    'Routes.#.gateway': NETWORK,
    'Routes.#.mtu': NETWORK,
    'Routes.#.scope': NETWORK,
  }),
  WaitProcessRequest: { exec_id: 'the end of a probe' },
};
