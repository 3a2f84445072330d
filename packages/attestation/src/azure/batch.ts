/**
 * Binds the report data of several handshakes to one vTPM quote (docs/model/batching.pml). Evidence
 * lists only the other members. The verifier adds its own, so no list can leave it out.
 */
import { concatBytes, toHex, utf8, type Crypto } from '@witan/core';
import type { AzureExpectation } from './policy.ts';

/** A member of a batch: the SHA-256 of its report data, in hex. */
export function batchMember(reportData: Uint8Array, crypto: Pick<Crypto, 'hash'>): string {
  return toHex(crypto.hash('sha256', reportData));
}

/**
 * The nonce for these members, in any order. The hardware report must cover it too, padded with
 * zeros: the vTPM's key can outlive a boot, so an old report could hide a firmware downgrade.
 */
export function batchExpectation(
  members: readonly string[],
  crypto: Pick<Crypto, 'hash'>,
): Required<AzureExpectation> {
  const nonce = crypto.hash('sha256', utf8(`witan/v1/vtpm-batch\0${members.toSorted().join('')}`));
  return { nonce, userData: concatBytes(nonce, new Uint8Array(32)) };
}
