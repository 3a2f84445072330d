/** A container's mounts, and which of them the host copies into the guest. */
import { posix } from 'node:path';
import type { ImageConfiguration } from '@witan/oci';
import {
  asFields,
  asText,
  field,
  invalid,
  optionalList,
  requiredField,
  containersOf,
  type Fields,
  type Located,
} from '../../fields.ts';
import { FILE_NAME, FILE_PREFIX, guestPathOf } from '../../launcher/files.ts';
import { isNameFile, RESOLVER_SOURCE } from '../../name-files.ts';
import { mapIn, textIn } from '../../objects/pods.ts';
import type { MountPolicy } from '../document.ts';

/** Mounts of one container by their paths. */
export type Mounts = Readonly<Record<string, MountPolicy>>;

/** Name under which the host copies the token of a service account. */
export const TOKEN = 'serviceaccount';

/** Volume types that Kubernetes populates and mounts read-only. */
const TEXT_KINDS: readonly string[] = ['configMap', 'secret', 'projected', 'downwardAPI'];
/** Paths under these directories refer to the guest's own. */
export const GUEST_PATHS: RegExp = /^\/(sys|proc|dev)(\/|$)/;
const PROPAGATIONS: Readonly<Record<string, string>> = {
  None: 'rprivate',
  HostToContainer: 'rslave',
  Bidirectional: 'rshared',
};
/** On cgroup v2 containerd copies two options from the node's own mount, if it has them. */
export const CGROUP_OPTIONS: readonly string[] = [
  'nodev noexec nosuid relatime rw',
  'nodev noexec nosuid nsdelegate relatime rw',
  'memory_recursiveprot nodev noexec nosuid relatime rw',
  'memory_recursiveprot nodev noexec nosuid nsdelegate relatime rw',
];
/** Read-only and writable. */
export const SYSFS_OPTIONS: readonly string[] = [
  'nodev noexec nosuid ro',
  'nodev noexec nosuid rw',
];
/** Options of the sandbox's /etc/resolv.conf. */
export const RESOLVER_OPTIONS = 'nodev noexec nosuid rbind ro';
const PRIVILEGED_MOUNTS: Mounts = {
  '/sys': { type: 'sysfs', source: 'sysfs', options: ['nodev noexec nosuid rw'] },
  '/sys/fs/cgroup': { type: 'cgroup', source: 'cgroup', options: CGROUP_OPTIONS },
};

/** @throws KubernetesError KUBERNETES_FIELD_INVALID for what the guest could not check */
export function mountsOf(
  container: Located<Fields>,
  spec: Located<Fields>,
  image: ImageConfiguration,
): Mounts {
  const volumes = new Map(
    optionalList(spec, 'volumes').map((item) => {
      const volume = asFields(item);
      return [asText(requiredField(volume, 'name')), volume] as const;
    }),
  );
  const mounts: Record<string, MountPolicy> = { ...extraMounts(container, spec) };
  for (const path of image.volumes) {
    const place = posix.resolve('/', path);
    mounts[place] = { copied: posix.basename(place), options: options('rw'), optional: true };
  }
  for (const item of optionalList(container, 'volumeMounts')) {
    const mount = asFields(item);
    const place = placeOf(mount);
    mounts[place] = mountOf(mount, place, volumes.get(asText(requiredField(mount, 'name'))));
  }
  return mounts;
}

/** Path of a container's termination message. */
export function terminationLogOf(container: Located<Fields>): string {
  return textIn(container, 'terminationMessagePath') || '/dev/termination-log';
}

function extraMounts(container: Located<Fields>, spec: Located<Fields>): Mounts {
  const log = terminationLogOf(container);
  return {
    [log]: { copied: posix.basename(log), options: options('rw'), optional: true },
    ...(field(spec, 'automountServiceAccountToken')?.value !== false && {
      '/var/run/secrets/kubernetes.io/serviceaccount': {
        copied: TOKEN,
        options: options('ro'),
        optional: true,
      },
    }),
    ...(isPrivileged(container) && PRIVILEGED_MOUNTS),
  };
}

