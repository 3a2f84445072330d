/**
 * The append-only log: leaf hashes, root and proofs (RFC 6962 section 2.1), but not the leaves.
 * Memory is bounded by pruning hashes that only older proofs need. It stores every hash of the
 * newest leaves, then one per tile of 256, then one per block of 2^20.
 */
import {
  assert,
  type CanonicalReader,
  type CanonicalWriter,
  partsOf,
  type Crypto,
  type Slices,
} from '@witan/core';
import { ManifestError } from '../errors.ts';
import { frontierShape, nodeHash, rootOfFrontier, splitPoint } from './hashing.ts';
import { MERKLE_HASH_BYTES } from '../records.ts';
import { NodeStore } from './node-store.ts';
import type { TreeHead } from './proofs.ts';

const LEVEL_MAX = 53;

/** Retention limits; a smaller log is stored in full. */
export interface LogLimits {
  /** Level of the perfect subtrees called tiles. */
  readonly tileLevel: number;
  /** Level of the perfect subtrees called blocks; greater than `tileLevel`. */
  readonly blockLevel: number;
  /** Number of newest leaves whose own hashes are stored; a multiple of the tile size. */
  readonly leafHashesMax: number;
  /** Number of newest leaves whose tile hashes are stored; a multiple of the block size. */
  readonly tiledLeavesMax: number;
}

/** Hashes read between yields. */
const SLICE = 1024;

/** 32 MiB of leaf hashes, and 64 MiB of tile hashes for about 250 million leaves. */
export const LOG_LIMITS: LogLimits = {
  tileLevel: 8,
  blockLevel: 20,
  leafHashesMax: 2 ** 19,
  tiledLeavesMax: 2 ** 28,
};

/** A log that grows, with its head and the proofs that can still be made. */
export class MerkleLog {
  readonly #nodes: NodeStore = new NodeStore();
  readonly #limits: LogLimits;
  readonly #crypto: Crypto;
  #size = 0;
  #head: TreeHead | undefined;

  constructor(crypto: Crypto, limits: LogLimits = LOG_LIMITS) {
    this.#crypto = crypto;
    this.#limits = limits;
  }

  /**
   * Builds a log from its frontier. It can append and compute its head, but has no proofs.
   *
   * @throws ManifestError MERKLE_PROOF_MALFORMED
   */
  static fromFrontier(size: number, frontier: readonly Uint8Array[], crypto: Crypto): MerkleLog {
    const shape = Number.isSafeInteger(size) && size >= 0 ? frontierShape(size) : [];
    const isFitting =
      shape.length === frontier.length &&
      frontier.every(({ byteLength }) => byteLength === MERKLE_HASH_BYTES);
    if (!isFitting) {
      const fields = { path: 'frontier', expected: shape.length, found: frontier.length };
      throw new ManifestError('MERKLE_PROOF_MALFORMED', fields);
    }
    const log = new MerkleLog(crypto);
    log.#size = size;
    for (const [at, { level, index }] of shape.entries()) {
      log.#nodes.push(level, frontier[at] ?? new Uint8Array(), index);
    }
    return log;
  }

  get size(): number {
    return this.#size;
  }

  /** Index of the oldest leaf whose hash has not been pruned. */
  get hashesFrom(): number {
    return keptFrom(this.#size, this.#limits.leafHashesMax, this.#tile);
  }

  get #tile(): number {
    return 2 ** this.#limits.tileLevel;
  }

