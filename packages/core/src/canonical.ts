/**
 * Canonical bytes: one value has one encoding, and a reader accepts nothing else. Used for whatever
 * is hashed, signed, sealed or replicated. Integers are big-endian; variable parts carry a 32-bit
 * length, so no two different sequences of parts encode to the same bytes.
 */
import { ByteReader } from './byte-reader.ts';
import { BytesError, concatBytes, fromUtf8, utf8 } from './bytes.ts';
import { CodedError, errorDetails, type PositionalErrorDetails } from './errors.ts';
import { assert } from './assert.ts';

const ERRORS = {
  CANONICAL_TRUNCATED: 'value ends too early',
  CANONICAL_TRAILING: 'trailing bytes after the value',
  CANONICAL_TOO_LARGE: 'value exceeds its limit',
  CANONICAL_BAD_VALUE: 'a field of a canonical encoding has an invalid value',
} as const;

/** Codes of `CanonicalError`. */
export type CanonicalErrorCode = keyof typeof ERRORS;

/** Bytes that are not a canonical encoding of the expected type. */
export class CanonicalError extends CodedError<CanonicalErrorCode> {
  constructor(code: CanonicalErrorCode, ...details: PositionalErrorDetails) {
    super(code, ERRORS[code], ...errorDetails(details));
  }
}

/** Output beyond this many bytes is stored in pieces, to avoid copying as it grows. */
const PIECE_BYTES_MIN: number = 4 * 1024 * 1024;

/** Appends parts to a growing buffer. */
export class CanonicalWriter {
  /** Completed pieces that precede `#buffer`. */
  readonly #pieces: Uint8Array[] = [];
  #piecesBytes = 0;
  #buffer: Uint8Array<ArrayBuffer>;
  #view: DataView;
  /** Bytes used in `#buffer`. */
  #length = 0;

  /** @param expectedBytes initial capacity; an exactly filled buffer is returned without a copy */
  constructor(expectedBytes: number = 256) {
    this.#buffer = new Uint8Array(expectedBytes);
    this.#view = new DataView(this.#buffer.buffer);
  }

  /** Number of bytes written so far. */
  get byteLength(): number {
    return this.#piecesBytes + this.#length;
  }

  u8(value: number): this {
    assert(Number.isInteger(value) && value >= 0 && value <= 0xff, 'u8 in range');
    const at = this.#reserve(1);
    this.#view.setUint8(at, value);
    return this;
  }

  u32(value: number): this {
    assert(Number.isInteger(value) && value >= 0 && value <= 0xffffffff, 'u32 in range');
    const at = this.#reserve(4);
    this.#view.setUint32(at, value);
    return this;
  }

  /** An integer from 0 to 2^53-1 in eight bytes. */
  u64(value: number): this {
    assert(Number.isSafeInteger(value) && value >= 0, 'u64 is a safe integer');
    const at = this.#reserve(8);
    this.#view.setUint32(at, Math.floor(value / 0x1_0000_0000));
    this.#view.setUint32(at + 4, value % 0x1_0000_0000);
    return this;
  }

  bool(value: boolean): this {
    return this.u8(value ? 1 : 0);
  }

  /** Bytes whose length both sides know; no length is written. */
  fixed(bytes: Uint8Array): this {
    // Reserving may replace the buffer, so it comes first.
    const at = this.#reserve(bytes.byteLength);
    this.#buffer.set(bytes, at);
    return this;
  }

  /** Length-prefixed bytes. */
  bytes(bytes: Uint8Array): this {
    return this.u32(bytes.byteLength).fixed(bytes);
  }

  /** A length-prefixed UTF-8 string. */
  text(text: string): this {
    return this.bytes(utf8(text));
  }

  /** A list prefixed with its item count. */
  list<Item>(items: readonly Item[], write: (writer: this, item: Item) => void): this {
    this.u32(items.length);
    for (const item of items) write(this, item);
    return this;
  }

  /** A presence byte, then the value where there is one. */
  optional<Item>(item: Item | undefined, write: (writer: this, item: Item) => void): this {
    this.bool(item !== undefined);
    if (item !== undefined) write(this, item);
    return this;
  }

