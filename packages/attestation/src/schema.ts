/**
 * Strict reader of JSON objects, for reference values and vendor documents. Every field is typed
 * and limited, and `end` rejects fields that were not read.
 */
import { JsonField, type JsonFields, type JsonProblem, type UnixMillis } from '@witan/core';
import { unixMillisOf } from './der/time.ts';
import { AttestationError, type AttestationErrorCode } from './errors.ts';
import { REFERENCE_LIST_ITEMS_MAX } from './limits.ts';

const TEXT_LENGTH_MAX = 256;
const SHOWN_LENGTH_MAX = 80;
const HEX = /^[0-9a-f]*$/;

/** A string that replaces a list to disable the check. */
export type Any = 'any';

/** Reads one JSON object. Every method throws AttestationError with the reader's code. */
export class ObjectReader {
  readonly #fields: JsonFields;
  readonly #seen: Set<string> = new Set();
  readonly #code: AttestationErrorCode;

  /**
   * @param path JSON path of `value`, for error messages
   * @param code error code of every failure
   */
  constructor(
    value: unknown,
    path: string,
    code: AttestationErrorCode = 'REFERENCE_VALUES_INVALID',
  ) {
    this.#code = code;
    const refuse = ({ path: at, expected, found }: JsonProblem): AttestationError =>
      new AttestationError(code, { path: at, expected, found: shown(found) });
    this.#fields = new JsonField(value, path, refuse).object();
  }

  /** Whether the field is there. Does not count as reading it. */
  has(name: string): boolean {
    return this.#fields.optional(name) !== undefined;
  }

  /** Names of all fields, for objects whose names are data. */
  names(): readonly string[] {
    return Object.keys(this.#fields.value);
  }

  /** The raw value of a field, for another reader. */
  value(name: string): unknown {
    return this.#take(name).value;
  }

  /** The object in a field; `fallback` stands in for a missing one. */
  child(name: string, fallback?: object): ObjectReader {
    const { value, path } = this.#take(name, fallback);
    return new ObjectReader(value, path, this.#code);
  }

  /** Runs `read` when the field is there, and gives `{}` otherwise; made for object spread. */
  ifPresent<Part extends object>(name: string, read: () => Part): Part | Record<string, never> {
    return this.has(name) ? read() : {};
  }

  boolean(name: string, fallback: boolean): boolean {
    return this.#take(name, fallback).boolean();
  }

  /** An integer from 0 to `max`. */
  integer(name: string, max: number, fallback?: number): number {
    return this.#take(name, fallback).integer(0, max);
  }

  pattern(name: string, pattern: RegExp, expected: string, fallback?: string): string {
    const field = this.#take(name, fallback);
    const { value } = field;
    if (typeof value === 'string' && pattern.test(value)) return value;
    throw field.invalid(expected);
  }

  /** Exactly `bytes` bytes in lower-case hex. */
  hex(name: string, bytes: number, fallback?: string): string {
    return hexOf(this.#take(name, fallback), bytes);
  }

  /** Exactly `bytes` bytes in hex of either case, as vendors write it. Gives lower case. */
  hexAnyCase(name: string, bytes: number): string {
    const field = this.#take(name);
    const { value } = field;
    return hexOf(field, bytes, typeof value === 'string' ? value.toLowerCase() : value);
  }

  /** A time such as `2026-06-01T00:00:00Z`. */
  time(name: string): UnixMillis {
    const form = /^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}Z$/;
    const expected = 'a time such as 2026-06-01T00:00:00Z';
    const text = this.pattern(name, form, expected);
    const time = unixMillisOf(text.replaceAll(/[-:T]/g, ''), 4);
    if (time === undefined) throw this.#fields.field(name).invalid(expected);
    return time;
  }

  /** A list of distinct hex strings of `bytes` bytes each. */
  hexList(
    name: string,
    bytes: number,
    fallback?: readonly string[],
    itemsMin = 1,
  ): readonly string[] {
    return this.#distinct(this.#take(name, fallback), itemsMin, (item) => hexOf(item, bytes));
  }

  /** As `hexList`, or the explicit string `any`. */
  hexListOrAny(name: string, bytes: number): readonly string[] | Any {
    return this.#fields.field(name).value === 'any'
      ? this.choice<Any>(name, ['any'])
      : this.hexList(name, bytes);
  }

  /** A list of distinct strings of 1 to 256 characters. */
  textList(name: string, itemsMin = 1, fallback?: readonly string[]): readonly string[] {
    const expected = `text of 1 to ${TEXT_LENGTH_MAX} characters`;
    return this.#distinct(this.#take(name, fallback), itemsMin, (item) => {
      const { value } = item;
      const fits = typeof value === 'string' && value.length > 0 && value.length <= TEXT_LENGTH_MAX;
      if (fits) return value;
      throw item.invalid(expected);
    });
  }

