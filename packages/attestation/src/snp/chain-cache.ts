/**
 * Caches certificate chains with verified signatures, so that further reports from a chip cost one
 * signature check each. The signatures depend only on the chain's bytes. Validity period, key usage
 * and revocation are checked every time.
 */
import { concatBytes, LruMap, toHex, type Crypto } from '@witan/core';
import type { CertificateRevocationList } from '../x509/crl.ts';
import type { SnpChain } from './chain.ts';

/** A chain in which every certificate and the CRL has a valid signature from its issuer. */
export interface VerifiedSnpChain {
  readonly chain: SnpChain;
  readonly crl: CertificateRevocationList | undefined;
}

/** Cache of verified chains. Keys are SHA-256 in hex. */
export interface SnpChainCache {
  readonly get: (key: string) => VerifiedSnpChain | undefined;
  readonly set: (key: string, chain: VerifiedSnpChain) => void;
}

/** The bytes from which a chain is read. */
export interface SnpChainBytes {
  readonly vek: Uint8Array;
  readonly intermediate: Uint8Array;
  readonly root: Uint8Array;
  readonly crl: Uint8Array | undefined;
}

/** The cache key of a chain: SHA-256 of its length-prefixed parts. */
export function snpChainKey(
  { vek, intermediate, root, crl }: SnpChainBytes,
  crypto: Crypto,
): string {
  const parts = [vek, intermediate, root, ...(crl === undefined ? [] : [crl])];
  const lengths = new Uint8Array(new Uint32Array(parts.map((der) => der.byteLength)).buffer);
  return toHex(crypto.hash('sha256', concatBytes(lengths, ...parts)));
}

/** An LRU cache of a number of chains. Each takes about 20 KiB plus its CRL. */
export class RecentSnpChains extends LruMap<string, VerifiedSnpChain> {}
