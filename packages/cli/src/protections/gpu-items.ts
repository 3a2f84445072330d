/** What one entry of reference values, and the policy that it pins, say about GPUs. */
import type { GpuFirmware, GpuReferenceValues } from '@witan/attestation';
import { toHex, utf8 } from '@witan/core';
import { nodeCrypto } from '@witan/keys';
import type { Initdata } from './documents.ts';
import { when, type Items } from './items.ts';

interface GpuUse {
  readonly gpus: GpuReferenceValues | undefined;
  readonly document: Initdata | undefined;
}

const DAY_SECONDS = 86_400;

export const GPU_ITEMS: Items<GpuUse> = {
  gpu: ({ gpus, document }) => {
    const containers = Object.values(document?.rules?.pod?.containers ?? {});
    const allowed = containers.reduce((sum, one) => sum + one.gpus, 0);
    if (gpus === undefined) {
      return when(
        allowed > 0,
        'missing',
        'its GPUs are not attested: the host can read their data',
      );
    }
    const { count = 0, drivers, vbios, ocspMaxAgeSeconds = 0 } = gpus;
    const firmware = `driver ${releases(drivers)}; VBIOS ${releases(vbios)}`;
    const surplus = `its containers get ${allowed} GPUs in all, and only ${count} are attested`;
    const hours = Math.ceil(ocspMaxAgeSeconds / 3600);
    return [
      allowed > count
        ? ['missing', surplus]
        : ['ok', `${count} attested GPU${count === 1 ? '' : 's'}: ${firmware}`],
      ['host', 'GPUs are checked only at each renewal, and DevTools mode is not detected'],
      ...when(
        ocspMaxAgeSeconds > DAY_SECONDS,
        'host',
        `the host can hide a GPU’s revocation for ${hours} hours`,
      ),
    ];
  },
};

/** For the list of changes: each release with a digest in place of its dozens of hashes. */
export function summaryOfGpus({ drivers, vbios, ...rest }: GpuReferenceValues): object {
  const named = ({ model, version, measurements }: GpuFirmware): string => {
    const digest = toHex(nodeCrypto.hash('sha256', utf8(JSON.stringify(measurements))));
    return `${model} ${version} (measurements sha256:${digest})`;
  };
  return { ...rest, drivers: drivers.map(named), vbios: vbios.map(named) };
}

function releases(list: readonly GpuFirmware[]): string {
  return [...new Set(list.map(({ model, version }) => `${model} ${version}`))].join(' or ');
}
