/**
 * Gives containers a directory on an encrypted block device in place of a claim's file system. A
 * privileged sidecar opens the device and binds each directory over an `emptyDir` in memory. The
 * mount propagates to the application. The initializer checks it before it opens the start gate.
 */
import { posix } from 'node:path';
import { isObject } from '@witan/core';
import { annotation } from '../../annotations.ts';
import { asFields, invalid, optionalList, requiredField } from '../../fields.ts';
import { earlierSettings } from '../../objects/guest-texts.ts';
import {
  INITIALIZER_NAME,
  OUTPUT_VOLUME,
  RENEWER_NAME,
  VOLUMES_NAME,
} from '../../objects/names.ts';
import { readAmounts } from '../../objects/own-resources.ts';
import { mapIn } from '../../objects/pods.ts';
import { requireOrdinalInHostname } from '../../policy/container/hostname.ts';
import { terminationLogOf } from '../../policy/container/mounts.ts';
import { capabilitiesOf, numberIn } from '../../policy/container/security.ts';
import { initializerContainer } from '../initializer.ts';
import { addContainer, addMounts, addVariables, addVolume, reserved } from '../injector.ts';
import type { Injector, PodDraft } from '../injector.ts';
import type { Container } from '../../objects/api-types.ts';
import type { Size } from '../resources.ts';
import { convertClaim, keepToOnePod, ENCRYPTED_VOLUMES } from './volume-claims.ts';
import { below, mountPathOf, partName, remount, usesOf, type VolumeUse } from './volume-uses.ts';

/** The member `volumes` of the measured settings. */
export interface VolumeSettings {
  /** Whether the hostname ends in the pod's ordinal. Otherwise the ordinal is 0. */
  readonly ordinals: boolean;
  readonly claims: readonly ClaimSettings[];
}

interface ClaimSettings {
  readonly name: string;
  /** Owner of the directories that the sidecar creates. */
  readonly uid: number;
  readonly gid: number;
  readonly fsGroup?: number;
  /** The `emptyDir` for each directory of the volume that containers mount. */
  readonly mounts: readonly { readonly name: string; readonly subPath: string }[];
}

/** The volume with the sidecar's state, which only Witan's containers mount. */
export const STATE_VOLUME = 'witan-volumes';
export const STATE_DIRECTORY = '/run/witan-volumes';
/** The sidecar's startup probe. */
export const READY_COMMAND: readonly string[] = ['/usr/bin/test', '-e', `${STATE_DIRECTORY}/ready`];
const MOUNT_VOLUME = 'witan-encrypted';
/** Where Witan's containers have the volumes' directories, and their devices. */
export const MOUNT_DIRECTORY = '/run/witan-mounts';
export const DEVICE_DIRECTORY = '/dev/witan';
const DIRECTORIES_MAX = 32;
const SUB_PATH_BYTES_MAX = 1024;
/** The sidecar waits for Coordinators and formats new volumes, so the probe waits for a day. */
const STARTUP_ATTEMPTS = 86_400;
/** Capabilities that give access to the device mapper or to kernel memory. */
const KERNEL_CAPABILITIES: readonly string[] = ['SYS_ADMIN', 'SYS_MODULE', 'SYS_RAWIO', 'PERFMON'];

const RESOURCES = annotation('witan.dev/volumes-resources', readAmounts);
/** The kernel encrypts in its own threads. The sidecar needs memory for mke2fs and e2fsck. */
const SIZE: Size = {
  requests: { cpu: '10m', memory: '64Mi' },
  limits: { cpu: '500m', memory: '256Mi' },
};

/** Adds the sidecar for the volumes that `witan.dev/encrypted-volumes` lists. */
export const encryptedVolumes: Injector<{ readonly encryptedVolumes: readonly string[] }> = {
  annotations: [ENCRYPTED_VOLUMES, RESOURCES],
  containers: { [VOLUMES_NAME]: 'initializer' },
  inject,
  summarize: ({ requested }) => ({ encryptedVolumes: requested(ENCRYPTED_VOLUMES) ?? [] }),
  manifestFields: ({ encryptedVolumes: names }) =>
    names.length > 0 ? { encryptedVolumes: names } : {},
};

function inject(pod: PodDraft): void {
  const names = pod.requested(ENCRYPTED_VOLUMES);
  if (names === undefined) return;
  requireBinding(pod);
  keepToOnePod(pod);
  restoreMounts(pod);
  refuseReservedMounts(pod);
  const claims = names.map((name) => encrypt(pod, name));
  pod.measured.volumes = { ordinals: pod.source.kind === 'StatefulSet', claims };
  if (pod.measured.volumes.ordinals) requireOrdinalInHostname(pod.spec);
  addVolume(pod, { name: STATE_VOLUME, emptyDir: { medium: 'Memory', sizeLimit: '1Mi' } });
  addSidecar(pod, claims);
  const [initializer, renewer] = [pod.own.get(INITIALIZER_NAME), pod.own.get(RENEWER_NAME)];
  const state = { name: STATE_VOLUME, mountPath: STATE_DIRECTORY, readOnly: true };
  if (initializer !== undefined) {
    addMounts(initializer, state);
    addDirectories(initializer, claims, { readOnly: true, mountPropagation: 'HostToContainer' });
  }
  if (renewer !== undefined) {
    addMounts(renewer, state);
    // Kata unplugs a device when the last container that lists it stops, as in a sidecar's crash.
    addDevices(renewer, claims);
  }
  warnOfKeyReaders(pod);
}

