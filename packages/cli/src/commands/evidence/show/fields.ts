/**
 * Annotated fields with offset, name, raw value and meaning. They are read directly from the bytes,
 * so evidence that the parser rejects can still be inspected.
 */
import { toHex } from '@witan/core';

/** One field of a structure. */
export interface Field {
  /** Byte offset in the evidence; undefined if the field has no fixed offset. */
  readonly offset: number | undefined;
  /** Length in bytes. */
  readonly size: number | undefined;
  readonly name: string;
  /** The value, as a number or as hex in the order of the bytes. */
  readonly value: string;
  /** Lines that explain the value. */
  readonly meaning: readonly string[];
}

/** The representation of a field. */
export type FieldForm = 'bytes' | 'number' | 'hex';

/** Explains a value, given the field's bytes. */
export type Explain = (bytes: Uint8Array, number: bigint) => readonly string[];

/** A row of a layout table. */
export interface FieldRow {
  readonly offset: number;
  readonly size: number;
  readonly name: string;
  readonly form: FieldForm;
  readonly explain?: Explain;
}

/** Reads the rows that lie within the bytes; the others are left out. */
export function readFields(
  bytes: Uint8Array,
  rows: readonly FieldRow[],
  base = 0,
): readonly Field[] {
  return rows
    .filter(({ offset, size }) => base + offset + size <= bytes.byteLength)
    .map(({ offset, size, name, form, explain }) => {
      const part = bytes.subarray(base + offset, base + offset + size);
      const number = size <= 8 ? littleEndian(part) : 0n;
      const meaning = explain?.(part, number) ?? [];
      return { offset: base + offset, size, name, value: shown(part, number, form), meaning };
    });
}

/** An unsigned little-endian number. */
export function littleEndian(bytes: Uint8Array): bigint {
  return bytes.reduceRight((value, byte) => (value << 8n) | BigInt(byte), 0n);
}

function shown(part: Uint8Array, number: bigint, form: FieldForm): string {
  switch (form) {
    case 'bytes':
      return toHex(part);
    case 'number':
      return number.toString();
    case 'hex':
      return `0x${number.toString(16).padStart(part.byteLength * 2, '0')}`;
  }
}
