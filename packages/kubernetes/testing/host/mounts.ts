/** Mounts, storages and devices of a container, as Kata's runtime turns them into the guest's. */
import { createHash } from 'node:crypto';
import { basename } from 'node:path';
import { idOf } from './ids.ts';
import type { HostContainer, HostedPod, HostMount } from './types.ts';

/** Where the runtime copies files to. */
export const SHARED = '/run/kata-containers/shared/containers/';
const SANDBOX = '/run/kata-containers/sandbox';

interface Mount {
  readonly destination: string;
  readonly source: string;
  readonly type_: string;
  readonly options: readonly string[];
}

interface Mounted {
  readonly mounts: readonly Mount[];
  readonly storages: readonly object[];
  readonly devices: readonly { readonly request: object; readonly device: object }[];
}

function mount(destination: string, source: string, type_: string, options: string): Mount {
  return { destination, source, type_, options: options.split(' ') };
}

/** Names of the VFIO devices of a container's GPUs. */
export function gpusOf({ resources }: HostContainer): readonly string[] {
  const length = Number(resources?.limits?.['nvidia.com/pgpu'] ?? 0);
  return Array.from({ length }, (_, index) => `vfio${index + 4}`);
}

/** Everything that a container has in its file system apart from its image. */
export function mountsOf(pod: HostedPod, container: HostContainer): Mounted {
  const id = idOf(pod, container.name);
  const copied = (place: string, options: string): Mount => {
    const random = createHash('sha256')
      .update(id + place)
      .digest('hex')
      .slice(0, 16);
    return mount(place, `${SHARED}${id}-${random}-${basename(place)}`, 'bind', options);
  };
  if (container.name === 'SANDBOX') {
    const all = [...(pod.spec.initContainers ?? []), ...pod.spec.containers];
    const dns = copied('/etc/resolv.conf', 'rbind ro nosuid nodev noexec');
    return {
      mounts: [...kernelMounts(all.some(isPrivileged)), SHM, dns],
      storages: [],
      devices: [],
    };
  }
  const own = (container.volumeMounts ?? []).map((one) => volumeMount(pod, one, copied));
  const taken = own.map(([one]) => clean(one));
  const isFree = (one: Mount): boolean => !taken.includes(clean(one));
  const access = isPrivileged(container) ? 'rw' : 'ro';
  const cgroup = mount(
    '/sys/fs/cgroup',
    'cgroup',
    'cgroup',
    `nosuid noexec nodev relatime ${access}`,
  );
  const first = [...kernelMounts(isPrivileged(container)), cgroup].filter(
    (one) => isFree(one) && !(taken.includes('/dev') && one.destination.startsWith('/dev/')),
  );
  // containerd sorts the others by depth, so that none hides another.
  const others = [
    ...own.map(([one]) => one),
    ...addedMounts(pod, container, copied).filter(isFree),
  ];
  const depthOf = (one: Mount): number => clean(one).split('/').length;
  return {
    mounts: [...first, ...others.toSorted((left, right) => depthOf(left) - depthOf(right))],
    storages: own.flatMap(([, storage]) => (storage === undefined ? [] : [storage])),
    devices: (container.volumeDevices ?? []).map(({ devicePath }, index) => ({
      request: {
        id: `1:${index}`,
        type_: 'scsi',
        vm_path: '',
        container_path: devicePath,
        options: [],
      },
      device: {
        Path: devicePath,
        Type: 'b',
        Major: 8,
        Minor: index,
        FileMode: 432,
        UID: 0,
        GID: 0,
      },
    })),
  };
}

const SHM = mount('/dev/shm', `${SANDBOX}/shm`, 'bind', 'rbind');

function clean({ destination }: Mount): string {
  return destination.replace(/\/+$/, '');
}

function isPrivileged({ securityContext }: HostContainer): boolean {
  return securityContext?.['privileged'] === true;
}