  /** Returns everything written so far. Later writes do not change the result. */
  finish(): Uint8Array<ArrayBuffer> {
    if (this.#pieces.length > 0) return concatBytes(...this.finishPieces());
    // The next write replaces a full buffer, so it can be returned without a copy.
    if (this.#length === this.#buffer.byteLength) return this.#buffer;
    return this.#buffer.slice(0, this.#length);
  }

  /** Like `finish`, but returns the pieces without concatenating them. */
  finishPieces(): readonly Uint8Array[] {
    return [...this.#pieces, this.#buffer.subarray(0, this.#length)];
  }

  #reserve(byteLength: number): number {
    const at = this.#length;
    const needed = at + byteLength;
    if (needed > this.#buffer.byteLength) return this.#grow(at, byteLength);
    this.#length = needed;
    return at;
  }

  #grow(written: number, byteLength: number): number {
    const isPiece = written >= PIECE_BYTES_MIN;
    if (isPiece) {
      this.#pieces.push(this.#buffer.subarray(0, written));
      this.#piecesBytes += written;
    }
    const at = isPiece ? 0 : written;
    const grown = new Uint8Array(Math.max(at + byteLength, isPiece ? written : written * 2));
    grown.set(this.#buffer.subarray(0, at));
    this.#buffer = grown;
    this.#view = new DataView(grown.buffer);
    this.#length = at + byteLength;
    return at;
  }
}

/** Reads the output of `CanonicalWriter`. Every method throws CanonicalError on other input. */
export class CanonicalReader extends ByteReader {
  u64(): number {
    if (this.bytesLeft < 8) throw this.truncated(8);
    const at = this.offset;
    const value = this.u32() * 0x1_0000_0000 + this.u32();
    if (!Number.isSafeInteger(value)) {
      throw new CanonicalError('CANONICAL_BAD_VALUE', 'number above 2^53-1', { offset: at });
    }
    return value;
  }

  bool(): boolean {
    const value = this.u8();
    if (value > 1) {
      throw new CanonicalError('CANONICAL_BAD_VALUE', 'boolean is neither 0 nor 1', {
        found: value,
      });
    }
    return value === 1;
  }

  /** A copy of exactly `byteLength` bytes. */
  fixed(byteLength: number): Uint8Array<ArrayBuffer> {
    return this.take(byteLength);
  }

  /** @param bytesMax refuse a longer value before copying anything */
  bytes(bytesMax: number): Uint8Array<ArrayBuffer> {
    const byteLength = this.u32();
    if (byteLength > bytesMax) throw tooLarge('bytes', byteLength, bytesMax);
    return this.fixed(byteLength);
  }

  /** @param bytesMax limit of the UTF-8 encoding in bytes */
  text(bytesMax: number): string {
    const bytes = this.bytes(bytesMax);
    try {
      return fromUtf8(bytes);
    } catch (error) {
      if (!(error instanceof BytesError)) throw error;
      throw new CanonicalError('CANONICAL_BAD_VALUE', 'text is not well-formed UTF-8');
    }
  }

  list<Item>(itemsMax: number, read: (reader: this) => Item): Item[] {
    const length = this.listLength(itemsMax);
    const items: Item[] = [];
    for (let i = 0; i < length; i += 1) items.push(read(this));
    return items;
  }

  /** Reads the item count that prefixes a list. */
  listLength(itemsMax: number): number {
    const length = this.u32();
    if (length > itemsMax) throw tooLarge('items', length, itemsMax);
    return length;
  }

  optional<Item>(read: (reader: this) => Item): Item | undefined {
    return this.bool() ? read(this) : undefined;
  }

  /** Requires that no input is left. */
  end(): void {
    if (this.bytesLeft > 0) {
      throw new CanonicalError('CANONICAL_TRAILING', {
        found: this.bytesLeft,
      });
    }
  }

  protected truncated(expected: number): CanonicalError {
    return new CanonicalError('CANONICAL_TRUNCATED', { expected, found: this.bytesLeft });
  }
}

function tooLarge(unit: string, found: number, expected: number): CanonicalError {
  return new CanonicalError('CANONICAL_TOO_LARGE', {
    unit,
    expected,
    found,
  });
}
