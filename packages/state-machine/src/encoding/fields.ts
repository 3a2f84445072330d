/**
 * Codecs for the fields of commands and results. A format is declared once, as a `struct`, and its
 * writer, reader and JSON check follow from that declaration.
 */
import {
  fromHex,
  generation,
  isObject,
  sha256Hex,
  slotName,
  toHex,
  unixMillis,
  type Brand,
  type CanonicalReader,
  type CanonicalWriter,
  type Generation,
  type Sha256Hex,
  type SlotName,
  type UnixMillis,
} from '@witan/core';
import {
  APPROVALS_MAX,
  readApproval,
  SECRET_CHANGE_CHARS_MAX,
  secretChangeOfText,
  secretChangeText,
  writeApproval,
  type Approval,
  type SecretChange,
} from '@witan/manifest';
import { badValue, readHex, writeHex } from './codec.ts';
import { StateMachineError } from '../errors.ts';
import { REQUEST_KEY_BYTES, SLOTS_MAX } from '../limits.ts';

/** The canonical encoding of one type. */
export interface Codec<Value> {
  write(this: void, writer: CanonicalWriter, value: Value): void;
  read(this: void, reader: CanonicalReader): Value;
  /** Checks the JSON type of a field in a forwarded result. Without it, every value is rejected. */
  isJson?(value: unknown): boolean;
}

/** An idempotency key: 16 bytes chosen by the client, as 32 lower-case hex digits. */
export type RequestKey = Brand<string, 'RequestKey'>;

/** @throws StateMachineError REQUEST_KEY_MALFORMED unless `key` is 16 bytes long */
export function requestKey(key: Uint8Array): RequestKey {
  if (key.byteLength !== REQUEST_KEY_BYTES) {
    const fields = { expected: REQUEST_KEY_BYTES, found: key.byteLength };
    throw new StateMachineError('REQUEST_KEY_MALFORMED', fields);
  }
  return toHex(key) as RequestKey;
}

/** One codec for each field of an object. */
export type Fields<Value> = { readonly [Name in keyof Value]-?: Codec<Value[Name]> };

/** An object. Fields are encoded in the order in which they are listed, so never reorder them. */
export function struct<Value>(fields: Fields<Value>): Codec<Value> {
  const entries = Object.entries(fields) as [keyof Value & string, Codec<unknown>][];
  return {
    write(writer, value) {
      for (const [name, field] of entries) field.write(writer, value[name]);
    },
    read(reader) {
      const value: Record<string, unknown> = {};
      for (const [name, field] of entries) value[name] = field.read(reader);
      return value as Value;
    },
    isJson: (value) =>
      isObject(value) && entries.every(([name, field]) => field.isJson?.(value[name]) === true),
  };
}

/** The codec of one member of a union. */
export interface Variant<Value> extends Codec<Value> {
  readonly kind: string;
}

/** A `struct` with a constant `kind`. The kind is not encoded: the caller writes a tag for it. */
export function variant<Value extends { readonly kind: string }>(
  kind: Value['kind'],
  fields: Fields<Omit<Value, 'kind'>>,
): Variant<Value> {
  return { kind, ...struct({ kind: constant(kind), ...fields } as Fields<Value>) };
}

/** A constant. It takes no bytes. */
export function constant<const Value>(value: Value): Codec<Value> {
  return { write: () => undefined, read: () => value, isJson: (found) => found === value };
}

/** Validates or brands a value after reading it. `check` throws to reject the value. */
export function checked<Plain, Value extends Plain>(
  codec: Codec<Plain>,
  check: (value: Plain) => Value,
): Codec<Value> {
  return { ...codec, read: (reader) => check(codec.read(reader)) };
}

export function list<Item>(itemsMax: number, item: Codec<Item>): Codec<readonly Item[]> {
  return {
    write: (writer, items) => writer.list(items, item.write),
    read: (reader) => reader.list(itemsMax, item.read),
    isJson: (value) => Array.isArray(value) && value.every((one) => item.isJson?.(one) === true),
  };
}

/** An optional field with a presence byte. */
export function optional<Value>(codec: Codec<Value>): Codec<Value | undefined> {
  return {
    write: (writer, value) => writer.optional(value, codec.write),
    read: (reader) => reader.optional(codec.read),
  };
}

/** An optional last field of a command. It has no presence byte: the command just ends earlier. */
export function trailing<Value>(codec: Codec<Value>): Codec<Value | undefined> {
  return {
    write: (writer, value) => (value === undefined ? undefined : codec.write(writer, value)),
    read: (reader) => (reader.bytesLeft > 0 ? codec.read(reader) : undefined),
  };
}

export function bytes(bytesMax: number): Codec<Uint8Array> {
  return {
    write: (writer, value) => writer.bytes(value),
    read: (reader) => reader.bytes(bytesMax),
  };
}

const isString = (value: unknown): boolean => typeof value === 'string';

export function text(bytesMax: number): Codec<string> {
  return {
    write: (writer, value) => writer.text(value),
    read: (reader) => reader.text(bytesMax),
    isJson: isString,
  };
}

/** A hex string, encoded as exactly `byteLength` bytes. */
export function hex(byteLength: number): Codec<string> {
  return { write: writeHex, read: (reader) => readHex(reader, byteLength), isJson: isString };
}

/** A hex string, encoded as a length and at most `bytesMax` bytes. */
export function hexBytes(bytesMax: number): Codec<string> {
  return {
    write: (writer, value) => writer.bytes(fromHex(value)),
    read: (reader) => toHex(reader.bytes(bytesMax)),
  };
}

export const u64: Codec<number> = {
  write: (writer, value) => writer.u64(value),
  read: (reader) => reader.u64(),
  isJson: (value) => typeof value === 'number',
};

export const bool: Codec<boolean> = {
  write: (writer, value) => writer.bool(value),
  read: (reader) => reader.bool(),
  isJson: (value) => typeof value === 'boolean',
};

export const key: Codec<RequestKey> = {
  write: writeHex,
  read: (reader) => requestKey(reader.fixed(REQUEST_KEY_BYTES)),
};

export const digest: Codec<Sha256Hex> = checked(hex(32), sha256Hex);
export const time: Codec<UnixMillis> = checked(u64, unixMillis);
export const generationNumber: Codec<Generation> = checked(u64, generation);
export const slot: Codec<SlotName> = checked(text(63), slotName);
export const slots: Codec<readonly SlotName[]> = list(SLOTS_MAX, slot);
export const approval: Codec<Approval> = { write: writeApproval, read: readApproval };
export const approvals: Codec<readonly Approval[]> = list(APPROVALS_MAX, approval);

export const secretChange: Codec<SecretChange> = {
  write: (writer, change) => writer.text(secretChangeText(change)),
  read(reader) {
    const change = secretChangeOfText(reader.text(SECRET_CHANGE_CHARS_MAX));
    if (change === undefined) throw badValue('a malformed change of secrets');
    return change;
  },
};
