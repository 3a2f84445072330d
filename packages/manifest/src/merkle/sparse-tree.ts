/**
 * Some leaves of a Merkle tree, with the hashes of the subtrees between them: many inclusion proofs
 * in one. A node is 0 and its hash, 1 and its leaf, or 2 and its two children.
 */
import { badValue, CanonicalWriter, type CanonicalReader, type Crypto } from '@witan/core';
import { LOG_LEAF_BYTES_MAX } from '../limits.ts';
import { decodeRecord, MERKLE_HASH_BYTES } from '../records.ts';
import { leafHash, nodeHash, splitPoint } from './hashing.ts';

const [HASH, LEAF, BRANCH] = [0, 1, 2];

/** The encoded node over the leaves from `start` to before `end`. */
export interface SparseTree {
  readonly start: number;
  readonly end: number;
  readonly bytes: Uint8Array;
}

/** A leaf of a sparse tree. */
export interface SparseLeaf {
  readonly index: number;
  readonly bytes: Uint8Array;
  /** The audit path to the root of the sparse tree. */
  readonly path: Uint8Array[];
}

/** The tree of a single leaf. */
export function sparseLeaf(index: number, leaf: Uint8Array): SparseTree {
  return {
    start: index,
    end: index + 1,
    bytes: new CanonicalWriter().u8(LEAF).bytes(leaf).finish(),
  };
}

/** @param parts disjoint subtrees of the range, in ascending order */
export function joinSparse(
  range: Omit<SparseTree, 'bytes'>,
  parts: readonly SparseTree[],
  log: { rangeRoot(start: number, end: number): Uint8Array },
): SparseTree {
  const writer = new CanonicalWriter();
  let next = 0;
  const write = (start: number, end: number): void => {
    const part = parts[next];
    if (part === undefined || part.start >= end) writer.u8(HASH).fixed(log.rangeRoot(start, end));
    else if (part.start === start && part.end === end) {
      writer.fixed(part.bytes);
      next += 1;
    } else {
      const middle = start + splitPoint(end - start);
      writer.u8(BRANCH);
      write(start, middle);
      write(middle, end);
    }
  };
  write(range.start, range.end);
  return { ...range, bytes: writer.finish() };
}

/**
 * The leaves are authentic only if the caller finds `root` in a signed head.
 *
 * @param onNode receives the hash of each node below the root
 * @throws ManifestError RECORD_MALFORMED
 */
export function openSparse(
  tree: SparseTree,
  crypto: Crypto,
  onNode?: (start: number, end: number, hash: Uint8Array) => void,
): { readonly root: Uint8Array; readonly leaves: readonly SparseLeaf[] } {
  const leaves: SparseLeaf[] = [];
  const read = (reader: CanonicalReader, start: number, end: number): Uint8Array => {
    const tag = reader.u8();
    if (tag === HASH) return reader.fixed(MERKLE_HASH_BYTES);
    if (tag !== (end - start > 1 ? BRANCH : LEAF)) throw badValue('a node of the wrong kind');
    if (tag === LEAF) {
      const bytes = reader.bytes(LOG_LEAF_BYTES_MAX);
      leaves.push({ index: start, bytes, path: [] });
      return leafHash(bytes, crypto);
    }
    const [first, middle] = [leaves.length, start + splitPoint(end - start)];
    const [left, right] = [read(reader, start, middle), read(reader, middle, end)];
    onNode?.(start, middle, left);
    onNode?.(middle, end, right);
    for (const { index, path } of leaves.slice(first)) path.push(index < middle ? right : left);
    return nodeHash(left, right, crypto);
  };
  const root = decodeRecord('sparse tree', tree.bytes, tree.bytes.byteLength, (reader) =>
    read(reader, tree.start, tree.end),
  );
  return { root, leaves };
}

/** The tree with only its leaves from `from` on, up to about `bytesMax`, and where they end. */
export function sliceSparse(
  tree: SparseTree,
  from: number,
  bytesMax: number,
  crypto: Crypto,
): { readonly slice: SparseTree; readonly next: number } {
  const hashes = new Map<string, Uint8Array>();
  const { root, leaves } = openSparse(tree, crypto, (start, end, hash) =>
    hashes.set(`${start} ${end}`, hash),
  );
  const wanted = leaves.filter(({ index }) => index >= from);
  const parts: SparseTree[] = [];
  let total = 0;
  for (const { index, bytes } of wanted) {
    if (total >= bytesMax) break;
    parts.push(sparseLeaf(index, bytes));
    total += bytes.byteLength;
  }
  const rangeRoot = (start: number, end: number) => hashes.get(`${start} ${end}`) ?? root;
  return {
    slice: joinSparse(tree, parts, { rangeRoot }),
    next: wanted[parts.length]?.index ?? tree.end,
  };
}
