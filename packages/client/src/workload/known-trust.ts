/** Remembers the large parts of the last trust bundle, so that they are not sent again. */
import { createHash, hash } from 'node:crypto';
import { parseCrlHead } from '@witan/attestation';
import type { KnownTrust, Trust as WireTrust } from '@witan/protocol';
import { ClientError } from '../errors.ts';

/** Total size of rebuilt CRLs (I10). */
const LISTS_BYTES_MAX = 8 * 1024 * 1024;

/** One request's use of the cache. Concurrent requests each keep the bundle that they named. */
export interface TrustExchange {
  readonly known: Pick<KnownTrust, 'listsTag' | 'meshTag' | 'rootSha256'>;
  /** Fills in what the response left out. @throws ClientError CLIENT_ANSWER_MALFORMED */
  complete(wire: WireTrust | undefined): WireTrust | undefined;
}

/** Tags name contents, so a bundle that was rejected later does no harm here. */
export class TrustCache {
  #last: WireTrust | undefined;

  /** @param root the pinned root, DER */
  begin(root: Uint8Array | undefined): TrustExchange {
    const last = this.#last;
    const { listsTag = '', meshTag = '' } = last ?? {};
    const rootSha256 = root === undefined ? new Uint8Array(0) : hash('sha256', root, 'buffer');
    return {
      known: { listsTag, meshTag, rootSha256 },
      complete: (wire) => {
        // After a failure, the next request asks for everything.
        this.#last = undefined;
        if (wire === undefined) return undefined;
        const { mesh, validFrom } =
          last && meshTag !== '' && wire.meshTag === meshTag ? last : wire;
        const revocationLists = listsOf(wire, last);
        this.#last = { ...wire, mesh, validFrom, revocationLists, listPatches: [] };
        return this.#last;
      },
    };
  }
}

function listsOf(wire: WireTrust, last: WireTrust | undefined): Uint8Array[] {
  const { listsTag, revocationLists, listPatches } = wire;
  if (listsTag === '' || revocationLists.length > 0) return revocationLists;
  if (listPatches.length === 0 && listsTag === last?.listsTag) return last.revocationLists;
  try {
    return patched(wire, last?.revocationLists ?? []);
  } catch (cause) {
    throw new ClientError('CLIENT_ANSWER_MALFORMED', { part: 'revocation lists' }, cause);
  }
}

function patched(wire: WireTrust, before: readonly Uint8Array[]): Uint8Array[] {
  const entries = Buffer.concat(before.map((list) => parseCrlHead(list).entries));
  const digest = createHash('sha256');
  let left = LISTS_BYTES_MAX;
  const lists = wire.listPatches.map(({ parts }) => {
    const pieces = parts.flatMap(({ literal, offset, length }) => {
      left -= literal.byteLength + length;
      if (left < 0) throw new RangeError('the patched lists are too large');
      return [literal, entries.subarray(offset, offset + length)];
    });
    const list = new Uint8Array(Buffer.concat(pieces));
    digest.update(list);
    return list;
  });
  if (digest.digest().equals(wire.listsSha256)) return lists;
  throw new RangeError('the patched lists do not match their digest');
}