  choice<Choice extends string>(name: string, choices: readonly Choice[]): Choice {
    return oneOf(this.#take(name), choices);
  }

  /** A list of named choices without repetitions. */
  choices<Choice extends string>(
    name: string,
    choices: readonly Choice[],
    fallback: readonly Choice[] | undefined,
    itemsMin: number,
  ): readonly Choice[] {
    return this.#distinct(this.#take(name, fallback), itemsMin, (item) => oneOf(item, choices));
  }

  /** A list of at most `itemsMax` objects, of which every field must be read. */
  wholeObjects<Item>(
    name: string,
    itemsMax: number,
    read: (item: ObjectReader) => Item,
  ): readonly Item[] {
    const items = this.#take(name).list(0, itemsMax);
    return items.map(({ value, path }) => {
      const reader = new ObjectReader(value, path, this.#code);
      const item = read(reader);
      reader.end();
      return item;
    });
  }

  /** Marks irrelevant fields as read. */
  ignore(...names: readonly string[]): void {
    for (const name of names) this.#seen.add(name);
  }

  /** Requires that every field was read. */
  end(): void {
    // Undefined is how an object made in code leaves a field out; JSON has no such value.
    const left = this.names().find((name) => !this.#seen.has(name) && this.has(name));
    if (left !== undefined) throw this.#fields.field(left).invalid('no such field', left);
  }

  #distinct<Item extends string>(
    list: JsonField,
    itemsMin: number,
    read: (item: JsonField) => Item,
  ): readonly Item[] {
    const items = list.list(itemsMin, REFERENCE_LIST_ITEMS_MAX).map(read);
    const seen = new Set(items);
    if (seen.size === items.length) return items;
    const repeated = items.find((item) => !seen.delete(item));
    throw list.invalid('no item twice', repeated);
  }

  /** A missing field is undefined in JSON; null is a value and never stands for a default. */
  #take(name: string, fallback?: unknown): JsonField {
    this.#seen.add(name);
    return this.#fields.field(name, fallback);
  }
}

function hexOf(field: JsonField, bytes: number, value: unknown = field.value): string {
  if (typeof value === 'string' && value.length === 2 * bytes && HEX.test(value)) return value;
  throw field.invalid(`${bytes} bytes as ${2 * bytes} lower-case hex digits`, value);
}

function oneOf<Choice extends string>(field: JsonField, choices: readonly Choice[]): Choice {
  const found = choices.find((choice) => choice === field.value);
  if (found === undefined) throw field.invalid(choices.join(' or '));
  return found;
}

/** Truncates a found value, so that a hostile document cannot flood the log. */
function shown(value: unknown): string {
  if (value === undefined) return 'nothing';
  if (value === null || typeof value === 'boolean') return String(value);
  if (Array.isArray(value)) return 'a list';
  if (typeof value === 'object') return 'an object';
  if (typeof value === 'string') return JSON.stringify(value.slice(0, SHOWN_LENGTH_MAX));
  return typeof value === 'number' ? String(value) : typeof value;
}
