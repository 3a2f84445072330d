/**
 * Rewrites recorded requests of containerd into those of CRI-O 1.37 behind Kata's Go runtime. It
 * follows CRI-O's `createSandboxContainer`, `runPodSandbox` and `SpecAddAnnotations`.
 */
import type { Recorded } from './recordings.ts';

export type Annotations = Record<string, string>;

export interface Mount {
  destination: string;
  source: string;
  type_: string;
  options: string[];
}

interface Process {
  Env: string[];
  NoNewPrivileges: boolean;
  User: { UID: number; GID: number; AdditionalGids: number[] };
  Capabilities: Record<string, string[]>;
}

/** The fields of a CreateContainerRequest that differ between the runtimes. */
export type Creation = {
  container_id: string;
  storages: { driver: string; driver_options: string[] }[];
  OCI: {
    Annotations: Annotations;
    Mounts: Mount[];
    Process: Process;
    Linux: {
      CgroupsPath: string;
      MaskedPaths: string[];
      ReadonlyPaths: string[];
      Sysctl: Annotations;
      Namespaces: { Type: string; Path: string }[];
    };
    Root: { Readonly: boolean };
  };
};

export const CREATE = 'CreateContainerRequest';
export const SHARED = '/run/kata-containers/shared/containers/';
const ONLY_OF_CONTAINERD = /^CAP_(?:AUDIT_WRITE|MKNOD|NET_RAW|SETFCAP|SYS_CHROOT)$/;
const DEFAULTS = [
  'PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin',
  'TERM=xterm',
];
const HARDENED = ['nodev', 'nosuid', 'noexec'];

/** Gives the image's storage the request's annotations as metadata, and these. */
export function pullWith({ OCI, storages }: Creation, more: Annotations = {}): void {
  const options = JSON.stringify({ metadata: { ...OCI.Annotations, ...more } });
  for (const one of storages.filter(({ driver }) => driver === 'image_guest_pull'))
    one.driver_options = [`image_guest_pull=${options}`];
}

/** The mount of a file that the host has copied for this container. */
export function copiedFile(request: Creation, destination: string, options: string[]): Mount {
  const name = destination.slice(destination.lastIndexOf('/') + 1);
  const source = `${SHARED}${request.container_id}-${'0'.repeat(16)}-${name}`;
  return { destination, source, type_: 'bind', options };
}

function annotationsOf(before: Annotations): Annotations {
  const name = before['io.kubernetes.cri.container-name'] ?? 'POD';
  const labels = { 'io.kubernetes.container.name': name, 'pod-template-hash': '5d8f' };
  return {
    ...Object.fromEntries(Object.entries(before).filter(([key]) => !/\.cri\.|^nerdctl/.test(key))),
    ...labels,
    'io.container.manager': 'cri-o',
    'io.kubernetes.cri-o.ContainerType': before['io.kubernetes.cri.container-type'] ?? '',
    'io.kubernetes.cri-o.Labels': JSON.stringify(labels),
    'io.kubernetes.cri-o.Metadata': JSON.stringify({ name }),
    'org.systemd.property.After': "['crio.service']",
  };
}

function containerMounts(request: Creation): Mount[] {
  const { Mounts, Root } = request.OCI;
  const access = Root.Readonly ? 'ro' : 'rw';
  const isReplaced = ({ destination, source }: Mount): boolean =>
    ['/etc/resolv.conf', '/etc/hostname'].includes(destination) && source.startsWith(SHARED);
  const volumes = Mounts.filter((one) => one.options.length === 3 && one.type_ === 'bind').filter(
    (one) => !isReplaced(one),
  );
  const own = [
    copiedFile(request, '/etc/resolv.conf', [access, 'bind', ...HARDENED]),
    copiedFile(request, '/etc/hostname', [access, 'bind']),
    copiedFile(request, '/run/.containerenv', [access, 'bind']),
  ].filter(({ destination }) => !volumes.some((one) => one.destination === destination));
  return [
    ...Mounts.filter((one) => !volumes.includes(one) && !isReplaced(one)),
    ...own,
    ...volumes.map((one) => ({ ...one, options: [...one.options, 'bind'] })),
  ];
}

function rewriteCreation(request: Creation): void {
  const { OCI } = request;
  const { Process, Linux } = OCI;
  const isSandbox = OCI.Annotations['io.kubernetes.cri.container-type'] === 'sandbox';
  OCI.Annotations = annotationsOf(OCI.Annotations);
  pullWith(request, { 'io.katacontainers.config.hypervisor.cc_init_data': 'H4sI' });
  Linux.CgroupsPath = `kubepods-burstable-pod1.slice:crio:${request.container_id}`;
  for (const [group, names] of Object.entries(Process.Capabilities))
    Process.Capabilities[group] = names.filter((name) => !ONLY_OF_CONTAINERD.test(name));
  if (!isSandbox) {
    Process.Env.unshift(...DEFAULTS);
    Linux.MaskedPaths.push('/sys/fs/selinux');
    OCI.Mounts = containerMounts(request);
    return;
  }
  Object.assign(Process, { Env: [...DEFAULTS], NoNewPrivileges: false });
  Object.assign(Process.User, { UID: 0, GID: 0, AdditionalGids: [] });
  Object.assign(Linux, { MaskedPaths: [], ReadonlyPaths: [], Sysctl: {} });
  const files = ['/etc/resolv.conf', '/etc/hostname'];
  OCI.Mounts = [
    ...OCI.Mounts.filter(({ destination }) => !files.includes(destination)),
    ...files.map((path) => copiedFile(request, path, ['ro', 'bind', ...HARDENED])),
  ];
}

/** A pod's requests as a node with CRI-O sends them. */
export function fromCriO(life: readonly Recorded[]): readonly Recorded[] {
  return structuredClone(life).flatMap((one) => {
    const { kind, request } = one;
    if (kind === CREATE) rewriteCreation(request as Creation);
    if (kind === 'ExecProcessRequest') (request['process'] as Process).Env.unshift(...DEFAULTS);
    const path = String(request['path']);
    if (kind !== 'CopyFileRequest' || !path.endsWith('-hosts')) return [one];
    const marker = { ...request, path: path.replace(/hosts$/, '.containerenv') };
    return [one, { ...one, request: marker }];
  });
}
