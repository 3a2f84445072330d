/** Applications get the encrypted and the measured volumes that the settings name. */
import { posix } from 'node:path';
import { isObject, fieldsOf } from '@witan/core';
import { objectsIn } from '../fields.ts';
import {
  DEVICE_DIRECTORY,
  isEncryptedPart,
  MOUNT_DIRECTORY,
} from '../inject/volumes/encrypted-volumes.ts';
import { STATE_DIRECTORY, STATE_VOLUME } from '../inject/volumes/encrypted-volumes.ts';
import { mayStayWritable } from '../inject/volumes/held-mounts.ts';
import { CONTENTS_DIRECTORY } from '../inject/initializer.ts';
import { IMPORTED } from '../inject/volumes/pinned-contents.ts';
import { boundVolumeOf } from '../launcher/files.ts';
import { COPIER_NAME, INITIALIZER_NAME, VOLUMES_NAME } from '../objects/names.ts';
import { applicationsOf, isVolume, isWritable, ofApplications } from './condition.ts';
import { ofContainer, READ_ONLY, READ_WRITE, resolvedMounts, unless } from './condition.ts';
import type { Guest, Problems } from './condition.ts';

/** See inject/volumes/encrypted-volumes.ts. */
export function encryptedVolumeProblems(guest: Guest): Problems {
  const { pod, settings } = guest;
  const claims = objectsIn(objectsIn(settings['volumes'])[0]?.['claims']);
  const parts = claims.flatMap(({ mounts }) => objectsIn(mounts)).map(({ name }) => String(name));
  const ofApplication = ofApplications(pod, (container) => [
    ...resolvedMounts(container).flatMap(([path, { memory = '', options }]) => {
      if (memory === STATE_VOLUME) return `mounts the state of ${VOLUMES_NAME}`;
      if (!parts.includes(memory))
        return unless(!isEncryptedPart(memory), `loses its writes to ${path}`);
      const isPropagated = options.every((list) => list.split(' ').includes('rslave'));
      return unless(isPropagated, `does not receive the encrypted volume at ${path}`);
    }),
    ...unless(
      claims.length === 0 || container.running.includes(VOLUMES_NAME),
      `does not wait for ${VOLUMES_NAME}`,
    ),
  ]);
  if (claims.length === 0) return ofApplication;
  const sidecar = pod.containers[VOLUMES_NAME];
  if (sidecar === undefined) return [`the pod has no ${VOLUMES_NAME}`];
  const hasParts = (name: string, ofState: string, ofParts: string): Problems => {
    const mounts = pod.containers[name]?.mounts ?? {};
    const isWhole =
      isVolume(mounts[STATE_DIRECTORY], STATE_VOLUME, ofState) &&
      parts.every((part) => isVolume(mounts[`${MOUNT_DIRECTORY}/${part}`], part, ofParts));
    return ofContainer(name, unless(isWhole, 'lacks a mount for the encrypted volumes'));
  };
  return [
    ...claims.flatMap(({ name, mounts }) =>
      unless(
        sidecar.devices.includes(`${DEVICE_DIRECTORY}/${String(name)}`) &&
          objectsIn(mounts).length > 0,
        `${VOLUMES_NAME} does not open the volume ${String(name)}`,
      ),
    ),
    ...hasParts(VOLUMES_NAME, READ_WRITE, 'rbind rshared rw'),
    ...hasParts(INITIALIZER_NAME, READ_ONLY, 'rbind ro rslave'),
    ...ofApplication,
    ...parts.flatMap((part) => useProblems(guest, part)),
  ];
}

/** See inject/volumes/pinned-contents.ts and inject/volumes/held-mounts.ts. */
export function contentProblems(guest: Guest): Problems {
  const { pod, settings } = guest;
  const contents = fieldsOf(settings['contents']);
  const copied = Object.values(pod.containers[COPIER_NAME]?.mounts ?? {});
  return Object.entries(contents).flatMap(([volume, files]) => {
    const copy = pod.containers[INITIALIZER_NAME]?.mounts[`${CONTENTS_DIRECTORY}/${volume}`];
    const isHeld =
      isObject(files) && Object.values(files).some((one) => String(one).startsWith(IMPORTED));
    const ofHeld = ofApplications(pod, (container) => {
      const mounts = resolvedMounts(container);
      const paths = mounts.map(([path]) => path);
      return mounts
        .filter(
          ([path, one]) =>
            one.memory === volume && isWritable(one) && !mayStayWritable(path, paths),
        )
        .map(([path]) => `can change the held Secret at ${path}`);
    });
    return [
      ...unless(
        isVolume(copy, volume, READ_WRITE),
        `${INITIALIZER_NAME} does not fill the volume ${volume}`,
      ),
      ...unless(
        !copied.some(({ memory }) => memory === volume),
        `${COPIER_NAME} can change the volume ${volume}`,
      ),
      ...useProblems(guest, volume),
      ...(isHeld ? ofHeld : []),
    ];
  });
}

/** Where applications have to mount a volume in the guest's memory, each as `container:path`. */
export function usesOfVolume({ pod }: Pick<Guest, 'pod'>, volume: string): readonly string[] {
  return applicationsOf(pod).flatMap(([name, container]) =>
    resolvedMounts(container)
      .filter(([, one]) => (one.memory ?? boundVolumeOf(one)) === volume && one.optional !== true)
      .map(([path]) => `${name}:${path}`),
  );
}

/** The policy gives the volume to some application, and wherever the specification shows it. */
function useProblems(guest: Guest, volume: string): Problems {
  const uses = usesOfVolume(guest, volume);
  const declared = objectsIn(guest.spec['initContainers'], guest.spec['containers']);
  const lacking = ofApplications(guest.pod, (container, name) =>
    objectsIn(declared.find((one) => one['name'] === name)?.['volumeMounts'])
      .filter((mount) => mount['name'] === volume)
      .map((mount) => posix.resolve('/', String(mount['mountPath'])))
      .filter(
        (path) =>
          !uses.includes(`${name}:${path}`) ||
          resolvedMounts(container).filter(([other]) => other === path).length > 1,
      )
      .map((path) => `can get another volume at ${path}`),
  );
  if (lacking.length > 0) return lacking;
  return unless(uses.length > 0, `no application mounts the volume ${volume}`);
}
