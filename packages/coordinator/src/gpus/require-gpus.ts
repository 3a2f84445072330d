/** The GPU check of the requests that release a certificate, a token or a volume key. */
import { gpuNonce, type ReferenceValues } from '@witan/attestation';
import type { Crypto } from '@witan/core';
import type { GpuProof } from '@witan/protocol';
import type { GpuRules } from './gpu-rules.ts';

/** The part of a pod's claims that concerns GPUs. */
export interface GpuClaims {
  /** For each matching workload that requires GPUs, the reference values that the pod meets. */
  readonly gpuEntries?: ReadonlyMap<string, readonly ReferenceValues[]>;
}

/**
 * Does nothing unless the manifest requires GPUs of this pod. The nonce binds the evidence to the
 * channel, and the measured initializer vouches that its own guest has produced it.
 *
 * @throws PublicError
 */
export async function requireGpus(
  { rules, crypto }: { readonly rules: { readonly gpus: GpuRules }; readonly crypto: Crypto },
  { channelBinding }: { readonly channelBinding: Uint8Array },
  [claims, workload]: readonly [GpuClaims, string],
  proof: GpuProof | undefined,
): Promise<void> {
  const entries = claims.gpuEntries?.get(workload);
  if (entries === undefined) return;
  const { salt = new Uint8Array(), evidence = new Uint8Array() } = proof ?? {};
  const nonce = gpuNonce(channelBinding, salt, crypto);
  await rules.gpus.require(workload, entries, { evidence, nonce });
}
