/** A bounded map for caches that outside input can fill (I10). */

/** Evicts the least recently used entries while their total size exceeds a limit. */
export class LruMap<Key, Value> {
  /** A Map iterates in insertion order, so the first entry is the least recently used. */
  readonly #entries: Map<Key, Value> = new Map();
  readonly #sizeMax: number;
  readonly #sizeOf: (value: Value) => number;
  #size = 0;

  /** @param sizeOf must not change for a value; by default, `sizeMax` counts entries */
  constructor(sizeMax: number, sizeOf: (value: Value) => number = () => 1) {
    this.#sizeMax = sizeMax;
    this.#sizeOf = sizeOf;
  }

  /** The total size of all entries. */
  get size(): number {
    return this.#size;
  }

  /** Returns an entry, and makes it the most recently used one. */
  get(key: Key): Value | undefined {
    const value = this.#entries.get(key);
    if (value !== undefined) this.set(key, value);
    return value;
  }

  /** Returns an entry without delaying its eviction. */
  peek(key: Key): Value | undefined {
    return this.#entries.get(key);
  }

  set(key: Key, value: Value): void {
    this.delete(key);
    this.#entries.set(key, value);
    this.#size += this.#sizeOf(value);
    for (const oldest of this.#entries.keys()) {
      if (this.#size <= this.#sizeMax) break;
      this.delete(oldest);
    }
  }

  delete(key: Key): void {
    if (this.#entries.has(key)) this.#size -= this.#sizeOf(this.#entries.get(key) as Value);
    this.#entries.delete(key);
  }

  /** The least recently used first. */
  values(): readonly Value[] {
    return [...this.#entries.values()];
  }
}