function isPrivileged(container: Located<Fields>): boolean {
  return mapIn(container, 'securityContext').value['privileged'] === true;
}

/** Mounts of the sandbox. Since 2.1 containerd makes its /sys writable in a privileged pod. */
export function sandboxMounts(spec: Located<Fields>): Mounts {
  const all = containersOf(spec);
  return {
    '/etc/resolv.conf': { copied: 'resolv.conf', options: [RESOLVER_OPTIONS] },
    ...(all.some(isPrivileged) && {
      '/sys': { type: 'sysfs', source: 'sysfs', options: SYSFS_OPTIONS },
    }),
  };
}

/** containerd gives a container's root the widest propagation that one of its mounts has. */
export function rootPropagationOf(mounts: Mounts): string {
  const used = Object.values(mounts).flatMap((mount) => mount.options.join(' ').split(' '));
  return ['rshared', 'rslave'].find((one) => used.includes(one)) ?? '';
}

/** The host sends the path verbatim, so it must already be the one that the guest uses. */
function placeOf(mount: Located<Fields>): string {
  const path = requiredField(mount, 'mountPath');
  const place = posix.resolve('/', asText(path));
  if (asText(path).replace(/^\/?/, '/').replace(/\/$/, '') === place) return place;
  throw invalid(path, `a path without empty parts, . or .., such as ${place}`);
}

function mountOf(
  mount: Located<Fields>,
  place: string,
  volume: Located<Fields> | undefined,
): MountPolicy {
  // A volume that the pod does not have comes from the claim templates of a StatefulSet.
  const { name = '', emptyDir, hostPath, image, ...rest } = volume?.value ?? {};
  if (image !== undefined)
    throw invalid(volume ?? mount, 'a volume that Kata has; images are none');
  const isText = TEXT_KINDS.some((kind) => rest[kind] !== undefined);
  const access = isText || mount.value['readOnly'] === true ? 'ro' : 'rw';
  const propagation = PROPAGATIONS[textIn(mount, 'mountPropagation') ?? 'None'];
  if (propagation === undefined) throw invalid(mount, Object.keys(PROPAGATIONS).join(', '));
  const allowed = options(access, propagation);
  const { medium = '' } = (emptyDir ?? {}) as Fields;
  if (place === '/dev/shm' && medium !== 'Memory') {
    throw invalid(mount, 'an emptyDir with medium: Memory at /dev/shm; Kata ignores other volumes');
  }
  const isPart = ['subPath', 'subPathExpr'].some((key) => textIn(mount, key));
  if (emptyDir !== undefined) {
    // Only simulated pods mount a file like this. Their policy shows what a guest would get.
    if (String(name).startsWith(FILE_PREFIX) && mount.value['subPath'] === FILE_NAME) {
      return { type: 'bind', source: guestPathOf(String(name)), options: allowed };
    }
    if (isNameFile(mount.value)) return { type: 'bind', source: RESOLVER_SOURCE, options: allowed };
    if (isPart) throw invalid(mount, 'no subPath in a volume that Witan has added');
    if (medium === 'Memory') return { memory: String(name), options: allowed };
    if (medium === '') return { disk: String(name), options: allowed };
    throw invalid(volume ?? mount, 'an emptyDir on disk or in memory');
  }
  const { path = '' } = (hostPath ?? {}) as Fields;
  const source = posix.resolve('/', String(path));
  if (hostPath !== undefined && GUEST_PATHS.test(source)) {
    if (isPart) throw invalid(mount, 'no subPath; append it to the path of the hostPath volume');
    return { type: 'bind', source, options: allowed };
  }
  return { copied: posix.basename(place), options: allowed };
}

/** Sorted, as the rules compare them. */
function options(access: 'ro' | 'rw', propagation: string = 'rprivate'): readonly string[] {
  return [['rbind', propagation, access].toSorted().join(' ')];
}

/** Paths of the block devices that a container is given. */
export function devicesOf(container: Located<Fields>): readonly string[] {
  return optionalList(container, 'volumeDevices').map((item) =>
    asText(requiredField(asFields(item), 'devicePath')),
  );
}
