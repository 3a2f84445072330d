/**
 * Codecs for canonical bytes. A format is declared once, as a `struct`, and its writer, reader and
 * JSON check follow from that declaration.
 */
import * as ids from './ids.ts';
import { fromHex, toHex } from './bytes.ts';
import { CanonicalError, CanonicalWriter, type CanonicalReader } from './canonical.ts';
import { isObject } from './json-field.ts';
import { assert } from './assert.ts';

/** The canonical encoding of one type. */
export interface Codec<Value> {
  write(this: void, writer: CanonicalWriter, value: Value): void;
  read(this: void, reader: CanonicalReader): Value;
  /** Checks the JSON type of a field in a forwarded result. Without it, every value is rejected. */
  isJson?(value: unknown): boolean;
}

/** Returns the bytes of one value. */
export function encode<Value>(codec: Codec<Value>, value: Value): Uint8Array {
  const writer = new CanonicalWriter();
  codec.write(writer, value);
  return writer.finish();
}

/** Creates the error for a value that no encoder produces. */
export function badValue(what: string): CanonicalError {
  return new CanonicalError('CANONICAL_BAD_VALUE', 'invalid value', { found: what });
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

/** A member of a `union`. A value is written as the first member that fits it. */
export interface Member<Value> {
  readonly tag?: number;
  readonly codec: Variant<Value>;
  fits?(value: Value): boolean;
}

/** A released variant with one more optional field. Values that have it take this tag. */
export function extension<Value, Name extends keyof Value>(
  tag: number,
  base: Variant<Value>,
  name: Name,
  added: Codec<Value[Name]>,
): Member<Value> {
  const codec: Variant<Value> = {
    kind: base.kind,
    write(writer, value) {
      added.write(writer, value[name]);
      base.write(writer, value);
    },
    read: (reader) => ({ [name]: added.read(reader), ...base.read(reader) }),
  };
  return { tag, codec, fits: (value) => value[name] !== undefined };
}

/** One of several variants, after its tag. A variant without a tag cannot be encoded. */
export function union<Value extends { readonly kind: string }>(
  variants: readonly Member<Value>[],
  unknown: () => Error,
): Codec<Value> {
  return {
    write(writer, value) {
      const found = variants.find(
        (one) => one.codec.kind === value.kind && one.fits?.(value) !== false,
      );
      assert(found?.tag !== undefined, 'an encoded variant has a tag');
      found.codec.write(writer.u8(found.tag), value);
    },
    read(reader) {
      const tag = reader.u8();
      const found = variants.find((one) => one.tag === tag);
      if (found === undefined) throw unknown();
      return found.codec.read(reader);
    },
  };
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

/** Exactly `byteLength` bytes, without a length. */
export function fixed(byteLength: number): Codec<Uint8Array> {
  return {
    write: (writer, value) => writer.fixed(value),
    read: (reader) => reader.fixed(byteLength),
  };
}

/** One of a few values, encoded as its index in one byte. New values go at the end. */
export function oneOf<const Value>(values: readonly Value[], unknown: () => Error): Codec<Value> {
  return {
    write: (writer, value) => writer.u8(values.indexOf(value)),
    read(reader) {
      const value = values[reader.u8()];
      if (value === undefined) throw unknown();
      return value;
    },
  };
}

/** A value in its text form. `parse` must return undefined unless `format` wrote the text. */
export function asText<Value>(
  bytesMax: number,
  format: (value: Value) => string,
  parse: (text: string) => Value | undefined,
  malformed: string,
): Codec<Value> {
  return {
    write: (writer, value) => writer.text(format(value)),
    read(reader) {
      const value = parse(reader.text(bytesMax));
      if (value === undefined) throw badValue(malformed);
      return value;
    },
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
  return {
    write: (writer, value) => writer.fixed(fromHex(value)),
    read: (reader) => toHex(reader.fixed(byteLength)),
    isJson: isString,
  };
}

/** A hex string, encoded as a length and at most `bytesMax` bytes. */
export function hexBytes(bytesMax: number): Codec<string> {
  return {
    write: (writer, value) => writer.bytes(fromHex(value)),
    read: (reader) => toHex(reader.bytes(bytesMax)),
  };
}

export const u8: Codec<number> = {
  write: (writer, value) => writer.u8(value),
  read: (reader) => reader.u8(),
};

export const u32: Codec<number> = {
  write: (writer, value) => writer.u32(value),
  read: (reader) => reader.u32(),
};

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

export const digest: Codec<ids.Sha256Hex> = checked(hex(32), ids.sha256Hex);
export const clusterId: Codec<ids.ClusterId> = checked(hex(32), ids.clusterId);
export const incarnation: Codec<ids.IncarnationId> = checked(hex(32), ids.incarnationId);
export const time: Codec<ids.UnixMillis> = checked(u64, ids.unixMillis);
export const epoch: Codec<ids.Epoch> = checked(u64, ids.epoch);
export const generationNumber: Codec<ids.Generation> = checked(u64, ids.generation);
export const slot: Codec<ids.SlotName> = checked(text(63), ids.slotName);
