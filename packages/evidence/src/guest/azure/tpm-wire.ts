/**
 * TPM 2.0 structures as bytes (TCG TPM 2.0 Library, part 2). All numbers are big-endian.
 */
import { concatBytes, ByteReader } from '@witan/core';
import { AttesterError } from '../errors.ts';

/** Longest command or response; the kernel's buffer has this size (TPM_BUFSIZE). */
export const TPM_MESSAGE_BYTES_MAX = 4096;

export function u8(value: number): Uint8Array {
  return Uint8Array.of(value);
}

export function u16(value: number): Uint8Array {
  return Uint8Array.of(value >>> 8, value & 0xff);
}

export function u32(value: number): Uint8Array {
  return concatBytes(u16(value >>> 16), u16(value & 0xffff));
}

/** TPM2B: a length of 16 bits and the bytes. */
export function sized(bytes: Uint8Array): Uint8Array {
  return concatBytes(u16(bytes.byteLength), bytes);
}

/** Reads consecutive fields. @throws AttesterError ATTESTER_TPM_MALFORMED on truncated input */
export class TpmReader extends ByteReader {
  readonly #what: string;

  /** @param what the structure's name, for errors */
  constructor(bytes: Uint8Array, what: string) {
    super(bytes);
    this.#what = what;
  }

  sized(): Uint8Array {
    return this.take(this.u16());
  }

  /** Requires a fixed value. */
  expect(name: string, expected: number, found: number): void {
    if (found !== expected) throw malformed(this.#what, `${name} ${expected}, not ${found}`);
  }

  end(): void {
    if (this.bytesLeft > 0) throw malformed(this.#what, 'nothing more');
  }

  protected truncated(): Error {
    return malformed(this.#what, 'more bytes');
  }
}

/** The error for a malformed TPM response. */
export function malformed(what: string, expected: string): AttesterError {
  return new AttesterError('ATTESTER_TPM_MALFORMED', {
    fields: { what, expected },
  });
}
