/** The part of a history that is already verified, and whether a response can continue from it. */
import { CanonicalWriter, sha256Hex, toHex, type Crypto, type Sha256Hex } from '@witan/core';
import { seedLinkBytes, type Floor, type HistoryKeys, type VerifiedHistory } from '@witan/manifest';
import type { VerifiedPart } from '../store/verified-part.ts';

export interface KnownHistory {
  /** `transitions` may begin late, and `hashes` may have gaps before them. */
  readonly history: VerifiedHistory;
  /** Epoch of its newest transition. */
  readonly epoch: number;
  /** `hashOfKeys` of the keys that it was verified by. */
  readonly keys: Sha256Hex;
  /** The part that an earlier run verified; absent if this run saw all of it. */
  readonly since?: VerifiedPart;
}

/** SHA-256 over the first history key and all links from it. */
export function hashOfKeys(keys: HistoryKeys, crypto: Crypto): Sha256Hex {
  const [founding = new Uint8Array()] = keys.all;
  const writer = new CanonicalWriter().bytes(founding);
  const bytes = writer.list(keys.links, (to, link) => to.bytes(seedLinkBytes(link))).finish();
  return sha256Hex(toHex(crypto.hash('sha256', bytes)));
}

/**
 * Whether a response can be verified incrementally from the known part. Full verification is needed
 * if the key links changed, as after a seed rotation, because old signatures may then map to
 * another key. It is also needed if the floor is at a transition whose hash was not stored.
 */
export function canGoOn(
  known: KnownHistory,
  keys: HistoryKeys,
  floor: Floor | undefined,
  crypto: Crypto,
): boolean {
  const { hashes } = known.history;
  const number = floor?.generation ?? 0;
  const isFound = number === 0 || number > hashes.length || hashes[number - 1] !== undefined;
  return isFound && known.keys === hashOfKeys(keys, crypto);
}
