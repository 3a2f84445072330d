/**
 * Bytes that must not be printed, serialised or compared by accident.
 *
 * Every implicit conversion to a string gives a placeholder. `expose()` is the only accessor, so
 * searching for it finds every place that handles key material.
 */

const PLACEHOLDER = '[secret]';

/** Key material in memory. */
export class Secret {
  readonly #bytes: Uint8Array;

  /** Takes a private copy, so the caller may wipe its own buffer. */
  constructor(bytes: Uint8Array) {
    this.#bytes = Uint8Array.from(bytes);
    // Node's inspect hook, by its registered symbol so that this package names no Node type.
    Object.defineProperty(this, Symbol.for('nodejs.util.inspect.custom'), {
      value: () => PLACEHOLDER,
    });
  }

  /** Moves bytes into a secret: copies them, and wipes the source. */
  static take(bytes: Uint8Array): Secret {
    const secret = new Secret(bytes);
    bytes.fill(0);
    return secret;
  }

  get byteLength(): number {
    return this.#bytes.byteLength;
  }

  /** The raw bytes. Not a copy: the caller must neither keep nor change them. */
  expose(): Uint8Array {
    return this.#bytes;
  }

  /** Compares in time that depends on the lengths alone. */
  equals(other: Secret): boolean {
    const mine = this.#bytes;
    const theirs = other.#bytes;
    if (mine.byteLength !== theirs.byteLength) return false;
    let difference = 0;
    for (let i = 0; i < mine.byteLength; i += 1) difference |= (mine[i] ?? 0) ^ (theirs[i] ?? 0);
    return difference === 0;
  }

  /** Overwrites the bytes. Best effort: a JavaScript engine may have copied them. */
  wipe(): void {
    this.#bytes.fill(0);
  }

  toString(): string {
    return PLACEHOLDER;
  }

  toJSON(): string {
    return PLACEHOLDER;
  }

  [Symbol.toPrimitive](): string {
    return PLACEHOLDER;
  }
}
