/**
 * Validates untrusted parsed JSON field by field. Each value knows its path in the document, and
 * every problem includes it. The calling package converts problems into its own errors.
 *
 * The input is already parsed, so problems of the text, such as duplicate keys, are not detected.
 */

/** Maximum characters of untrusted text that an error quotes. */
const SHOWN_CHARACTERS_MAX = 80;
const PLAIN_KEY = /^[A-Za-z0-9_-]+$/;

/** Truncates untrusted text to a length that is safe to log. */
export function clip(text: string): string {
  if (text.length <= SHOWN_CHARACTERS_MAX) return text;
  return `${text.slice(0, SHOWN_CHARACTERS_MAX).toWellFormed()}…`;
}

/** Path of a field of the object at `path`, such as `workloads.web`. The root's path is ''. */
export function keyPath(path: string, key: string): string {
  const isPlain = PLAIN_KEY.test(key) && key.length <= SHOWN_CHARACTERS_MAX;
  if (!isPlain) return `${path}[${JSON.stringify(clip(key))}]`;
  return path === '' ? key : `${path}.${key}`;
}

/** Path of an item of the list at `path`, such as `owners[0]`. */
export function itemPath(path: string, index: number): string {
  return `${path}[${index}]`;
}

/** Whether a value is a JSON object, and neither null nor a list. */
export function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/** The members of an object; none for any other value. */
export function fieldsOf(value: unknown): Readonly<Record<string, unknown>> {
  return isObject(value) ? value : {};
}

/** Replacer for `JSON.stringify` that sorts keys, so that equal values give equal strings. */
export function inKeyOrder(_key: string, value: unknown): unknown {
  if (!isObject(value)) return value;
  const keys = Object.keys(value).toSorted();
  // Assignment is much faster than `fromEntries`, but cannot create the key `__proto__`.
  if (keys.includes('__proto__')) return Object.fromEntries(keys.map((key) => [key, value[key]]));
  const sorted: Record<string, unknown> = {};
  for (const key of keys) sorted[key] = value[key];
  return sorted;
}

/** The expected JSON type. */
export type JsonType = 'object' | 'array' | 'string' | 'number' | 'boolean';

/** Why a value is refused. */
export type JsonProblem = {
  /** Path of the value; '' for the document itself. */
  readonly path: string;
  /** Description of the accepted values. */
  readonly expected: string;
  /** The offending value, the name of an unknown field, or the number of items. */
  readonly found: unknown;
} & (
  | { readonly kind: 'missing' | 'value' }
  | { readonly kind: 'type'; readonly type: JsonType }
  | { readonly kind: 'unknown'; readonly known: readonly string[] }
  | { readonly kind: 'count'; readonly least: number; readonly most: number }
);

/** Converts a problem into the calling package's error. */
export type RefuseJson = (problem: JsonProblem) => Error;

/** A value and its path. Every method but `invalid` throws the error from `RefuseJson`. */
export class JsonField {
  /** Undefined where the document has no such field. */
  readonly value: unknown;
  readonly path: string;
  readonly #refuse: RefuseJson;

  constructor(value: unknown, path: string, refuse: RefuseJson) {
    this.value = value;
    this.path = path;
    this.#refuse = refuse;
  }

  /** @param known the only fields allowed; if absent, any key is allowed */
  object(known?: readonly string[]): JsonFields {
    if (!isObject(this.value)) throw this.#wrongType('object', 'an object');
    const fields = new JsonFields(this.value, this.path, this.#refuse);
    return known === undefined ? fields : fields.only(known);
  }

  string(): string {
    if (typeof this.value !== 'string') throw this.#wrongType('string', 'a text');
    return this.value;
  }

  boolean(): boolean {
    if (typeof this.value !== 'boolean') throw this.#wrongType('boolean', 'true or false');
    return this.value;
  }

  /** An integer between two inclusive bounds. */
  integer(least: number, most: number): number {
    const { value } = this;
    const expected = `a whole number from ${least} to ${most}`;
    if (typeof value !== 'number') throw this.#wrongType('number', expected);
    if (!Number.isSafeInteger(value) || value < least || value > most) throw this.invalid(expected);
    return value;
  }

  /** The items of a list that has between `least` and `most` of them. */
  list(least: number, most: number): readonly JsonField[] {
    const { value, path } = this;
    const expected = `a list of ${least} to ${most} items`;
    if (!Array.isArray(value)) throw this.#wrongType('array', expected);
    if (value.length < least || value.length > most) {
      throw this.#refuse({ kind: 'count', path, expected, found: value.length, least, most });
    }
    return value.map((item, at) => new JsonField(item, itemPath(path, at), this.#refuse));
  }

  /** The error for an invalid value of the right type. */
  invalid(expected: string, found: unknown = this.value): Error {
    return this.#refuse({ kind: 'value', path: this.path, expected, found });
  }

  #wrongType(type: JsonType, expected: string): Error {
    return this.#refuse({ kind: 'type', path: this.path, type, expected, found: this.value });
  }
}

/** The fields of one object. */
export class JsonFields {
  readonly value: Readonly<Record<string, unknown>>;
  readonly path: string;
  readonly #refuse: RefuseJson;

  constructor(value: Readonly<Record<string, unknown>>, path: string, refuse: RefuseJson) {
    this.value = value;
    this.path = path;
    this.#refuse = refuse;
  }

  /** A field; `otherwise` is its default. */
  field(name: string, otherwise?: unknown): JsonField {
    // Ignore inherited properties.
    const value = Object.hasOwn(this.value, name) ? this.value[name] : undefined;
    const given = value === undefined ? otherwise : value;
    return new JsonField(given, this.#at(name), this.#refuse);
  }

  optional(name: string): JsonField | undefined {
    const field = this.field(name);
    return field.value === undefined ? undefined : field;
  }

  required(name: string): JsonField {
    const field = this.optional(name);
    if (field !== undefined) return field;
    const path = this.#at(name);
    throw this.#refuse({ kind: 'missing', path, expected: name, found: undefined });
  }

  /** All fields by name, for an object used as a map. */
  entries(most: number): readonly (readonly [string, JsonField])[] {
    const { path } = this;
    const names = Object.keys(this.value);
    if (names.length > most) {
      const expected = `at most ${most} fields`;
      throw this.#refuse({ kind: 'count', path, expected, found: names.length, least: 0, most });
    }
    return names.map((name) => [name, this.field(name)] as const);
  }

  /** Refuses every field that is not among these. */
  only(known: readonly string[]): this {
    const found = Object.keys(this.value).find((name) => !known.includes(name));
    if (found === undefined) return this;
    throw this.#refuse({
      kind: 'unknown',
      path: this.#at(found),
      expected: 'no such field',
      found,
      known,
    });
  }

  #at(name: string): string {
    return keyPath(this.path, name);
  }
}
