/** In-memory LRU cache of verified endorsements. */
import { LruMap, type UnixMillis } from '@witan/core';
import { MEMORY_BYTES_MAX } from '../limits.ts';
import type { VerifiedItem } from '../verify/trust.ts';

/** A verified endorsement with the time at which it was fetched. */
export interface HeldItem {
  readonly item: VerifiedItem;
  readonly fetchedAt: UnixMillis;
}

/** An LRU map bounded by the total size of its bodies and chains. */
export function memoryCache(): LruMap<string, HeldItem> {
  return new LruMap(MEMORY_BYTES_MAX, bytesOf);
}

/** Size of an entry, with a fixed overhead so that many small items count too. */
export function bytesOf({ item }: HeldItem): number {
  return item.body.byteLength + item.issuerChain.byteLength + 1024;
}
