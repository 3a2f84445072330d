/**
 * The port through which a program collects its own evidence. `@witan/attestation` defines the
 * types and appraises evidence; nothing here checks a signature.
 */
import type { Evidence } from '@witan/attestation';

/** Evidence of any kind that a provider gives. */
export type AnyEvidence = Evidence;

/** Kind of evidence that a provider returns. */
export type AnyEvidenceKind = AnyEvidence['kind'];

/** The evidence of one kind. */
export type EvidenceOf<Kind extends AnyEvidenceKind> = EvidenceByKind[Kind];

/** An indexed type keeps providers covariant in their kind. */
type EvidenceByKind = {
  readonly [Kind in AnyEvidenceKind]: Extract<AnyEvidence, { readonly kind: Kind }>;
};

/** Options of one collection. */
export interface CollectOptions {
  /** Ends the wait. A step that is running in the kernel still completes. */
  readonly signal?: AbortSignal;
  /** Whether the verifier accepts a report that also covers other callers. Default false. */
  readonly mayShare?: boolean;
  /** Groups take turns for unshared reports, so that none can keep the others waiting. */
  readonly group?: string;
}

/**
 * Collects fresh evidence over 64 bytes that the caller chose. Safe to call concurrently.
 *
 * The type parameter names the accepted kinds, and is covariant. It defaults to SEV-SNP only.
 */
export interface EvidenceProvider<out Kind extends AnyEvidenceKind = 'snp'> {
  /**
   * Known from the start where only one kind is accepted, and else from the first collection on.
   * @throws AttesterError ATTESTER_KIND_UNKNOWN before that
   */
  readonly kind: Kind;
  /** @throws AttesterError if the hardware returns no evidence */
  collect(reportData: Uint8Array, options?: CollectOptions): Promise<EvidenceOf<Kind>>;
  /**
   * MRCONFIGID of a TDX guest (48 bytes), read from the hardware without going through the host.
   * Undefined if the kernel does not expose it. Absent for SEV-SNP, whose reports come directly
   * from the processor over an encrypted channel.
   */
  readonly localConfigId?: () => Promise<Uint8Array | undefined>;
}
