/** Explains an unknown launch digest by a different number of vCPUs. */
import { fromHex, toHex, type Crypto } from '@witan/core';
import { CPU_SIGNATURES, vmsaPage } from './vmsa.ts';
import { PAGE_TYPE, VMSA_GPA, LaunchDigest } from './running-digest.ts';

/** Where OVMF starts all vCPUs but the first. */
const OVMF_RESET_EIP = 0x80b004;
/** Bounds the work for one refusal. */
const HINT_STEPS_MAX = 32;

/**
 * How many vCPUs more a guest has than another one of the same image, from their digests alone:
 * each further vCPU is one more step of the same chain. It assumes Kata's QEMU and OVMF, so it only
 * serves as a hint.
 *
 * @returns negative for fewer; undefined if the digests differ in something else
 */
export function vcpuDifference(
  expected: string,
  found: string,
  crypto: Crypto,
): number | undefined {
  for (const guestFeatures of [0x1n, 0x21n]) {
    const plan = { vmm: 'qemu', eip: OVMF_RESET_EIP, vcpuSignature: CPU_SIGNATURES.EPYC } as const;
    const vcpu = crypto.hash('sha384', vmsaPage({ ...plan, guestFeatures }));
    const more = new LaunchDigest(fromHex(expected), crypto);
    const fewer = new LaunchDigest(fromHex(found), crypto);
    for (let steps = 1; steps <= HINT_STEPS_MAX; steps += 1) {
      for (const digest of [more, fewer]) digest.hashed(PAGE_TYPE.vmsa, VMSA_GPA, vcpu);
      if (toHex(more.value) === found) return steps;
      if (toHex(fewer.value) === expected) return -steps;
    }
  }
  return undefined;
}
