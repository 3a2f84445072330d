/** Simulated GPUs, certified by the root of the simulated SEV-SNP hardware (I11). */
import { GpuVendor } from '@witan/attestation/testing';
import { rootSigner } from '../hierarchy/certificates.ts';
import type { Hierarchy } from '../hierarchy/store.ts';

/** What the guest components would return for a guest with `count` GPUs. */
export type SimulatedGpus = (nonce: Uint8Array, count: number) => Uint8Array;

/** A vendor of GPUs that a manifest accepts wherever it lists this hierarchy's root. */
export function gpuVendorOf({ root, rootCertificate }: Hierarchy): GpuVendor {
  return new GpuVendor({ chain: [rootCertificate], ...rootSigner(root) });
}

/** The GPUs of one guest. Their keys are made on first use. */
export function simulatedGpus(hierarchy: Hierarchy): SimulatedGpus {
  let vendor: GpuVendor | undefined;
  return (nonce, count) => (vendor ??= gpuVendorOf(hierarchy)).evidence(nonce, count);
}