/** Otherwise the host could bootstrap a cluster, and give the pod a volume whose key it knows. */
function requireBinding({ settings: { coordinator }, spec }: PodDraft): void {
  if (coordinator.firstOwners !== undefined || coordinator.rootCertificatePem !== undefined) return;
  const expected = 'an owner with the role update, or --pin-cluster, for encrypted volumes';
  throw invalid({ path: spec.path, value: 'a pod that accepts any cluster' }, expected);
}

/** Points the mounts of one claim to `emptyDir` volumes, one for each directory. */
function encrypt(pod: PodDraft, name: string): ClaimSettings {
  convertClaim(pod, name);
  for (const use of usesOf(pod, name)) coverHostPaths(pod, use);
  const uses = usesOf(pod, name);
  uses.forEach(checkUse);
  // An init container often runs as root only to prepare the volume for another user.
  const owner = (uses.find(({ container }) => container.keepsRunning) ?? uses[0])?.container;
  const bySubPath = Map.groupBy(uses, ({ subPath }) => subPath);
  if (owner === undefined || bySubPath.size > DIRECTORIES_MAX) {
    const expected = `volumeMounts of ${name} with 1 to ${DIRECTORIES_MAX} different subPaths`;
    throw invalid({ path: pod.spec.path, value: bySubPath.size }, expected);
  }
  const mounts = [...bySubPath.keys()].toSorted().map((subPath) => {
    const volume = partName(pod, MOUNT_VOLUME, subPath === '' ? name : `${name}/${subPath}`);
    addVolume(pod, { name: volume, emptyDir: { medium: 'Memory' } });
    for (const use of bySubPath.get(subPath) ?? []) {
      remount(use, volume);
      use.mount.value.mountPropagation = 'HostToContainer';
    }
    return { name: volume, subPath };
  });
  const ofPod = mapIn(pod.spec, 'securityContext');
  const idOf = (key: string): number =>
    numberIn(mapIn(owner, 'securityContext'), key) ?? numberIn(ofPod, key) ?? 0;
  const fsGroup = numberIn(ofPod, 'fsGroup');
  const group = fsGroup === undefined ? {} : { fsGroup };
  return { name, uid: idOf('runAsUser'), gid: idOf('runAsGroup'), ...group, mounts };
}

/**
 * containerd mounts a directory of the host at each `VOLUME` of the image that the pod does not
 * mount itself. Inside an encrypted volume, that would take the data: mount the subPath there.
 */
function coverHostPaths({ source, isEnforced }: PodDraft, use: VolumeUse): void {
  const { container, mount, subPath, isVariable } = use;
  const top = mountPathOf(mount);
  const paths = optionalList(container, 'volumeMounts').map((one) => mountPathOf(asFields(one)));
  const deeper = paths.filter((path) => below(top, path) !== undefined);
  const inside = (path: string): string | undefined =>
    deeper.some((other) => `${path}/`.startsWith(`${other}/`)) ? undefined : below(top, path);
  if (inside(posix.resolve('/', terminationLogOf(container))) !== undefined) {
    throw invalid(mount, 'a mountPath that does not contain the terminationMessagePath');
  }
  if (!isEnforced || isVariable) return;
  for (const path of source.imageOf(requiredField(container, 'image')).volumes) {
    const mountPath = posix.resolve('/', path);
    const rest = inside(mountPath);
    if (rest === undefined) continue;
    const { subPathExpr: _expression, ...options } = mount.value;
    addMounts(container.value, { ...options, mountPath, subPath: posix.join(subPath, rest) });
  }
}

function checkUse({ mount, subPath, isVariable }: VolumeUse): void {
  if (isVariable) {
    const expected = 'a fixed subPath; each pod already has an encrypted volume of its own';
    throw invalid(requiredField(mount, 'subPathExpr'), expected);
  }
  if (Buffer.byteLength(subPath) > SUB_PATH_BYTES_MAX) {
    throw invalid(mount, `a subPath of at most ${SUB_PATH_BYTES_MAX} bytes`);
  }
  if (mount.value.mountPropagation === 'Bidirectional') {
    throw invalid(requiredField(mount, 'mountPropagation'), 'None or HostToContainer');
  }
  if ((mount.value.recursiveReadOnly ?? 'Disabled') !== 'Disabled') {
    throw invalid(requiredField(mount, 'recursiveReadOnly'), 'Disabled on an encrypted volume');
  }
}

