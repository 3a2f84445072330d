/** Helpers shared by the signed records of this package: labels, decoding and signatures. */
import {
  BytesError,
  CanonicalError,
  CanonicalReader,
  clip,
  field,
  IdError,
  sha256Hex,
  toHex,
  type Codec,
  type Crypto,
  type Sha256Hex,
} from '@witan/core';
import { ManifestError } from './errors.ts';

/** Stands for "no transition yet" wherever a transition's hash is expected: 32 zero bytes. */
export const NO_TRANSITION: Sha256Hex = sha256Hex('0'.repeat(64));

/** Length of an ECDSA P-256 signature as r || s, in bytes. */
export const SIGNATURE_BYTES: number = 64;

/** Reads the label that every signed record starts with. */
export function expectLabel(reader: CanonicalReader, label: string): void {
  const found = reader.text(64);
  if (found === label) return;
  const fields = { path: 'label', expected: label, found: clip(found) };
  throw new ManifestError('RECORD_MALFORMED', fields);
}

/**
 * Runs `read` over the whole of `bytes`.
 *
 * @param record the record's name, for the error
 * @param bytesMax refuse longer input before reading it
 * @throws ManifestError RECORD_MALFORMED
 */
export function decodeRecord<Value>(
  record: string,
  bytes: Uint8Array,
  bytesMax: number,
  read: (reader: CanonicalReader) => Value,
): Value {
  if (bytes.byteLength > bytesMax) {
    const fields = { path: record, expected: bytesMax, found: bytes.byteLength };
    throw new ManifestError('RECORD_MALFORMED', fields);
  }
  try {
    const reader = new CanonicalReader(bytes);
    const value = read(reader);
    reader.end();
    return value;
  } catch (error) {
    const malformed =
      error instanceof CanonicalError || error instanceof BytesError || error instanceof IdError;
    if (!malformed) throw error;
    const fields = { path: record, expected: 'a canonical encoding', found: error.code };
    throw new ManifestError('RECORD_MALFORMED', fields, error);
  }
}

/** Length of a hash of the audit log, in bytes. */
export const MERKLE_HASH_BYTES = 32;

/** A `struct` after a label, which keeps a signature from being valid for another format. */
export function labelled<Value>(label: string, fields: field.Fields<Value>): Codec<Value> {
  const { write, read } = field.struct(fields);
  return {
    write: (writer, value) => write(writer.text(label), value),
    read(reader) {
      expectLabel(reader, label);
      return read(reader);
    },
  };
}

type Signed<Key extends string, Value> = Readonly<Record<Key, Value> & { signature: Uint8Array }>;

/** A record that a history key signs. Its signed form has the record in the member `Key`. */
export interface SignedFormat<Key extends string, Value> {
  readonly bytes: (value: Value) => Uint8Array;
  readonly hash: (value: Value, crypto: Crypto) => Sha256Hex;
  readonly encode: (signed: Signed<Key, Value>) => Uint8Array;
  readonly decode: (bytes: Uint8Array) => Signed<Key, Value>;
  readonly isValid: (signed: Signed<Key, Value>, publicKey: Uint8Array, crypto: Crypto) => boolean;
}

/** The signature is ECDSA P-256 with SHA-256 over the record's bytes, and follows them. */
export function signedFormat<Key extends string, Value>(
  name: string,
  key: Key,
  bytesMax: number,
  codec: Codec<Value>,
): SignedFormat<Key, Value> {
  const fields = { [key]: codec, signature: field.bytes(SIGNATURE_BYTES) };
  const whole = field.struct(fields as field.Fields<Signed<Key, Value>>);
  const bytes = (value: Value): Uint8Array => field.encode(codec, value);
  const algorithm = 'ecdsa-p256-sha256';
  return {
    bytes,
    hash: (value, crypto) => sha256Hex(toHex(crypto.hash('sha256', bytes(value)))),
    encode: (signed) => field.encode(whole, signed),
    decode: (encoded) => decodeRecord(name, encoded, bytesMax, whole.read),
    isValid: ({ [key]: value, signature }, publicKey, crypto) =>
      crypto.verify({ algorithm, publicKey, data: bytes(value), signature }),
  };
}
