/** Adapts an evidence provider to the attested channel. */
import { BATCH_TYPE, encodeEvidence, type PresentedEvidence } from '@witan/attestation';
import type { AnyEvidenceKind, EvidenceProvider } from './provider.ts';

/** The `prove` of a channel's prover. */
export type Prove = (
  reportData: Uint8Array,
  signal: AbortSignal,
  verifier?: { readonly role: string; readonly evidenceTypes: readonly string[] },
) => Promise<Uint8Array>;

/** Proves with a shared report if the verifier accepts one, and otherwise with one of its own. */
export function proveWith(
  provider: EvidenceProvider<AnyEvidenceKind>,
  onEvidence?: (presented: PresentedEvidence) => void,
): Prove {
  return async (reportData, signal, verifier) => {
    const mayShare = verifier?.evidenceTypes.includes(BATCH_TYPE) ?? false;
    const group = verifier?.role ?? '';
    const evidence = await provider.collect(reportData, { signal, mayShare, group });
    const encoded = encodeEvidence(evidence);
    onEvidence?.({ evidence, reportData });
    return encoded;
  };
}