/** Undoes an earlier run. Only its initdata still has the subPath of each `emptyDir`. */
function restoreMounts(pod: PodDraft): void {
  if (!pod.previous.has(VOLUMES_NAME)) return;
  for (const claim of earlierClaims(pod)) {
    for (const { name, subPath } of claim.mounts) {
      for (const { mount } of usesOf(pod, name)) {
        const part = [subPath, mount.value.subPath].filter(Boolean).join('/');
        Object.assign(mount.value, { name: claim.name }, part !== '' && { subPath: part });
      }
    }
  }
  const spec = pod.spec.value;
  spec.volumes &&= spec.volumes.filter(({ name }) => !isReserved(name));
}

function earlierClaims({ template }: PodDraft): readonly Pick<ClaimSettings, 'name' | 'mounts'>[] {
  const settings = earlierSettings(template);
  const listed = (parent: unknown, key: string) =>
    isObject(parent) ? [parent[key]].flat().filter(isObject) : [];
  return listed(listed(settings, 'volumes')[0], 'claims').map((claim) => ({
    name: String(claim['name']),
    mounts: listed(claim, 'mounts').map(({ name, subPath }) => {
      return { name: String(name), subPath: String(subPath) };
    }),
  }));
}

function isReserved(volume: string): boolean {
  return volume === STATE_VOLUME || isEncryptedPart(volume);
}

/** Whether a volume has the name of an `emptyDir` that the sidecar binds a directory over. */
export function isEncryptedPart(volume: string): boolean {
  return volume.startsWith(`${MOUNT_VOLUME}-`);
}

/** The state holds the pod's token, and an `emptyDir` that nothing is bound over loses its data. */
function refuseReservedMounts({ applications, requested }: PodDraft): void {
  for (const container of applications) {
    for (const mount of optionalList(container, 'volumeMounts').map(asFields)) {
      const name = String(mount.value['name']);
      if (isReserved(name)) throw reserved(mount, 'the name of the claim', name);
    }
    for (const device of optionalList(container, 'volumeDevices').map(asFields)) {
      if (!requested(ENCRYPTED_VOLUMES)?.includes(String(device.value['name']))) continue;
      throw invalid(device, 'an entry in volumeMounts; an encrypted volume is a directory');
    }
  }
}

function addSidecar(pod: PodDraft, claims: readonly ClaimSettings[]): void {
  const sidecar = initializerContainer(pod, VOLUMES_NAME, SIZE, RESOURCES);
  sidecar.env &&= sidecar.env.filter(({ name }) => !name.startsWith('WITAN_OUTPUT'));
  sidecar.volumeMounts &&= sidecar.volumeMounts.filter(({ name }) => name !== OUTPUT_VOLUME);
  addVariables(sidecar, { WITAN_VOLUMES: 'true' });
  addMounts(sidecar, { name: STATE_VOLUME, mountPath: STATE_DIRECTORY });
  addDirectories(sidecar, claims, { mountPropagation: 'Bidirectional' });
  addDevices(sidecar, claims);
  // Kubernetes allows Bidirectional only in privileged containers. The privileges end at the guest.
  sidecar.securityContext = {
    privileged: true,
    runAsUser: 0,
    runAsNonRoot: false,
    readOnlyRootFilesystem: true,
  };
  sidecar.restartPolicy = 'Always';
  sidecar.startupProbe = {
    exec: { command: [...READY_COMMAND] },
    periodSeconds: 1,
    timeoutSeconds: 30,
    failureThreshold: STARTUP_ATTEMPTS,
  };
  sidecar.terminationMessagePolicy = 'FallbackToLogsOnError';
  addContainer(pod, sidecar, 'first');
}

function addDirectories(
  container: Container,
  claims: readonly ClaimSettings[],
  options: { readonly mountPropagation: string; readonly readOnly?: boolean },
): void {
  for (const { name } of claims.flatMap(({ mounts }) => mounts)) {
    addMounts(container, { name, mountPath: `${MOUNT_DIRECTORY}/${name}`, ...options });
  }
}

function addDevices(container: Container, claims: readonly ClaimSettings[]): void {
  container.volumeDevices = claims.map(({ name }) => {
    return { name, devicePath: `${DEVICE_DIRECTORY}/${name}` };
  });
}

function warnOfKeyReaders({ applications, spec, warnings }: PodDraft): void {
  const shared = spec.value.shareProcessNamespace === true ? ['SYS_PTRACE'] : [];
  for (const container of applications) {
    const found = capabilitiesOf(mapIn(container, 'securityContext')).filter((capability) =>
      [...KERNEL_CAPABILITIES, ...shared].includes(capability),
    );
    if (found.length === 0) continue;
    warnings.push(
      `container ${container.value.name} can read the keys of the encrypted volumes, ` +
        `because it has ${found.join(', ')}`,
    );
  }
}
