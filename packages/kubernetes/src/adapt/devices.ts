/** Finds requests for devices that a guest policy does not allow, such as `nvidia.com/gpu`. */
import { isObject } from '@witan/core';
import { clip } from '../errors.ts';
import { keyPath } from '../fields.ts';
import type { ConfidentialPod } from '../pods.ts';
import { GPU_RESOURCE } from '../policy/gpus.ts';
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
      const extended = Object.entries(isObject(limits) ? limits : {})
        .filter(([name, count]) => name.includes('/') && count !== 0 && count !== '0')
        .filter(([name]) => name !== GPU_RESOURCE && !COUNTERS.test(name))
        .map(([name]) => warning(keyPath(`${path}.limits`, name), clip(name)));
      const hasClaims = Array.isArray(claims) && claims.length > 0;
      return hasClaims ? [...extended, warning(`${path}.claims`, 'a resource claim')] : extended;
    });
  });
}

function warning(path: string, what: string): Warning {
  const text =
    `the guest policy allows no device for ${what}; for a GPU, request ${GPU_RESOURCE} ` +
    'with a runtime class such as kata-qemu-nvidia-gpu-snp';
  return { path, text };
}