function kernelMounts(isWritable: boolean): readonly Mount[] {
  const terminals = 'nosuid noexec newinstance ptmxmode=0666 mode=0620 gid=5';
  return [
    mount('/proc', 'proc', 'proc', 'nosuid noexec nodev'),
    mount('/dev', 'tmpfs', 'tmpfs', 'nosuid strictatime mode=755 size=65536k'),
    mount('/dev/pts', 'devpts', 'devpts', terminals),
    mount('/dev/mqueue', 'mqueue', 'mqueue', 'nosuid noexec nodev'),
    mount('/sys', 'sysfs', 'sysfs', `nosuid noexec nodev ${isWritable ? 'rw' : 'ro'}`),
  ];
}

/** What the API server, the kubelet and containerd add, in this order. */
function addedMounts(
  pod: HostedPod,
  container: HostContainer,
  copied: (place: string, options: string) => Mount,
): readonly Mount[] {
  const token = copied('/var/run/secrets/kubernetes.io/serviceaccount', 'rbind rprivate ro');
  const log = container.terminationMessagePath ?? '/dev/termination-log';
  const access = container.securityContext?.['readOnlyRootFilesystem'] === true ? 'ro' : 'rw';
  const ofImage = Object.keys(pod.images[container.image]?.Volumes ?? {});
  return [
    ...(pod.spec.automountServiceAccountToken === false ? [] : [token]),
    ...['/etc/hosts', log].map((place) => copied(place, 'rbind rprivate rw')),
    ...['/etc/hostname', '/etc/resolv.conf'].map((place) =>
      copied(place, `rbind rprivate ${access}`),
    ),
    SHM,
    ...ofImage.map((place) => copied(place, 'rbind rprivate rw')),
  ];
}

const PROPAGATION: Readonly<Record<string, string>> = {
  Bidirectional: 'rshared',
  HostToContainer: 'rslave',
};

function volumeMount(
  pod: HostedPod,
  one: HostMount,
  copied: (place: string, options: string) => Mount,
): readonly [Mount, object?] {
  const volumes = pod.spec.volumes ?? [];
  const index = volumes.findIndex(({ name }) => name === one.name);
  const { emptyDir, hostPath, ...other } = (volumes[index] ?? {}) as Readonly<
    Record<string, unknown>
  >;
  const isText = ['configMap', 'secret', 'projected', 'downwardAPI'].some((kind) => kind in other);
  const propagation = PROPAGATION[one.mountPropagation ?? ''] ?? 'rprivate';
  const options = `rbind ${propagation} ${isText || one.readOnly === true ? 'ro' : 'rw'}`;
  const { path = '' } = (hostPath ?? {}) as { readonly path?: string };
  if (/^\/(sys|proc|dev)(\/|$)/.test(path)) return [mount(one.mountPath, path, 'bind', options)];
  if (emptyDir === undefined) return [copied(one.mountPath, options)];
  const { fsGroup } = (pod.spec.securityContext ?? {}) as { readonly fsGroup?: number };
  const { medium = '' } = (emptyDir ?? {}) as { readonly medium?: string };
  if (medium === 'Memory') {
    const mount_point = `${SANDBOX}/ephemeral/${one.name}`;
    const shape = { driver: 'ephemeral', driver_options: [], source: 'tmpfs', fstype: 'tmpfs' };
    const group = fsGroup === undefined ? [] : [`fsgid=${fsGroup}`];
    const storage = { ...shape, options: group, mount_point, fs_group: null, shared: false };
    return [mount(one.mountPath, mount_point, 'bind', options), storage];
  }
  const source = `0:${index}`;
  const mount_point = `${SANDBOX}/storage/${btoa(source)}`;
  const fs_group = fsGroup === undefined ? null : { group_id: fsGroup, group_change_policy: 0 };
  const driver_options = ['encryption_key=ephemeral', 'create_filesystem'];
  const shape = { driver: 'scsi', driver_options, source, fstype: 'ext4', options: [] };
  return [
    mount(one.mountPath, mount_point, 'bind', options),
    { ...shape, mount_point, fs_group, shared: true },
  ];
}
