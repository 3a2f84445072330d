/** Mounts the initializer's output in application containers, which cannot start without it. */
import { posix } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { asFields, optionalList } from '../fields.ts';
import { isNameFile } from '../name-files.ts';
import { EMPTY_GUEST_FILE, OUTPUT_PATH, OUTPUT_VOLUME } from '../objects/names.ts';
import { addMounts, addVolume, reserved, type Injector, type PodDraft } from './injector.ts';
import type { VolumeMount } from '../objects/api-types.ts';

/** Stays empty; only its mount point matters. */
export const GATE_VOLUME = 'witan-started';
export const GATE_PATH: string = `${OUTPUT_PATH}/.started`;

/** Any other mount of or in the output volume is refused. */
export const startGate: Injector = { inject };

function inject(pod: PodDraft): void {
  for (const container of pod.applications) {
    // The second mount is the gate: its mount point lies on the first, which is read-only, so the
    // runtime cannot create the container until the initializer has created that directory.
    const mounts: readonly VolumeMount[] = [
      { name: OUTPUT_VOLUME, mountPath: OUTPUT_PATH, readOnly: true },
      { name: GATE_VOLUME, mountPath: GATE_PATH, readOnly: true },
    ];
    for (const mount of optionalList(container, 'volumeMounts').map(asFields)) {
      const place = posix.resolve('/', String(mount.value['mountPath']));
      const isWithin = `${place}/`.startsWith(`${OUTPUT_PATH}/`);
      const isTaken =
        isWithin || (mount.value['name'] === OUTPUT_VOLUME && !isNameFile(mount.value));
      if (isTaken && !mounts.some((own) => isDeepStrictEqual(mount.value, own))) {
        throw reserved(mount, 'a mount that Witan makes', `${OUTPUT_VOLUME} at ${OUTPUT_PATH}`);
      }
    }
    addMounts(container.value, ...mounts);
  }
  // A peer pod's forwarder creates any directory that the host names. A file cannot be mounted on
  // a directory, so there the gate is a file, mounted on a link that the initializer creates.
  const source = pod.measured.peerPod
    ? { hostPath: { path: EMPTY_GUEST_FILE, type: 'File' } }
    : { emptyDir: { medium: 'Memory', sizeLimit: '4Ki' } };
  addVolume(pod, { name: GATE_VOLUME, ...source });
}
