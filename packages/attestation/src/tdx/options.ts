/** Inputs of the TDX verifier other than the quote. It uses no clock, network or environment. */
import type { Crypto, UnixMillis } from '@witan/core';

/**
 * Intel's collateral for a quote, from the evidence or a cache. It is untrusted until verified
 * against Intel's root. Documents are the exact signed bytes.
 */
export interface TdxEndorsements {
  /** Revocation list of the root, DER. */
  readonly rootCrl?: Uint8Array;
  /** Revocation list of the Platform or Processor CA, DER. */
  readonly pckCrl?: Uint8Array;
  /** PEM chain that begins with the TCB signing certificate. */
  readonly tcbInfoIssuerChain?: Uint8Array;
  /** The `tcbInfo` object as it was signed. */
  readonly tcbInfo?: Uint8Array;
  /** r and s, 64 bytes. */
  readonly tcbInfoSignature?: Uint8Array;
  /** PEM chain that begins with the TCB signing certificate. */
  readonly qeIdentityIssuerChain?: Uint8Array;
  /** The `enclaveIdentity` object as it was signed. */
  readonly qeIdentity?: Uint8Array;
  /** r and s, 64 bytes. */
  readonly qeIdentitySignature?: Uint8Array;
}

/** Which roots a verifier accepts, by the SHA-256 of their DER certificates in hex. */
export interface TdxRoots {
  /** Pinned roots of real hardware; `INTEL_ROOTS` unless a test needs others. */
  readonly production: readonly string[];
  /** Development roots. Evidence under them is marked as simulated (I11). */
  readonly development: readonly string[];
}

/** Intel SGX Root CA. */
export const INTEL_ROOTS: readonly string[] = [
  '44a0196b2b99f889b8e149e95b807a350e7424964399e885a7cbb8ccfab674d3',
];

/** Options for verifying that a quote is genuine. */
export interface TdxGenuineOptions {
  readonly now: UnixMillis;
  readonly crypto: Crypto;
  readonly roots: TdxRoots;
}
