/** Shared encoding helpers: hex IDs, and conversion of decoding errors to StateMachineError. */
import {
  BytesError,
  CanonicalError,
  CanonicalReader,
  finishSlices,
  fromHex,
  IdError,
  toHex,
  type CanonicalWriter,
  type Slices,
} from '@witan/core';
import { ManifestError } from '@witan/manifest';
import { StateMachineError, type StateMachineErrorCode } from '../errors.ts';

/** Writes a hex string as raw bytes, without a length prefix. */
export function writeHex(writer: CanonicalWriter, hex: string): void {
  writer.fixed(fromHex(hex));
}

/** Reads `byteLength` bytes as lower-case hex. */
export function readHex(reader: CanonicalReader, byteLength: number): string {
  return toHex(reader.fixed(byteLength));
}

/** Creates the error for a value that no encoder produces. */
export function badValue(what: string): CanonicalError {
  return new CanonicalError('CANONICAL_BAD_VALUE', 'invalid value', { found: what });
}

/**
 * Runs `read` and requires it to consume all of `bytes`.
 *
 * @throws StateMachineError with `code` unless the input is a canonical encoding
 */
export function decodeWith<Value>(
  code: StateMachineErrorCode,
  bytes: Uint8Array,
  bytesMax: number,
  read: (reader: CanonicalReader) => Value,
): Value {
  // oxlint-disable-next-line require-yield
  const inOneSlice = function* (reader: CanonicalReader): Slices<Value> {
    return read(reader);
  };
  return finishSlices(decodeSlices(code, bytes, bytesMax, inOneSlice));
}

/** Like `decodeWith`, but yields between slices of a large input. */
export function* decodeSlices<Value>(
  code: StateMachineErrorCode,
  bytes: Uint8Array,
  bytesMax: number,
  read: (reader: CanonicalReader) => Slices<Value>,
): Slices<Value> {
  if (bytes.byteLength > bytesMax) {
    throw new StateMachineError(code, { expected: bytesMax, found: bytes.byteLength });
  }
  try {
    const reader = new CanonicalReader(bytes);
    const value = yield* read(reader);
    reader.end();
    return value;
  } catch (error) {
    const isOutsideError =
      error instanceof CanonicalError ||
      error instanceof BytesError ||
      error instanceof IdError ||
      error instanceof ManifestError;
    if (!isOutsideError) throw error;
    throw new StateMachineError(code, { found: error.code, ...error.fields }, error);
  }
}
