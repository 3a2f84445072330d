/**
 * The content of the latest audit log leaves. Leaves are packed into pages of 256 and the oldest
 * pages are dropped whole, so retention depends only on the leaves and is equal on all replicas.
 */
import {
  assert,
  badValue,
  concatBytes,
  type CanonicalReader,
  type CanonicalWriter,
  type Slices,
} from '@witan/core';
import { LOG_LEAF_BYTES_MAX } from '@witan/manifest';
import * as limits from '../../limits.ts';

/** Equal to the size of a tile in `LOG_LIMITS`. */
export const PAGE = 256;

interface Page {
  readonly packed: Uint8Array;
  /** End offset of each leaf. */
  readonly ends: Uint32Array;
}

/** Retention limits. */
export interface WindowLimits {
  readonly leavesMax: number;
  readonly bytesMax: number;
}

const LIMITS: WindowLimits = {
  leavesMax: limits.LOG_LEAVES_KEPT_MAX,
  bytesMax: limits.LOG_LEAVES_BYTES_MAX,
};

export class LeafWindow {
  readonly #limits: WindowLimits;
  /** Full pages, oldest first. */
  readonly #pages: Page[] = [];
  /** The page that is being filled. */
  #open: Uint8Array[] = [];
  #first = 0;
  #bytes = 0;

  /** @param size the number of leaves that the log already has */
  constructor(size = 0, windowLimits: WindowLimits = LIMITS) {
    this.#first = size;
    this.#limits = windowLimits;
  }

  /** Index of the oldest stored leaf. */
  get first(): number {
    return this.#first;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** Index after the latest leaf. */
  get end(): number {
    return this.#first + this.#pages.length * PAGE + this.#open.length;
  }

  /** @param beforeDrop is called with the first index of each page that is about to be dropped */
  append(leaf: Uint8Array, beforeDrop?: (start: number) => void): void {
    this.#open.push(leaf);
    this.#bytes += leaf.byteLength;
    if (this.end % PAGE === 0) this.#close();
    while (this.#isFull()) {
      beforeDrop?.(this.#first);
      this.#drop();
    }
  }

  /** Returns undefined if the leaf was pruned or does not exist yet. */
  get(index: number): Uint8Array | undefined {
    if (index < this.#first || index >= this.end) return undefined;
    const page = this.#pages[Math.floor((index - this.#first) / PAGE)];
    const at = (index - this.#first) % PAGE;
    return page === undefined ? this.#open[at] : leafOf(page, at);
  }

  /** Writes the leaves as they are at the time of the call. */
  write(writer: CanonicalWriter): Slices {
    const open = pageOf(this.#open);
    return writePages(writer, { first: this.#first, end: this.end }, [...this.#pages, open]);
  }

  /**
   * @param size the number of leaves in the log
   * @throws CanonicalError
   */
  static *read(reader: CanonicalReader, size: number): Slices<LeafWindow> {
    const first = reader.u64();
    const count = reader.u32();
    const isFitting = first % PAGE === 0 && first + count === size;
    if (!isFitting || count > limits.LOG_LEAVES_KEPT_MAX + PAGE) {
      throw badValue('leaves at the wrong log position');
    }
    const window = new LeafWindow(first);
    for (let at = 0; at < count; at += 1) {
      if (at % PAGE === 0) yield;
      window.append(reader.bytes(LOG_LEAF_BYTES_MAX));
    }
    if (window.first !== first) throw badValue('more leaves than the retention limit');
    return window;
  }

  #close(): void {
    this.#pages.push(pageOf(this.#open));
    this.#open = [];
  }

  #isFull(): boolean {
    const { leavesMax, bytesMax } = this.#limits;
    const isOver = this.end - this.#first > leavesMax || this.#bytes > bytesMax;
    return isOver && this.#pages.length > 0;
  }

  #drop(): void {
    const oldest = this.#pages.shift();
    assert(oldest !== undefined, 'a window that is full has a page');
    this.#first += PAGE;
    this.#bytes -= oldest.packed.byteLength;
  }
}

function pageOf(leaves: readonly Uint8Array[]): Page {
  const ends = new Uint32Array(leaves.length);
  let end = 0;
  for (const [at, { byteLength }] of leaves.entries()) ends[at] = end += byteLength;
  return { packed: concatBytes(...leaves), ends };
}

function leafOf({ packed, ends }: Page, at: number): Uint8Array {
  return packed.subarray(at === 0 ? 0 : ends[at - 1], ends[at]);
}

function* writePages(
  writer: CanonicalWriter,
  { first, end }: { readonly first: number; readonly end: number },
  pages: readonly Page[],
): Slices {
  writer.u64(first).u32(end - first);
  for (const page of pages) {
    yield;
    for (const at of page.ends.keys()) writer.bytes(leafOf(page, at));
  }
}
