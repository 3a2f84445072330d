/** The files through which the host could tell a program in the mesh where a name leads. */
import { isDeepStrictEqual } from 'node:util';
import { MESH_RESOLVER_FILE } from '@witan/manifest';
import type { Volume, VolumeMount } from './objects/api-types.ts';
import { guestPathOf } from './launcher/files.ts';
import { EMPTY_GUEST_FILE, OUTPUT_VOLUME } from './objects/names.ts';

export const HOSTS_PATH = '/etc/hosts';
export const RESOLVER_PATH = '/etc/resolv.conf';
/** The file that the initializer writes, as the guest sees it. */
export const RESOLVER_SOURCE: string = guestPathOf(OUTPUT_VOLUME, MESH_RESOLVER_FILE.name);

const EMPTY: Volume = { name: 'witan-empty', hostPath: { path: EMPTY_GUEST_FILE, type: 'File' } };
const RESOLVER: Volume = { name: 'witan-resolver', hostPath: { path: RESOLVER_SOURCE } };
const AT_RESOLVER = { mountPath: RESOLVER_PATH, readOnly: true };
const HOSTS_MOUNT: VolumeMount = { name: EMPTY.name, mountPath: HOSTS_PATH, readOnly: true };
const GUEST_MOUNT: VolumeMount = { name: RESOLVER.name, ...AT_RESOLVER };
/** Simulated pods run as ordinary containers, where subPath works. */
const SIMULATED_MOUNT: VolumeMount = {
  name: OUTPUT_VOLUME,
  ...AT_RESOLVER,
  subPath: MESH_RESOLVER_FILE.name,
};
/** That of Witan 0.2.0. */
const EMPTY_MOUNT: VolumeMount = { name: EMPTY.name, ...AT_RESOLVER };

/** The volumes of a pod, and the mounts of each application container. */
export function nameFiles(isSimulated: boolean): {
  readonly volumes: readonly Volume[];
  readonly mounts: readonly VolumeMount[];
} {
  return structuredClone(
    isSimulated
      ? { volumes: [EMPTY], mounts: [HOSTS_MOUNT, SIMULATED_MOUNT] }
      : { volumes: [EMPTY, RESOLVER], mounts: [HOSTS_MOUNT, GUEST_MOUNT] },
  );
}

/** Whether an earlier run has added this volume or mount. */
export function isNameFile(value: unknown): boolean {
  const all = [EMPTY, RESOLVER, HOSTS_MOUNT, GUEST_MOUNT, SIMULATED_MOUNT, EMPTY_MOUNT];
  return all.some((one) => isDeepStrictEqual(one, value));
}
