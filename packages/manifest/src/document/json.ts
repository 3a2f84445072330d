/**
 * A strict JSON reader (RFC 8259) for documents that are signed as bytes and so must parse
 * unambiguously. Beyond the grammar, it rejects duplicate keys, numbers other than safe integers in
 * plain form, lone surrogates, ill-formed UTF-8, a byte order mark and deep nesting.
 *
 * It does not know the manifest's schema.
 */
import {
  clip,
  finishSlices,
  itemPath,
  keyPath,
  BytesError,
  fromUtf8,
  type Slices,
  inKeyOrder,
} from '@witan/core';
import { ManifestError, type ManifestErrorCode } from '../errors.ts';
import { JSON_DEPTH_MAX } from '../limits.ts';

/** Path of the document root in errors. */
export const ROOT_PATH: string = '(document)';

/** Any value of a manifest; numbers are safe integers. */
export type JsonValue = null | boolean | number | string | JsonArray | JsonObject;
/** In the order of the document. */
export type JsonArray = readonly JsonValue[];
/** Has no prototype, so keys cannot collide with inherited properties. */
export type JsonObject = { readonly [key: string]: JsonValue };

/**
 * @param bytes the whole document; the caller has limited its size
 * @throws ManifestError MANIFEST_NOT_JSON, MANIFEST_TOO_DEEP, MANIFEST_DUPLICATE_KEY
 */
export function readJson(bytes: Uint8Array): JsonValue {
  return finishSlices(readJsonSlices(bytes));
}

/** Incremental version of `readJson`. */
export function* readJsonSlices(bytes: Uint8Array): Slices<JsonValue> {
  let text: string;
  try {
    text = fromUtf8(bytes);
  } catch (error) {
    if (!(error instanceof BytesError)) throw error;
    const fields = { path: ROOT_PATH, expected: 'well-formed UTF-8', found: 'other bytes' };
    throw new ManifestError('MANIFEST_NOT_JSON', fields, error);
  }
  yield;
  return yield* new JsonReader(text).document();
}

const SPACE = /[ \t\n\r]*/y;
/** A string without escapes or raw control characters. */
// oxlint-disable-next-line no-control-regex
const PLAIN_STRING = /"([^"\\\u0000-\u001f]*)"/y;
/** Any string, up to its closing quote. */
const ANY_STRING = /"(?:[^"\\]|\\[^])*"/y;
const NUMBER = /[-+.0-9eE]+/y;
const INTEGER = /^-?(0|[1-9][0-9]{0,15})$/;
const LITERALS: readonly (readonly [string, JsonValue])[] = [
  ['true', true],
  ['false', false],
  ['null', null],
];

/** Objects down to this depth are read incrementally; deeper ones are small. */
const SLICED_DEPTH = 2;

class JsonReader {
  readonly #text: string;
  #at = 0;
  /** Keys and indexes of the current position; formatted as a path only for errors. */
  readonly #place: (string | number)[] = [];

  constructor(text: string) {
    this.#text = text;
  }

  *document(): Slices<JsonValue> {
    const value = yield* this.#slicedValue();
    this.#skipSpace();
    if (this.#at < this.#text.length) throw this.#unexpected('end of document');
    return value;
  }

  #value(): JsonValue {
    this.#skipSpace();
    const next = this.#text.charAt(this.#at);
    if (next === '"') return this.#string();
    if (next === '{') return this.#object();
    if (next === '[') return this.#array();
    const number = this.#match(NUMBER);
    if (number !== undefined) return this.#number(number);
    for (const [word, value] of LITERALS) {
      if (this.#text.startsWith(word, this.#at)) {
        this.#at += word.length;
        return value;
      }
    }
    throw this.#unexpected('a value');
  }

