/** A pod VM on Azure in this process, whose vTPM does not make its callers wait. */
import { createHash } from 'node:crypto';
import { toHex } from '@witan/core';
import type { AnyEvidenceKind, EvidenceProvider } from '@witan/evidence';
import { providerOf } from '../src/hardware/endorsed.ts';
import {
  guestHardware,
  type GuestHardware,
  type HardwarePlan,
} from '../src/hardware/guest-hardware.ts';
import { PLATFORMS } from '../src/hardware/products.ts';
import { simulatedAzureValues } from '../src/hardware/vtpm.ts';
import { commonHost } from './common-vendor.ts';

/** The guest, and the reference values that it meets without overrides. */
export interface AzureGuest {
  readonly hardware: GuestHardware;
  readonly provider: EvidenceProvider<AnyEvidenceKind>;
  readonly values: Readonly<Record<string, unknown>>;
}

/** Each call is one launch. */
export function azureGuest(
  plan: HardwarePlan,
  initdata: string = 'initdata',
  image: string = 'image',
): AzureGuest {
  const host = commonHost();
  const program = createHash('sha384').update(image).digest();
  const configDigest = createHash('sha256').update(initdata).digest();
  const hardware = guestHardware(
    host,
    { program, configDigest, vcpus: 1, chip: 'chip-0' },
    plan,
    {},
  );
  const { product, rootFingerprint } = host.primary.hierarchy;
  const snp = {
    tee: 'snp',
    measurement: [toHex(program)],
    hostData: toHex(configDigest),
    products: [product],
    minimumTcb: PLATFORMS[product].tcb,
    developmentRoots: [rootFingerprint],
  };
  const tdxRoots = plan.tee === 'az-tdx' ? [host.tdx.rootFingerprint] : undefined;
  const provider = providerOf(hardware, () => Promise.resolve());
  return { hardware, provider, values: simulatedAzureValues(snp, tdxRoots) };
}
