/** Gathers OCSP responses for NVIDIA's certificates. */
import { certificateFingerprint, ocspId, type Certificate } from '@witan/attestation';
import { NVIDIA_ROOTS, verifyNvidiaOcsp } from '../verify/nvidia.ts';
import { pemOf } from '../verify/trust.ts';
import { choose, gathered, type GatherContext, type Gathered } from './choose.ts';

/** Chains from a certificate to its root. */
export type OcspChains = readonly (readonly Certificate[])[];

/**
 * One response for the first certificate of each chain, as far as there is one.
 *
 * @param hasMirror NVIDIA's own responder is not asked about other roots
 */
async function gatherOcsp(
  chains: OcspChains,
  context: GatherContext,
  hasMirror: boolean,
): Promise<Gathered<readonly Uint8Array[]>> {
  const { crypto } = context.trust;
  const pems = new Map<Certificate, Uint8Array>();
  const all = await Promise.all(
    chains.flatMap(([certificate, ...issuers]) => {
      const [issuer, root] = [issuers[0], issuers.at(-1)];
      if (!certificate || !issuer || !root) return [];
      if (!hasMirror && !NVIDIA_ROOTS.includes(certificateFingerprint(crypto, root.der))) return [];
      const id = ocspId(certificate.serial, issuer, crypto);
      const pem = pems.get(issuer) ?? pemOf(...issuers.map(({ der }) => der));
      pems.set(issuer, pem);
      return choose({ kind: 'nvidia-ocsp', id }, undefined, pem, context);
    }),
  );
  const responses = all.flatMap(({ item }) => item?.body ?? []);
  return gathered(responses, all);
}

/** The code for NVIDIA's endorsements. Pods verify no GPUs, so they do not contain it. */
export const NVIDIA_OCSP: {
  readonly gather: typeof gatherOcsp;
  readonly verify: typeof verifyNvidiaOcsp;
} = { gather: gatherOcsp, verify: verifyNvidiaOcsp };
