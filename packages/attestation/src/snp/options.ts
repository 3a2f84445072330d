/**
 * Inputs of the SEV-SNP verifier other than the report. It uses no clock, network or environment,
 * so the same arguments always give the same verdict.
 */
import type { Crypto, UnixMillis } from '@witan/core';
import type { SnpChainCache } from './chain-cache.ts';
import type { SnpRoots } from './roots.ts';

/**
 * DER certificates and the CRL that accompany a report. They are untrusted until verified against a
 * pinned root.
 */
export interface SnpEndorsements {
  /** VCEK or VLEK certificate. */
  readonly vek?: Uint8Array;
  /** ASK or ASVK certificate. */
  readonly intermediate?: Uint8Array;
  /** ARK certificate. Defaults to AMD's bundled one for the product. */
  readonly root?: Uint8Array;
  /** Revocation list of the ARK. */
  readonly crl?: Uint8Array;
  /** Certificate table of an extended report (`auxblob`). Its root certificate is never used. */
  readonly certificateTable?: Uint8Array;
}

/**
 * `required`: a report without a CRL is rejected, even if genuine. `if-present`: a missing CRL is a
 * finding. In both modes a CRL that is present must be valid.
 */
export type RevocationMode = 'required' | 'if-present';

/** Options for verifying that a report is genuine. */
export interface SnpGenuineOptions {
  readonly now: UnixMillis;
  readonly crypto: Crypto;
  readonly roots: SnpRoots;
  readonly revocation: RevocationMode;
  /** Cache of verified chains; without it, every signature is checked each time. */
  readonly chainCache?: SnpChainCache;
}
