/**
 * Sends a pod only what has changed in the CRLs. The pod rebuilds the signed lists from the entries
 * that it has. Those are the same on every replica, unlike the signatures.
 */
import { createHash } from 'node:crypto';
import { parseCrlHead } from '@witan/attestation';
import { byteLengthOf, LruMap } from '@witan/core';
import { CLOCK_SKEW_MS, REUSED_MS_MAX } from './signed-lists.ts';

/** Total size of the remembered versions, of which there are at most 64 (I10). */
const VERSIONS_BYTES_MAX = 16 * 1024 * 1024;
const VERSION_BYTES_MIN = VERSIONS_BYTES_MAX / 64;
/** Whole lists are cheaper to encode than a patch with more parts. */
const PARTS_MAX = 16_384;

/** New bytes, followed by a range of the pod's entries. */
interface Part {
  readonly literal: Uint8Array;
  readonly offset: number;
  length: number;
}

/** The fields of a trust bundle that carry the CRLs. */
interface ListFields {
  readonly listsTag: string;
  readonly revocationLists?: Uint8Array[];
  readonly listPatches?: { parts: Part[] }[];
  readonly listsSha256?: Uint8Array;
}

/** @param knownTag the `listsTag` of the pod's CRLs */
export type ListsFor = (knownTag?: string) => { fields: ListFields; bytes: number };

/** The latest versions of one cluster's CRLs. */
export class ListVersions {
  readonly #entries = new LruMap<string, Buffer>(VERSIONS_BYTES_MAX, ({ byteLength }) =>
    Math.max(VERSION_BYTES_MIN, byteLength),
  );

  /** @param issuers identifies the keys that signed the lists */
  add(lists: readonly Uint8Array[], issuers: readonly string[], nowMs: number): ListsFor {
    const each = lists.map((list) => parseCrlHead(list).entries);
    const layout = JSON.stringify([issuers, each.map(({ byteLength }) => byteLength)]);
    const digest = sha256([layout, ...each]).toString('base64url');
    this.#entries.set(digest, Buffer.concat(each));
    const listsTag = `${digest}/${nowMs}`;
    const whole = { fields: { listsTag, revocationLists: [...lists] }, bytes: byteLengthOf(lists) };
    const patched = new Map<string, ReturnType<ListsFor>>();
    const patchFrom = (base: Buffer): ReturnType<ListsFor> => {
      const offsets = new Map(entriesIn(base));
      const listPatches = lists.map((list) => ({ parts: partsOf(list, offsets) }));
      const literals = listPatches.flatMap(({ parts }) => parts.map(({ literal }) => literal));
      const fields = { listsTag, listPatches, listsSha256: sha256(lists) };
      return literals.length > PARTS_MAX ? whole : { fields, bytes: byteLengthOf(literals) };
    };
    return (knownTag = '') => {
      const [known = '', atMs] = knownTag.split('/', 2);
      // Lists that were signed while the clock was ahead are not valid yet.
      const ageMs = nowMs - Number(atMs);
      if (known === digest && ageMs > -CLOCK_SKEW_MS && ageMs < REUSED_MS_MAX) {
        return { fields: { listsTag: knownTag }, bytes: 0 };
      }
      const base = this.#entries.peek(known);
      if (base === undefined) return whole;
      const patch = patched.get(known) ?? patchFrom(base);
      patched.set(known, patch);
      return patch;
    };
  }
}

function sha256(parts: readonly (Uint8Array | string)[]): Buffer {
  return parts.reduce((hash, part) => hash.update(part), createHash('sha256')).digest();
}

/** Each entry with its offset. Ours are short enough for a length of one byte. */
function* entriesIn(entries: Uint8Array): Iterable<[entry: string, offset: number]> {
  const text = Buffer.from(entries).toString('latin1');
  for (let at = 0; at < text.length;) {
    const end = at + 2 + text.charCodeAt(at + 1);
    yield [text.slice(at, end), at];
    at = end;
  }
}

function partsOf(list: Uint8Array, offsets: ReadonlyMap<string, number>): Part[] {
  const { entries } = parseCrlHead(list);
  const start = entries.byteOffset - list.byteOffset;
  const parts: Part[] = [];
  let done = 0;
  for (const [entry, at] of entriesIn(entries)) {
    const [offset, last, { length }] = [offsets.get(entry), parts.at(-1), entry];
    if (offset === undefined) continue;
    if (last && done === start + at && last.offset + last.length === offset) last.length += length;
    else parts.push({ literal: list.subarray(done, start + at), offset, length });
    done = start + at + length;
  }
  return [...parts, { literal: list.subarray(done), offset: 0, length: 0 }];
}
