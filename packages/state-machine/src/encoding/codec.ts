/** Decodes whole inputs, and converts decoding errors to StateMachineError. */
import {
  BytesError,
  CanonicalError,
  CanonicalReader,
  finishSlices,
  IdError,
  type Slices,
} from '@witan/core';
import { ManifestError } from '@witan/manifest';
import { StateMachineError, type StateMachineErrorCode } from '../errors.ts';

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
