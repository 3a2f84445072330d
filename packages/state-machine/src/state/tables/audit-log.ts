/**
 * The audit log: an append-only Merkle log of the cluster's actions. All replicas append the same
 * leaves for the same commands, so their tree heads are equal (docs/development/decisions.md).
 */
import {
  assert,
  badValue,
  bytesEqual,
  inOrder,
  unixMillis,
  type CanonicalReader,
  type CanonicalWriter,
  type Crypto,
  type Slices,
} from '@witan/core';
import {
  decodeLeaf,
  leafBytes,
  leafHash,
  MerkleLog,
  type LeafPosition,
  type LogLeaf,
  type TreeHead,
} from '@witan/manifest';
import { LeafWindow } from './leaf-window.ts';

/** Read access to the log. Proofs throw ManifestError MERKLE_OUT_OF_RANGE or MERKLE_PRUNED. */
export interface AuditLogView {
  readonly size: number;
  /** Index of the oldest leaf whose content is still stored. */
  readonly leavesFrom: number;
  head(): TreeHead;
  /** Returns undefined if the leaf was pruned or does not exist yet. */
  leafBytes(index: number): Uint8Array | undefined;
  /**
   * Returns the first stored leaf whose `place` is at least `value`, or `size` if there is none.
   */
  firstFrom(place: 'index' | 'epoch' | 'generation', value: number): number;
  frontier(size: number): readonly Uint8Array[];
  inclusionProof(index: number, size: number): readonly Uint8Array[];
  consistencyProof(before: number, size: number): readonly Uint8Array[];
}

/** Number of leaves to verify before yielding. */
const SLICE = 512;

export class AuditLog implements AuditLogView {
  readonly #crypto: Crypto;
  readonly #tree: MerkleLog;
  readonly #leaves: LeafWindow;
  #newest: LeafPosition | undefined;

  constructor(crypto: Crypto, parts?: { readonly tree: MerkleLog; readonly leaves: LeafWindow }) {
    this.#crypto = crypto;
    this.#tree = parts?.tree ?? new MerkleLog(crypto);
    this.#leaves = parts?.leaves ?? new LeafWindow();
    const bytes = this.#leaves.get(this.#tree.size - 1);
    this.#newest = bytes === undefined ? undefined : decodeLeaf(bytes);
  }

  get size(): number {
    return this.#tree.size;
  }

  get leavesFrom(): number {
    return this.#leaves.first;
  }

  head(): TreeHead {
    return this.#tree.head();
  }

  leafBytes(index: number): Uint8Array | undefined {
    return this.#leaves.get(index);
  }

  firstFrom(place: 'index' | 'epoch' | 'generation', value: number): number {
    let [low, high] = [this.leavesFrom, this.size];
    while (low < high) {
      const middle = Math.floor((low + high) / 2);
      const bytes = this.leafBytes(middle);
      assert(bytes !== undefined, 'kept leaves have no gap');
      if (decodeLeaf(bytes)[place] < value) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  frontier(size: number): readonly Uint8Array[] {
    return this.#tree.frontier(size);
  }

  inclusionProof(index: number, size: number): readonly Uint8Array[] {
    return this.#tree.inclusionProof(index, size);
  }

  consistencyProof(before: number, size: number): readonly Uint8Array[] {
    return this.#tree.consistencyProof(before, size);
  }

  /** If the leaf has no time or the clock went backwards, the latest known time is used. */
  append(leaf: LogLeaf): void {
    const before = this.#newest;
    const timeMs = unixMillis(Math.max(leaf.timeMs, before?.timeMs ?? 0));
    const placed = { ...leaf, timeMs };
    const rises =
      before === undefined ||
      (before.index <= leaf.index &&
        before.epoch <= leaf.epoch &&
        before.generation <= leaf.generation);
    assert(rises, 'places of leaves only rise');
    const bytes = leafBytes(placed);
    this.#tree.append(leafHash(bytes, this.#crypto));
    this.#leaves.append(bytes);
    this.#newest = placed;
  }

  /** Writes the log as it is at the time of the call. */
  write(writer: CanonicalWriter): Slices {
    return inOrder([this.#tree.write(writer), this.#leaves.write(writer)]);
  }

  /** @throws CanonicalError */
  static *read(reader: CanonicalReader, crypto: Crypto): Slices<AuditLog> {
    const tree = yield* MerkleLog.read(reader, crypto);
    const leaves = yield* LeafWindow.read(reader, tree.size);
    for (let index = Math.max(leaves.first, tree.hashesFrom); index < tree.size; index += 1) {
      if (index % SLICE === 0) yield;
      const leaf = leaves.get(index);
      const found = tree.leafHash(index);
      if (leaf === undefined || !bytesEqual(leafHash(leaf, crypto), found)) {
        throw badValue('a leaf that does not match its hash');
      }
    }
    return new AuditLog(crypto, { tree, leaves });
  }
}
