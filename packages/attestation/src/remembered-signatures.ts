/**
 * Caches successful signature verifications. The cache key covers algorithm, key, data and
 * signature, which fully determine the result, so entries never go stale. Expiry, revocation and
 * key usage are not cached and are checked every time.
 *
 * One report is appraised several times: against the client's reference values, against the
 * cluster's manifest, and against each candidate workload.
 */
import { LruMap, toHex, utf8, type Crypto, type SignatureCheck } from '@witan/core';

/**
 * Wraps a crypto port with an LRU cache of valid signatures. Invalid ones are not cached.
 *
 * @param signaturesMax cache size; each entry takes about 200 bytes
 */
export function rememberingSignatures(crypto: Crypto, signaturesMax: number): Crypto {
  const good = new LruMap<string, true>(signaturesMax);
  return {
    hash: (algorithm, ...parts) => crypto.hash(algorithm, ...parts),
    verify: (check) => {
      const key = keyOf(check, crypto);
      if (good.get(key) === true) return true;
      if (!crypto.verify(check)) return false;
      good.set(key, true);
      return true;
    },
  };
}

/** SHA-256 of all inputs of the check, each length-prefixed. */
function keyOf({ algorithm, publicKey, data, signature }: SignatureCheck, crypto: Crypto): string {
  const parts = [utf8(algorithm), publicKey, data, signature];
  const lengths = new Uint8Array(new Uint32Array(parts.map((part) => part.byteLength)).buffer);
  return toHex(crypto.hash('sha256', lengths, ...parts));
}
