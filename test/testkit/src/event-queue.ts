/** The clock and the timers of every simulation. Subclasses decide when the next timer fires. */

/** A timer that has come due. */
export interface DueTimer {
  readonly sequence: number;
  readonly callback: () => void;
}

interface Timer extends DueTimer {
  readonly atMs: number;
  isCancelled: boolean;
}

/** Timers in the order of their times, and for equal times in the order in which they were set. */
export class EventQueue {
  readonly #heap: Timer[] = [];
  #nowMs = 0;
  #sequence = 0;

  get nowMs(): number {
    return this.#nowMs;
  }

  /** A number that grows with every call: orders what happens at one time. */
  nextSequence(): number {
    this.#sequence += 1;
    return this.#sequence;
  }

  /** @returns a function that cancels the timer */
  after(delayMs: number, callback: () => void): () => void {
    return this.at(this.#nowMs + delayMs, callback);
  }

  /** @returns a function that cancels the timer */
  at(atMs: number, callback: () => void): () => void {
    const sequence = this.nextSequence();
    const timer = { atMs: Math.max(this.#nowMs, atMs), sequence, callback, isCancelled: false };
    this.#push(timer);
    return () => {
      timer.isCancelled = true;
    };
  }

  /** Takes the next timer, and moves the clock to it, or to `endMs` if none is due by then. */
  protected advance(endMs?: number): DueTimer | undefined {
    while (this.#heap[0]?.isCancelled === true) this.#pop();
    const timer = this.#heap[0];
    if (timer === undefined || timer.atMs > (endMs ?? Infinity)) {
      this.#nowMs = endMs ?? this.#nowMs;
      return undefined;
    }
    this.#pop();
    this.#nowMs = timer.atMs;
    return timer;
  }

  #push(timer: Timer): void {
    const heap = this.#heap;
    let at = heap.length;
    heap.push(timer);
    while (at > 0) {
      const parent = (at - 1) >> 1;
      const above = heap[parent];
      if (above === undefined || !isBefore(timer, above)) break;
      heap[at] = above;
      at = parent;
    }
    heap[at] = timer;
  }

  #pop(): void {
    const heap = this.#heap;
    const last = heap.pop();
    if (last === undefined || heap.length === 0) return;
    let at = 0;
    for (;;) {
      let child = 2 * at + 1;
      const right = heap[child + 1];
      let below = heap[child];
      if (below === undefined) break;
      if (right !== undefined && isBefore(right, below)) {
        child += 1;
        below = right;
      }
      if (!isBefore(below, last)) break;
      heap[at] = below;
      at = child;
    }
    heap[at] = last;
  }
}

function isBefore(left: Timer, right: Timer): boolean {
  return left.atMs < right.atMs || (left.atMs === right.atMs && left.sequence < right.sequence);
}
