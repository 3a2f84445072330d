/** The encoding of endorsements on a Coordinator's data volume, and in requests to it. */
import {
  BytesError,
  CanonicalError,
  CanonicalReader,
  CanonicalWriter,
  type UnixMillis,
} from '@witan/core';
import type { CachedItem } from './cache/disk.ts';
import { decodeContent, encodeContent } from './content.ts';
import { EndorsementsError } from './errors.ts';
import { CONTENT_BYTES_MAX } from './limits.ts';

const LABEL = 'witan/endorsements/v1';

/** Items in one request or response. Each costs the receiver a few signature checks. */
export const ENDORSEMENTS_PER_MESSAGE_MAX = 16;

/** The canonical bytes of a list. */
export function encodeEndorsementList(items: readonly CachedItem[]): Uint8Array {
  return new CanonicalWriter()
    .text(LABEL)
    .list(items, (to, { content, fetchedAt }) => to.u64(fetchedAt).bytes(encodeContent(content)))
    .finish();
}

/** Verifies nothing. @throws EndorsementsError ENDORSEMENTS_CACHE_DAMAGED */
export function decodeEndorsementList(
  bytes: Uint8Array,
  itemsMax: number = ENDORSEMENTS_PER_MESSAGE_MAX,
): readonly CachedItem[] {
  const fields = { expected: `${LABEL} with at most ${itemsMax} items` };
  try {
    const reader = new CanonicalReader(bytes);
    if (reader.text(LABEL.length) !== LABEL) {
      throw new EndorsementsError('ENDORSEMENTS_CACHE_DAMAGED', { fields });
    }
    const items = reader.list(itemsMax, (from) => ({
      fetchedAt: from.u64() as UnixMillis,
      content: decodeContent(from.bytes(CONTENT_BYTES_MAX)),
    }));
    reader.end();
    return items;
  } catch (cause) {
    if (!(cause instanceof CanonicalError || cause instanceof BytesError)) throw cause;
    throw new EndorsementsError('ENDORSEMENTS_CACHE_DAMAGED', { fields, cause });
  }
}

/** What an owner signs to add endorsements. The signature is useless on any other connection. */
export function addEndorsementsBytes(channelBinding: Uint8Array): Uint8Array {
  return new CanonicalWriter().text('witan/add-endorsements/v1').bytes(channelBinding).finish();
}
