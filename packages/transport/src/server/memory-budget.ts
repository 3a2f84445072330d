/**
 * One limit for the memory that many connections hold (I10). Limits per item are not enough,
 * because they multiply. Above the budget, the caller that holds the most loses its largest
 * connection, so a caller cannot displace others that hold less.
 */
import { chooseEvicted, type Caller } from './fair-share.ts';

/** A connection that holds memory. */
export interface Holder {
  readonly caller: Caller;
  /** Whether it is evicted before all others. */
  readonly isExpendable?: boolean;
  /** Bytes that are not counted, because the limit on connections already covers them. */
  readonly allowanceBytes?: number;
  /** Closes the connection. Its account is already closed. */
  readonly evict: () => void;
}

/** The memory that one connection holds. */
export interface Account {
  /** Counts bytes, or releases them if negative. It may evict any holder, also this one. */
  add(bytes: number): void;
  /** Releases everything. Later calls of `add` have no effect. */
  close(): void;
}

interface Entry extends Holder {
  countedBytes: number;
}

export class MemoryBudget {
  readonly limitBytes: number;
  readonly #entries = new Set<Entry>();
  #usedBytes = 0;

  constructor(limitBytes: number) {
    this.limitBytes = limitBytes;
  }

  get usedBytes(): number {
    return this.#usedBytes;
  }

  open(holder: Holder): Account {
    const entry: Entry = { ...holder, countedBytes: 0 };
    let heldBytes = -(holder.allowanceBytes ?? 0);
    this.#entries.add(entry);
    return {
      add: (bytes) => {
        if (!this.#entries.has(entry)) return;
        heldBytes += bytes;
        this.#count(entry, Math.max(0, heldBytes));
        if (bytes > 0) this.#enforce();
      },
      close: () => this.#close(entry),
    };
  }

  #count(entry: Entry, bytes: number): void {
    this.#usedBytes += bytes - entry.countedBytes;
    entry.countedBytes = bytes;
  }

  #close(entry: Entry): void {
    this.#count(entry, 0);
    this.#entries.delete(entry);
  }

  #enforce(): void {
    while (this.#usedBytes > this.limitBytes) {
      const all = [...this.#entries].filter(({ countedBytes }) => countedBytes > 0);
      const expendable = all.filter(({ isExpendable }) => isExpendable === true);
      const candidates = expendable.length > 0 ? expendable : all;
      const evicted = chooseEvicted(candidates, ({ countedBytes }) => countedBytes);
      if (evicted === undefined) return;
      this.#close(evicted);
      evicted.evict();
    }
  }
}
