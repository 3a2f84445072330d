/** Finds requests for devices and disks that a guest does not get, such as `nvidia.com/gpu`. */
import { isObject, fieldsOf } from '@witan/core';
import { clip } from '../errors.ts';
import { asFields, field, keyPath, optionalList, containersOf } from '../fields.ts';
import type { ConfidentialPod } from '../objects/pods.ts';
import { GPU_RESOURCE } from '../policy/container/gpus.ts';
import type { Warning } from './warnings.ts';

/** Extended resources that only count a node's keys for confidential VMs. */
const COUNTERS = /^(?:sev-snp\.amd\.com|tdx\.intel\.com)\//;

/** Only the node knows whether an extended resource is a device, so this is no error. */
export function unsupportedDevices({ spec }: ConfidentialPod): readonly Warning[] {
  return ['initContainers', 'containers'].flatMap((list) => {
    const containers = spec.value[list];
    return (Array.isArray(containers) ? containers : []).flatMap((container: unknown, index) => {
      const resources = isObject(container) ? container['resources'] : undefined;
      if (!isObject(resources)) return [];
      const { limits, claims } = resources;
      const path = `${keyPath(spec.path, list)}[${index}].resources`;
      const extended = Object.entries(fieldsOf(limits))
        .filter(([name, count]) => name.includes('/') && count !== 0 && count !== '0')
        .filter(([name]) => name !== GPU_RESOURCE && !COUNTERS.test(name))
        .map(([name]) => warning(keyPath(`${path}.limits`, name), clip(name)));
      const hasClaims = Array.isArray(claims) && claims.length > 0;
      return hasClaims ? [...extended, warning(`${path}.claims`, 'a resource claim')] : extended;
    });
  });
}

/** Claims whose data is not lost, because it is temporary or read-only, but which cost memory. */
export function copiedClaims({ spec }: ConfidentialPod): readonly Warning[] {
  const mounts = containersOf(spec)
    .flatMap((container) => optionalList(container, 'volumeMounts'))
    .map((mount) => asFields(mount).value);
  return optionalList(spec, 'volumes')
    .map(asFields)
    .flatMap((volume) => {
      const { name, persistentVolumeClaim: claim } = volume.value;
      const own = mounts.filter((mount) => mount['name'] === name);
      const isReadOnly =
        isObject(claim) &&
        (claim['readOnly'] === true || own.every((one) => one['readOnly'] === true));
      if (own.length === 0 || !(isReadOnly || field(volume, 'ephemeral'))) return [];
      const text =
        `Kata copies volume ${clip(String(name))} into the guest's memory, once for each ` +
        'container; the pod needs that much memory, and no container sees changes by others';
      return [{ path: volume.path, text }];
    });
}

function warning(path: string, what: string): Warning {
  const text =
    `the guest policy allows no device for ${what}; for a GPU, request ${GPU_RESOURCE} ` +
    'with a runtime class such as kata-qemu-nvidia-gpu-snp';
  return { path, text };
}
