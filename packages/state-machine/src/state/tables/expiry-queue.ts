/**
 * A binary min-heap by expiry time. Without it, every replica would scan the whole certificate
 * table on every command (I10).
 */

/** A priority queue that returns the earliest expiry first. */
export class ExpiryQueue<Item> {
  readonly #items: Item[] = [];
  readonly #expiryOf: (item: Item) => number;

  /** @param expiryOf must not change while the item is in the queue */
  constructor(expiryOf: (item: Item) => number) {
    this.#expiryOf = expiryOf;
  }

  get size(): number {
    return this.#items.length;
  }

  /** Returns the item that expires first, or undefined if the queue is empty. */
  peek(): Item | undefined {
    return this.#items[0];
  }

  add(item: Item): void {
    const items = this.#items;
    const expiry = this.#expiryOf(item);
    let at = items.length;
    items.push(item);
    while (at > 0) {
      const parentAt = (at - 1) >> 1;
      const parent = items[parentAt];
      if (parent === undefined || this.#expiryOf(parent) <= expiry) break;
      items[at] = parent;
      at = parentAt;
    }
    items[at] = item;
  }

  /** Removes and returns the item that expires first. */
  take(): Item | undefined {
    const items = this.#items;
    const [first] = items;
    const last = items.pop();
    if (last === undefined || items.length === 0) return first;
    this.#sink(last);
    return first;
  }

  /** Replaces the root with `item` and sifts it down. */
  #sink(item: Item): void {
    const items = this.#items;
    const expiry = this.#expiryOf(item);
    let at = 0;
    for (;;) {
      const [leftAt, rightAt] = [at * 2 + 1, at * 2 + 2];
      const [left, right] = [items[leftAt], items[rightAt]];
      if (left === undefined) break;
      const isRight = right !== undefined && this.#expiryOf(right) < this.#expiryOf(left);
      const child = isRight ? right : left;
      if (this.#expiryOf(child) >= expiry) break;
      items[at] = child;
      at = isRight ? rightAt : leftAt;
    }
    items[at] = item;
  }
}