  *#slicedValue(): Slices<JsonValue> {
    this.#skipSpace();
    const isOuter = this.#place.length < SLICED_DEPTH && this.#text.charAt(this.#at) === '{';
    if (!isOuter) return this.#value();
    const members = this.#openObject();
    if (this.#accept('}')) return members;
    do {
      const key = this.#key(members);
      members[key] = yield* this.#slicedValue();
      this.#place.pop();
      yield;
    } while (this.#accept(','));
    if (!this.#accept('}')) throw this.#unexpected('"," or "}"');
    return members;
  }

  #object(): JsonObject {
    const members = this.#openObject();
    if (this.#accept('}')) return members;
    do {
      const key = this.#key(members);
      members[key] = this.#value();
      this.#place.pop();
    } while (this.#accept(','));
    if (!this.#accept('}')) throw this.#unexpected('"," or "}"');
    return members;
  }

  #openObject(): { [key: string]: JsonValue } {
    this.#checkDepth();
    this.#at += 1;
    return Object.create(null) as Record<string, never>;
  }

  /** Reads a key, rejects a duplicate, and makes the key the current position. */
  #key(members: JsonObject): string {
    this.#skipSpace();
    if (this.#text.charAt(this.#at) !== '"') throw this.#unexpected('a key in quotes');
    const key = this.#string();
    this.#place.push(key);
    if (key in members) {
      const fields = { path: this.#path(), expected: 'one value', found: 'the key twice' };
      throw new ManifestError('MANIFEST_DUPLICATE_KEY', fields);
    }
    if (!this.#accept(':')) throw this.#unexpected('":"');
    return key;
  }

  #array(): JsonArray {
    this.#checkDepth();
    const items: JsonValue[] = [];
    this.#at += 1;
    if (this.#accept(']')) return items;
    do {
      this.#place.push(items.length);
      items.push(this.#value());
      this.#place.pop();
    } while (this.#accept(','));
    if (!this.#accept(']')) throw this.#unexpected('"," or "]"');
    return items;
  }

  /** Leaves escapes to the engine's own strict parser. */
  #string(): string {
    const start = this.#at;
    const plain = this.#match(PLAIN_STRING);
    const token = plain ?? this.#match(ANY_STRING);
    if (token === undefined) throw this.#unexpected('a closed string');
    const value = plain === undefined ? this.#unescape(start, token) : plain.slice(1, -1);
    if (value.isWellFormed()) return value;
    this.#at = start;
    throw this.#unexpected('a string of whole Unicode characters');
  }

  #unescape(start: number, token: string): string {
    try {
      return JSON.parse(token) as string;
    } catch (error) {
      this.#at = start;
      throw this.#unexpected('a string without raw controls or unknown escapes', error);
    }
  }

  #number(token: string): number {
    const value = Number(token);
    if (INTEGER.test(token) && Number.isSafeInteger(value) && !Object.is(value, -0)) return value;
    this.#at -= token.length;
    throw this.#unexpected('a whole number within 2^53-1, in plain digits');
  }

  /** Consumes and returns the match at the current offset. */
  #match(pattern: RegExp): string | undefined {
    pattern.lastIndex = this.#at;
    const [found] = pattern.exec(this.#text) ?? [];
    if (found !== undefined) this.#at += found.length;
    return found;
  }

  #accept(character: string): boolean {
    this.#skipSpace();
    if (this.#text.charAt(this.#at) !== character) return false;
    this.#at += 1;
    return true;
  }

  #skipSpace(): void {
    // Fast path: there is usually no whitespace, or one character.
    if (this.#text.charCodeAt(this.#at) <= 0x20) this.#match(SPACE);
  }

  #path(): string {
    const step = (path: string, part: string | number): string =>
      typeof part === 'string' ? keyPath(path, part) : itemPath(path, part);
    return this.#place.length === 0 ? ROOT_PATH : this.#place.reduce(step, '');
  }

  #checkDepth(): void {
    const depth = this.#place.length + 1;
    if (depth <= JSON_DEPTH_MAX) return;
    const fields = { path: this.#path(), expected: JSON_DEPTH_MAX, found: depth };
    throw new ManifestError('MANIFEST_TOO_DEEP', fields);
  }

  #unexpected(expected: string, cause?: unknown): ManifestError {
    const code: ManifestErrorCode = 'MANIFEST_NOT_JSON';
    const rest = this.#text.slice(this.#at, this.#at + 20);
    const shown = rest === '' ? 'end of document' : JSON.stringify(rest);
    return new ManifestError(
      code,
      { path: this.#path(), expected, found: `${clip(shown)} at character ${this.#at}` },
      cause,
    );
  }
}

/** Canonical string of a value, independent of key order. */
export function identityOf(value: JsonValue): string {
  return JSON.stringify(value, inKeyOrder);
}