  get #block(): number {
    return 2 ** this.#limits.blockLevel;
  }

  /** Index of the oldest leaf whose tile's hash has not been pruned. */
  get tilesFrom(): number {
    const from = keptFrom(this.#size, this.#limits.tiledLeavesMax, this.#block);
    return Math.min(from, Math.floor(this.hashesFrom / this.#block) * this.#block);
  }

  /** Current size and root. */
  head(): TreeHead {
    this.#head ??= {
      size: this.#size,
      root: rootOfFrontier(this.frontier(this.#size), this.#crypto),
    };
    return this.#head;
  }

  /** @param hash `leafHash` of the next leaf */
  append(hash: Uint8Array): void {
    assert(hash.byteLength === MERKLE_HASH_BYTES, 'a leaf hash has 32 bytes');
    this.#push(0, this.#size, hash);
    this.#size += 1;
    this.#head = undefined;
    if (this.#size % this.#tile !== 0) return;
    const { tileLevel, blockLevel } = this.#limits;
    this.#nodes.dropBefore(0, tileLevel, this.hashesFrom);
    this.#nodes.dropBefore(tileLevel, blockLevel, this.tilesFrom);
  }

  /** The hash of a leaf. @throws ManifestError MERKLE_PRUNED */
  leafHash(index: number): Uint8Array {
    return this.#node(0, index);
  }

  /** Perfect subtrees of the first `size` leaves. @throws ManifestError as `inclusionProof` */
  frontier(size: number): readonly Uint8Array[] {
    this.#checkSize(size);
    return frontierShape(size).map(({ level, index }) => this.#node(level, index));
  }

  /**
   * `PATH(index, D[0:size])`, from the leaf upwards.
   *
   * @throws ManifestError MERKLE_OUT_OF_RANGE, MERKLE_PRUNED where its hashes are not kept
   */
  inclusionProof(index: number, size: number = this.#size): readonly Uint8Array[] {
    this.#checkSize(size);
    if (!Number.isSafeInteger(index) || index < 0 || index >= size)
      throw outOfRange('index', `below ${size}`, index);
    // The proof does not contain the leaf's own hash, but a pruned leaf cannot be identified.
    if (index < this.hashesFrom) throw pruned(this.hashesFrom, index);
    return this.#path(index, 1, size);
  }

  /** The part of `inclusionProof` above the leaf's tile, which must be complete at `size`. */
  tileProof(index: number, size: number): readonly Uint8Array[] {
    this.#checkSize(size);
    return this.#path(index, this.#tile, size);
  }

  #path(index: number, width: number, size: number): readonly Uint8Array[] {
    const proof: Uint8Array[] = [];
    let start = 0;
    let end = size;
    while (end - start > width) {
      const middle = start + splitPoint(end - start);
      if (index < middle) {
        proof.push(this.rangeRoot(middle, end));
        end = middle;
      } else {
        proof.push(this.rangeRoot(start, middle));
        start = middle;
      }
    }
    return proof.toReversed();
  }

  /** `PROOF(before, D[0:size])`. @throws ManifestError as `inclusionProof` */
  consistencyProof(before: number, size: number = this.#size): readonly Uint8Array[] {
    this.#checkSize(size);
    if (!Number.isSafeInteger(before) || before < 0 || before > size) {
      throw outOfRange('size', `up to ${size}`, before);
    }
    if (before === 0 || before === size) return [];
    const proof: Uint8Array[] = [];
    let start = 0;
    let end = size;
    while (before < end) {
      const middle = start + splitPoint(end - start);
      if (before <= middle) {
        proof.push(this.rangeRoot(middle, end));
        end = middle;
      } else {
        proof.push(this.rangeRoot(start, middle));
        start = middle;
      }
    }
    if (start > 0) proof.push(this.rangeRoot(start, end));
    return proof.toReversed();
  }

  /** Serializes the stored hashes as of this call, omitting those that can be recomputed. */
  write(writer: CanonicalWriter): Slices {
    const layers = this.#layers();
    return writeHashes(
      writer,
      this.#size,
      layers.map((layer) => this.#nodes.packed(...layer)),
    );
  }

  /** Reads what `write` wrote, under the same limits. @throws CanonicalError */
  static *read(
    reader: CanonicalReader,
    crypto: Crypto,
    limits: LogLimits = LOG_LIMITS,
  ): Slices<MerkleLog> {
    const log = new MerkleLog(crypto, limits);
    log.#size = reader.u64();
    for (const [level, first, end] of log.#layers()) {
      for (let index = first; index < end; index += 1) {
        if (index % SLICE === 0) yield;
        log.#push(level, index, reader.fixed(MERKLE_HASH_BYTES));
      }
    }
    return log;
  }

  /** The block, tile and leaf ranges that together cover the log: level, first node, end. */
  #layers(): readonly (readonly [number, number, number])[] {
    const [tiles, leaves] = [this.tilesFrom, this.hashesFrom];
    const { tileLevel, blockLevel } = this.#limits;
    return [
      [blockLevel, 0, tiles / this.#block],
      [tileLevel, tiles / this.#tile, leaves / this.#tile],
      [0, leaves, this.#size],
    ];
  }

  /** Adds a node and every parent that it completes. */
  #push(level: number, index: number, hash: Uint8Array): void {
    let [at, node, up] = [index, hash, level];
    this.#nodes.push(up, node, at);
    while (at % 2 === 1 && up < LEVEL_MAX) {
      const left = this.#nodes.get(up, at - 1);
      assert(left !== undefined, 'whatever is kept begins with a left node');
      node = nodeHash(left, node, this.#crypto);
      at = (at - 1) / 2;
      up += 1;
      this.#nodes.push(up, node, at);
    }
  }

  /** The hash of the subtree over these leaves. @throws ManifestError MERKLE_PRUNED */
  rangeRoot(start: number, end: number): Uint8Array {
    const width = end - start;
    const level = Math.round(Math.log2(width));
    if (2 ** level === width && start % width === 0) return this.#node(level, start / width);
    const middle = start + splitPoint(width);
    return nodeHash(this.rangeRoot(start, middle), this.rangeRoot(middle, end), this.#crypto);
  }

  #node(level: number, index: number): Uint8Array {
    const node = this.#nodes.get(level, index);
    if (node === undefined) throw pruned(this.hashesFrom, index * 2 ** level);
    return node;
  }

  #checkSize(size: number): void {
    const isSize = Number.isSafeInteger(size) && size >= 0 && size <= this.#size;
    if (!isSize) throw outOfRange('size', `up to ${this.#size}`, size);
  }
}

function* writeHashes(
  writer: CanonicalWriter,
  size: number,
  layers: readonly Uint8Array[],
): Slices {
  writer.u64(size);
  for (const part of partsOf(layers)) {
    writer.fixed(part);
    yield;
  }
}

function keptFrom(size: number, keptMax: number, unit: number): number {
  return Math.max(0, Math.floor((size - keptMax) / unit) * unit);
}

function outOfRange(path: string, expected: string, found: number): ManifestError {
  return new ManifestError('MERKLE_OUT_OF_RANGE', { path, expected, found: String(found) });
}

function pruned(expected: number, found: number): ManifestError {
  return new ManifestError('MERKLE_PRUNED', { path: 'leaf', expected: `from ${expected}`, found });
}
