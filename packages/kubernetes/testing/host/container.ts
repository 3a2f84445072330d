/** One container as containerd and Kata's runtime describe it to the guest. */
import { environmentOf, hostnameOf } from './environment.ts';
import { idOf } from './ids.ts';
import { gpusOf, mountsOf, SHARED } from './mounts.ts';
import type { HostContainer, HostedPod, ImageConfig, PodSpec } from './types.ts';

const CAPABILITIES =
  'CHOWN DAC_OVERRIDE FSETID FOWNER MKNOD NET_RAW SETGID SETUID SETFCAP SETPCAP NET_BIND_SERVICE ' +
  'SYS_CHROOT KILL AUDIT_WRITE';
const OTHER_CAPABILITIES =
  'DAC_READ_SEARCH LINUX_IMMUTABLE NET_BROADCAST NET_ADMIN IPC_LOCK IPC_OWNER SYS_MODULE ' +
  'SYS_RAWIO SYS_PTRACE SYS_PACCT SYS_ADMIN SYS_BOOT SYS_NICE SYS_RESOURCE SYS_TIME ' +
  'SYS_TTY_CONFIG LEASE AUDIT_CONTROL MAC_OVERRIDE MAC_ADMIN SYSLOG WAKE_ALARM BLOCK_SUSPEND ' +
  'AUDIT_READ PERFMON BPF CHECKPOINT_RESTORE';
const MASKED =
  '/proc/asound /proc/acpi /proc/kcore /proc/keys /proc/latency_stats /proc/timer_list ' +
  '/proc/timer_stats /proc/sched_debug /proc/scsi /sys/firmware /sys/devices/virtual/powercap';
const READONLY = '/proc/bus /proc/fs /proc/irq /proc/sys /proc/sysrq-trigger';

const POD_UID = 'd52808f4-575a-4036-b767-db84e7dcffee';
const POD_SLICE = `kubepods-besteffort-pod${POD_UID.replaceAll('-', '_')}.slice`;
const BUNDLES = '/run/containerd/io.containerd.runtime.v2.task/k8s.io/';

const OF_SANDBOX = {
  'io.kubernetes.cri.podsandbox.image-name': 'registry.k8s.io/pause:3.10',
  'io.kubernetes.cri.sandbox-cpu-period': '100000',
  'io.kubernetes.cri.sandbox-cpu-quota': '0',
  'io.kubernetes.cri.sandbox-cpu-shares': '2',
  'io.kubernetes.cri.sandbox-log-directory': '/var/log/pods/default',
  'io.kubernetes.cri.sandbox-memory': '0',
  'nerdctl/network-namespace': '/var/run/netns/cni-1',
};

/** Files that the runtime copies in before it creates the container. */
export function copiesOf(pod: HostedPod, container: HostContainer): readonly string[] {
  const { mounts } = mountsOf(pod, container);
  return mounts.map(({ source }) => source).filter((source) => source.startsWith(SHARED));
}

/** A whole CreateContainerRequest. */
export function containerRequest(
  pod: HostedPod,
  container: HostContainer,
): Readonly<Record<string, unknown>> {
  const id = idOf(pod, container.name);
  const isSandbox = container.name === 'SANDBOX';
  const root = `/run/kata-containers/${id}/rootfs`;
  const { mounts, storages, devices } = mountsOf(pod, container);
  const annotations = annotationsOf(pod, container, id);
  const image = {
    driver: 'image_guest_pull',
    driver_options: [`image_guest_pull=${JSON.stringify({ metadata: annotations })}`],
    source: isSandbox ? 'pause' : container.image,
    fstype: 'overlay',
    options: [],
    mount_point: root,
    fs_group: null,
    shared: false,
  };
  return {
    container_id: id,
    exec_id: id,
    string_user: null,
    devices: [...devices.map(({ request }) => request), ...gpusOf(container).map(gpuDevice)],
    storages: [image, ...storages],
    OCI: {
      Version: '1.3.0',
      Process: processOf(pod, container),
      Root: {
        Path: root,
        Readonly: isSandbox || container.securityContext?.['readOnlyRootFilesystem'] === true,
      },
      Hostname: isSandbox ? hostnameOf(pod) : '',
      Mounts: mounts,
      Hooks: null,
      Annotations: annotations,
      Linux: linuxOf(
        pod,
        container,
        id,
        devices.map(({ device }) => device),
      ),
      Solaris: null,
      Windows: null,
    },
    sandbox_pidns: !isSandbox && pod.spec.shareProcessNamespace === true,
    shared_mounts: [],
    stdin_port: 0,
    stdout_port: 0,
    stderr_port: 0,
  };
}

function gpuDevice(id: string, index: number): object {
  const options = [`0000:6${index}:00.0=0${index + 2}/00`];
  const container_path = `/dev/vfio/devices/${id}`;
  return { id, type_: 'vfio-pci-gk', vm_path: '', container_path, options };
}

function annotationsOf(
  pod: HostedPod,
  container: HostContainer,
  id: string,
): Readonly<Record<string, string>> {
  const { name, image, terminationMessagePath, terminationMessagePolicy } = container;
  const isSandbox = name === 'SANDBOX';
  const gpus = gpusOf(container).map(
    (gpu, index) => [`cdi.k8s.io/${gpu}`, `nvidia.com/gpu=${index}`] as const,
  );
  return {
    'io.katacontainers.pkg.oci.bundle_path': `${BUNDLES}${id}`,
    'io.katacontainers.pkg.oci.container_type': isSandbox ? 'pod_sandbox' : 'pod_container',
    'io.kubernetes.cri.container-type': isSandbox ? 'sandbox' : 'container',
    'io.kubernetes.cri.sandbox-id': idOf(pod, 'SANDBOX'),
    'io.kubernetes.cri.sandbox-name': pod.name,
    'io.kubernetes.cri.sandbox-namespace': 'default',
    'io.kubernetes.cri.sandbox-uid': POD_UID,
    ...(isSandbox
      ? OF_SANDBOX
      : {
          'io.kubernetes.container.terminationMessagePath':
            terminationMessagePath ?? '/dev/termination-log',
          'io.kubernetes.container.terminationMessagePolicy': terminationMessagePolicy ?? 'File',
          'io.kubernetes.cri.container-name': name,
          'io.kubernetes.cri.image-name': image,
          ...Object.fromEntries(gpus),
        }),
  };
}

