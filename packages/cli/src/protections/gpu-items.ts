/** What one entry of reference values, and the policy that it pins, say about GPUs. */
import type { GpuFirmware, GpuReferenceValues } from '@witan/attestation';
import { toHex, utf8 } from '@witan/core';
import { nodeCrypto } from '@witan/keys';
import { firmwareNameOf } from '@witan/manifest';
import { currentPod } from './conditions.ts';
import type { Initdata } from './documents.ts';
import { evidencePortOf, when, type Items, type Statement } from './items.ts';

interface GpuUse {
  readonly gpus: GpuReferenceValues | undefined;
  readonly document: Initdata | undefined;
}

const DAY_SECONDS = 86_400;
const NOT_ENFORCED = 'no current guest policy keeps the host from relaying other GPUs’ evidence';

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
    const { ocspMaxAgeSeconds = 0 } = gpus;
    const hours = Math.ceil(ocspMaxAgeSeconds / 3600);
    return [
      attestationOf(gpus, allowed, document),
      ...evidencePortOf(document),
      ['host', 'GPUs are checked only at each renewal, and DevTools mode is not detected'],
      ...when(
        !hasAllSigners(gpus),
        'host',
        'GPU firmware stays accepted after a revocation; run witan evidence gpu-values again',
      ),
      ...when(
        ocspMaxAgeSeconds > DAY_SECONDS,
        'host',
        `the host can hide a GPU’s revocation for ${hours} hours`,
      ),
    ];
  },
};

function attestationOf(
  { count = 0, drivers, vbios }: GpuReferenceValues,
  allowed: number,
  document: Initdata | undefined,
): Statement {
  if (allowed > count)
    return ['missing', `its containers get ${allowed} GPUs in all, and only ${count} are attested`];
  const firmware = `driver ${releases(drivers)}; VBIOS ${releases(vbios)}`;
  const text = `${count} attested GPU${count === 1 ? '' : 's'}: ${firmware}`;
  const isOpen = document !== undefined && currentPod(document) === undefined;
  return isOpen ? ['missing', `${text}; but ${NOT_ENFORCED}`] : ['ok', text];
}

/** For the list of changes: each release with a digest in place of its dozens of hashes. */
export function summaryOfGpus({ drivers, vbios, ...rest }: GpuReferenceValues): object {
  return { ...rest, drivers: drivers.map(nameOf), vbios: vbios.map(nameOf) };
}

/** Whether Coordinators check the signer of every release for revocation. */
export function hasAllSigners({ drivers, vbios }: GpuReferenceValues): boolean {
  return [...drivers, ...vbios].every(({ signerChain }) => signerChain !== undefined);
}

function nameOf(one: GpuFirmware): string {
  const name = firmwareNameOf(one, nodeCrypto);
  if (one.signerChain === undefined) return name;
  return `${name}, signer chain sha256:${toHex(nodeCrypto.hash('sha256', utf8(one.signerChain)))}`;
}

function releases(list: readonly GpuFirmware[]): string {
  return [...new Set(list.map(({ model, version }) => `${model} ${version}`))].join(' or ');
}
