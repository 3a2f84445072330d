/** Reads consecutive fields of untrusted bytes. Each format adds its own error and field types. */
export abstract class ByteReader {
  readonly #bytes: Uint8Array;
  readonly #view: DataView;
  #offset = 0;
  protected readonly isLittleEndian: boolean = false;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  }

  /** The error for a field that is longer than the rest. @param what its name, if one was given */
  protected abstract truncated(length: number, what: string): Error;

  get offset(): number {
    return this.#offset;
  }

  get bytesLeft(): number {
    return this.#bytes.byteLength - this.#offset;
  }

  u8(what?: string): number {
    return this.#view.getUint8(this.#advance(1, what));
  }

  u16(what?: string): number {
    return this.#view.getUint16(this.#advance(2, what), this.isLittleEndian);
  }

  u32(what?: string): number {
    return this.#view.getUint32(this.#advance(4, what), this.isLittleEndian);
  }

  bigU64(): bigint {
    return this.#view.getBigUint64(this.#advance(8), this.isLittleEndian);
  }

  /** A copy of the next bytes. */
  take(length: number, what?: string): Uint8Array<ArrayBuffer> {
    const at = this.#advance(length, what);
    return new Uint8Array(this.#bytes.subarray(at, at + length));
  }

  #advance(length: number, what = ''): number {
    if (length > this.bytesLeft) throw this.truncated(length, what);
    this.#offset += length;
    return this.#offset - length;
  }
}