function processOf(pod: HostedPod, container: HostContainer): object {
  const isSandbox = container.name === 'SANDBOX';
  const image: ImageConfig = isSandbox
    ? { Entrypoint: ['/pause'], User: '65535:65535' }
    : (pod.images[container.image] ?? {});
  const { command = [], args = [], securityContext = {} } = container;
  const { env, expand } = environmentOf(pod, container, image);
  const entrypoint = image.Entrypoint?.join() === '' ? [] : (image.Entrypoint ?? []);
  const start = command.length > 0 ? command.map(expand) : entrypoint;
  const isOwn = command.length > 0 || args.length > 0;
  const set = capabilitiesOf(securityContext);
  return {
    Terminal: container.tty === true,
    ConsoleSize: null,
    User: userOf(pod, container, image),
    Args: [...start, ...(isOwn ? args.map(expand) : (image.Cmd ?? []))],
    Env: env,
    Cwd: container.workingDir ?? (image.WorkingDir || '/'),
    Capabilities: { Bounding: set, Effective: set, Inheritable: [], Permitted: set, Ambient: [] },
    Rlimits: [],
    NoNewPrivileges: isSandbox || securityContext['allowPrivilegeEscalation'] === false,
    ApparmorProfile: isSandbox ? '' : 'cri-containerd.apparmor.d',
    OOMScoreAdj: 1000,
    SelinuxLabel: '',
  };
}

function capabilitiesOf(context: Readonly<Record<string, unknown>>): readonly string[] {
  const { add = [], drop = [] } = (context['capabilities'] ?? {}) as Record<string, string[]>;
  const all = `${CAPABILITIES} ${OTHER_CAPABILITIES}`.split(' ');
  if (context['privileged'] === true) return all.map((one) => `CAP_${one}`);
  const kept = drop.includes('ALL') ? [] : add.includes('ALL') ? all : CAPABILITIES.split(' ');
  return [...new Set([...kept, ...add])]
    .filter((one) => one !== 'ALL' && !drop.includes(one))
    .map((one) => `CAP_${one}`);
}

/** Guests that pull images leave the host nothing to look users up in. */
function userOf(pod: HostedPod, container: HostContainer, image: ImageConfig): object {
  const context = { ...pod.spec.securityContext, ...container.securityContext };
  const [uid = '0', gid = '0'] = (image.User ?? '').split(':').map((text) => text || '0');
  const isSandbox = container.name === 'SANDBOX';
  const GID = Number(context['runAsGroup'] ?? (isSandbox && !('runAsUser' in context) ? gid : 0));
  const { supplementalGroups = [], fsGroup } = context as Record<string, number[] | undefined>;
  const groups = [GID, ...supplementalGroups, ...(fsGroup === undefined ? [] : [fsGroup])];
  const UID = Number(context['runAsUser'] ?? uid);
  return { UID, GID, AdditionalGids: isSandbox ? [GID] : [...new Set(groups)], Username: '' };
}

function sysctlsOf({ securityContext }: PodSpec): Readonly<Record<string, string>> {
  const { sysctls = [] } = (securityContext ?? {}) as {
    readonly sysctls?: readonly { readonly name: string; readonly value: string }[];
  };
  const own = sysctls.map(({ name, value }) => [name, value] as const);
  return {
    'net.ipv4.ip_unprivileged_port_start': '0',
    'net.ipv4.ping_group_range': '0 2147483647',
    ...Object.fromEntries(own),
  };
}

function linuxOf(
  { spec }: HostedPod,
  { name, securityContext, volumeMounts = [] }: HostContainer,
  id: string,
  devices: readonly object[],
): object {
  const cpu = { Shares: 2, Quota: 0, Period: 100_000, RealtimeRuntime: 0, RealtimePeriod: 0 };
  const isMasked = securityContext?.['privileged'] !== true;
  // The kubelet lists what containers mask, containerd what the sandbox does.
  const masked = [...MASKED.split(' '), ...(name === 'SANDBOX' ? [] : ['/proc/interrupts'])];
  const has = (mode: string): boolean => volumeMounts.some((one) => one.mountPropagation === mode);
  return {
    UIDMappings: [],
    GIDMappings: [],
    Sysctl: name === 'SANDBOX' ? sysctlsOf(spec) : {},
    Resources: {
      Devices: [],
      Memory: null,
      CPU: { ...cpu, Cpus: '', Mems: '' },
      Pids: null,
      BlockIO: null,
      HugepageLimits: [],
      Network: null,
    },
    CgroupsPath: `${POD_SLICE}:cri-containerd:${id}`,
    Namespaces: ['ipc', 'uts', 'mount'].map((Type) => ({ Type, Path: '' })),
    Devices: devices,
    Seccomp: null,
    RootfsPropagation: has('Bidirectional') ? 'rshared' : has('HostToContainer') ? 'rslave' : '',
    MaskedPaths: isMasked ? masked : [],
    ReadonlyPaths: isMasked ? READONLY.split(' ') : [],
    MountLabel: '',
    IntelRdt: null,
  };
}
