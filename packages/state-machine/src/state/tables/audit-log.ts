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
  isOwnersLeaf,
  joinSparse,
  leafBytes,
  leafHash,
  MerkleLog,
  openSparse,
  sliceSparse,
  sparseLeaf,
  type SparseLeaf,
  type SparseTree,
  type LeafPosition,
  type LogLeaf,
  type TreeHead,
} from '@witan/manifest';
import { PRUNING_SINCE } from '../../limits.ts';
import { AuditArchive } from './audit-archive.ts';
import { LeafWindow, PAGE } from './leaf-window.ts';

/** Starts the action of a deployer's approval in the audit log. */
export const BY_DEPLOY_KEY: string = 'deploy key: ';

/** Read access to the log. Proofs throw ManifestError MERKLE_OUT_OF_RANGE or MERKLE_PRUNED. */
export interface AuditLogView {
  readonly size: number;
  /** All leaves from this index on are stored. Of earlier ones, only owners' changes are. */
  readonly leavesFrom: number;
  /** Total size of the leaves from `leavesFrom` on. */
  readonly bytes: number;
  head(): TreeHead;
  /** Returns undefined if the leaf was pruned or does not exist yet. */
  leafBytes(index: number): Uint8Array | undefined;
  /**
   * Returns the first stored leaf whose `place` is at least `value`, or `size` if there is none.
   */
  firstFrom(place: 'index' | 'epoch' | 'generation', value: number): number;
  /**
   * Returns the stored leaves between `from` and `leavesFrom`, as a sparse tree of the whole log.
   * `next` is set if it ends early, at about `bytesMax`.
   */
  archived(from: number, bytesMax: number): { tree: Uint8Array; next: number | undefined };
  frontier(size: number): readonly Uint8Array[];
  inclusionProof(index: number, size: number): readonly Uint8Array[];
  consistencyProof(before: number, size: number): readonly Uint8Array[];
}

/** Number of leaves to verify before yielding. */
const SLICE = 512;
/** A clock that goes back further than this was wrong before, so leaves follow it. */
const CORRECTION_MS = 2 * 60 * 60 * 1000;

export class AuditLog implements AuditLogView {
  /** Stored in a section of its own. */
  archive: AuditArchive = new AuditArchive();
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

  get bytes(): number {
    return this.#leaves.bytes;
  }

  head(): TreeHead {
    return this.#tree.head();
  }

  leafBytes(index: number): Uint8Array | undefined {
    return this.#leaves.get(index) ?? this.#archivedLeaf(index)?.bytes;
  }

  firstFrom(place: 'index' | 'epoch' | 'generation', value: number): number {
    const isReached = (bytes: Uint8Array | undefined): boolean => {
      assert(bytes !== undefined, 'kept leaves have no gap');
      return decodeLeaf(bytes)[place] >= value;
    };
    const first = firstWhere(this.leavesFrom, this.size, (at) => isReached(this.#leaves.get(at)));
    if (first > this.leavesFrom) return first;
    const firstIn = (at: number): number | undefined =>
      this.#leavesOfTile(at).find(({ bytes }) => isReached(bytes))?.index;
    const tile = firstWhere(0, this.archive.tiles.length, (at) => firstIn(at) !== undefined);
    return firstIn(tile) ?? first;
  }

  archived(from: number, bytesMax: number): ReturnType<AuditLogView['archived']> {
    const parts: SparseTree[] = [];
    const whole = () => joinSparse({ start: 0, end: this.size }, parts, this.#tree).bytes;
    let room = bytesMax;
    for (const tile of this.archive.tiles.slice(this.#tileAt(from))) {
      if (tile.bytes.byteLength > room) {
        const { slice, next } = sliceSparse(tile, from, room, this.#crypto);
        parts.push(slice);
        return { tree: whole(), next };
      }
      parts.push(tile);
      room -= tile.bytes.byteLength;
    }
    return { tree: whole(), next: undefined };
  }

  frontier(size: number): readonly Uint8Array[] {
    return this.#tree.frontier(size);
  }

  inclusionProof(index: number, size: number): readonly Uint8Array[] {
    const archived = size >= this.leavesFrom ? this.#archivedLeaf(index) : undefined;
    if (archived === undefined) return this.#tree.inclusionProof(index, size);
    return [...archived.path, ...this.#tree.tileProof(index, size)];
  }

  consistencyProof(before: number, size: number): readonly Uint8Array[] {
    return this.#tree.consistencyProof(before, size);
  }

  /**
   * If the leaf has no time or the clock went backwards, the latest known time is used.
   *
   * @param stateVersion the version in use
   */
  append(leaf: LogLeaf, stateVersion: number = 0): void {
    const before = this.#newest;
    const archives = stateVersion >= PRUNING_SINCE;
    const latest = Math.max(leaf.timeMs, before?.timeMs ?? 0);
    const isCorrected = archives && leaf.timeMs > 0 && latest - leaf.timeMs > CORRECTION_MS;
    const timeMs = isCorrected ? leaf.timeMs : unixMillis(latest);
    const placed = { ...leaf, timeMs };
    const rises =
      before === undefined ||
      (before.index <= leaf.index &&
        before.epoch <= leaf.epoch &&
        before.generation <= leaf.generation);
    assert(rises, 'places of leaves only rise');
    const bytes = leafBytes(placed);
    this.#tree.append(leafHash(bytes, this.#crypto));
    this.#leaves.append(bytes, archives ? (start) => this.#archivePage(start) : undefined);
    if (archives) this.archive.prune(this.#tree.tilesFrom);
    this.#newest = placed;
  }

  #archivePage(start: number): void {
    const [end, kept] = [start + PAGE, [] as SparseTree[]];
    // A deployer's command starts with its approval, and must not displace the owners' (I17).
    let skipped: number | undefined;
    for (let index = start; index < end; index += 1) {
      const bytes = this.#leaves.get(index);
      if (bytes === undefined || !isOwnersLeaf(bytes)) continue;
      const leaf = decodeLeaf(bytes);
      if (leaf.kind === 'approval' && leaf.action.startsWith(BY_DEPLOY_KEY)) skipped = leaf.index;
      if (leaf.index !== skipped) kept.push(sparseLeaf(index, bytes));
    }
    if (kept.length > 0) this.archive.add(joinSparse({ start, end }, kept, this.#tree));
  }

  /** The position of the first archived tile that ends after a leaf. */
  #tileAt(index: number): number {
    const { tiles } = this.archive;
    return firstWhere(0, tiles.length, (at) => index < (tiles[at]?.end ?? 0));
  }

  #leavesOfTile(at: number): readonly SparseLeaf[] {
    const tile = this.archive.tiles[at];
    return tile === undefined ? [] : openSparse(tile, this.#crypto).leaves;
  }

  #archivedLeaf(index: number): SparseLeaf | undefined {
    return this.#leavesOfTile(this.#tileAt(index)).find((one) => one.index === index);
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

/** Binary search for the first number from `low` that passes a test, or else `high`. */
function firstWhere(low: number, high: number, test: (at: number) => boolean): number {
  if (low >= high) return high;
  const middle = Math.floor((low + high) / 2);
  return test(middle) ? firstWhere(low, middle, test) : firstWhere(middle + 1, high, test);
}
