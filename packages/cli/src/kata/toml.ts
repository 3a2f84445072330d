/**
 * A TOML 1.0 reader for Kata's configuration files. It refuses dates and times, which Kata does not
 * use, and nesting deeper than `DEPTH_MAX`. Its time is linear in the length of the text.
 */
import { CliError } from '../errors.ts';

/** A TOML value. */
export type TomlValue = string | number | boolean | TomlValue[] | TomlTable;
/** A TOML table. */
export type TomlTable = Map<string, TomlValue>;

const DEPTH_MAX = 16;
const SPACE = /[ \t]*/y;
const LINE_END = /[ \t]*(?:#[^\n]*)?(?:\r?\n|$)/y;
const BLANK = /[ \t]+|\r?\n|#[^\n]*/y;
const BARE_KEY = /[\w-]+/y;
const SCALAR = /[\w+.:-]+/y;
const DIGITS = String.raw`\d(?:_?\d)*`;
const NUMBER = new RegExp(
  String.raw`^(?:[+-]?(?:0|[1-9](?:_?\d)*)(?:\.${DIGITS})?(?:[eE][+-]?${DIGITS})?` +
    String.raw`|0x[\da-fA-F](?:_?[\da-fA-F])*|0o[0-7](?:_?[0-7])*|0b[01](?:_?[01])*)$`,
);
const SCALAR_CHARACTERS_MAX = 128;
const ESCAPE = /\\(?:[btnfr"\\]|u[\da-fA-F]{4}|U[\da-fA-F]{8})/y;
const ESCAPED: Readonly<Record<string, string>> = { b: '\b', t: '\t', n: '\n', f: '\f', r: '\r' };
const CONTINUATION = /\\[ \t]*\r?\n[ \t\r\n]*/y;

/**
 * @param path names the file in errors
 * @throws CliError CLI_KATA_INVALID with the line
 */
export function parseToml(text: string, path: string): TomlTable {
  return new TomlReader(text, path).document();
}

/** Applies a drop-in as Kata does: tables are merged, and any other value is replaced. */
export function mergeToml(base: TomlTable, dropIn: TomlTable): TomlTable {
  const merged = new Map(base);
  for (const [key, value] of dropIn) {
    const before = base.get(key);
    const areTables = before instanceof Map && value instanceof Map;
    merged.set(key, areTables ? mergeToml(before, value) : value);
  }
  return merged;
}

class TomlReader {
  readonly #text: string;
  readonly #path: string;
  /** Tables that had their header; a second one is an error. */
  readonly #declared = new Set<TomlTable>();
  #at = 0;

  constructor(text: string, path: string) {
    this.#text = text;
    this.#path = path;
  }

  document(): TomlTable {
    const root: TomlTable = new Map();
    let table = root;
    for (this.#skipBlank(); this.#at < this.#text.length; this.#skipBlank()) {
      if (this.#eat('[')) table = this.#header(root);
      else this.#assign(table, 0);
      if (this.#match(LINE_END) === undefined) this.#fail('the end of the line');
    }
    return root;
  }

  #header(root: TomlTable): TomlTable {
    const isArray = this.#eat('[');
    const [parent, key] = this.#place(root);
    if (!this.#eat(isArray ? ']]' : ']')) this.#fail('the closing bracket');
    const found: TomlValue = parent.get(key) ?? (isArray ? [] : new Map<string, TomlValue>());
    parent.set(key, found);
    if (isArray && Array.isArray(found)) {
      const table: TomlTable = new Map();
      found.push(table);
      return table;
    }
    if (isArray || !(found instanceof Map) || this.#declared.has(found)) this.#fail('a new table');
    this.#declared.add(found);
    return found;
  }

  #assign(table: TomlTable, depth: number): void {
    const [parent, key] = this.#place(table);
    if (parent.has(key)) this.#fail('each key once');
    if (!this.#eat('=')) this.#fail('=');
    this.#match(SPACE);
    parent.set(key, this.#value(depth));
  }

  /** Reads a dotted key. @returns the table that its last part belongs to, and that part */
  #place(from: TomlTable): readonly [TomlTable, string] {
    let table = from;
    for (let depth = 0; depth < DEPTH_MAX; depth += 1) {
      this.#match(SPACE);
      const key = this.#match(BARE_KEY) ?? this.#string(['"', "'"]) ?? this.#fail('a key');
      this.#match(SPACE);
      if (!this.#eat('.')) return [table, key];
      const child: TomlValue = table.get(key) ?? new Map<string, TomlValue>();
      table.set(key, child);
      const next = Array.isArray(child) ? child.at(-1) : child;
      table = next instanceof Map ? next : this.#fail('a table before the dot');
    }
    return this.#fail(`at most ${DEPTH_MAX} parts in a key`);
  }

  #value(depth: number): TomlValue {
    if (depth >= DEPTH_MAX) this.#fail(`at most ${DEPTH_MAX} levels`);
    if (this.#eat('[')) {
      const items: TomlValue[] = [];
      this.#items(']', () => items.push(this.#value(depth + 1)));
      return items;
    }
    if (this.#eat('{')) {
      const table: TomlTable = new Map();
      this.#items('}', () => this.#assign(table, depth + 1));
      return table;
    }
    return this.#string(['"""', "'''", '"', "'"]) ?? this.#scalar();
  }

  #items(end: string, readItem: () => void): void {
    for (this.#skipBlank(); !this.#eat(end); this.#skipBlank()) {
      readItem();
      this.#skipBlank();
      if (!this.#eat(',') && !this.#text.startsWith(end, this.#at)) this.#fail(`, or ${end}`);
    }
  }

  #scalar(): number | boolean {
    const text = this.#match(SCALAR) ?? '';
    if (text === 'true' || text === 'false') return text === 'true';
    const isNumber = text.length <= SCALAR_CHARACTERS_MAX && NUMBER.test(text);
    return isNumber ? Number(text.replaceAll('_', '')) : this.#fail('a string, number or boolean');
  }

  /** @returns undefined if none of the quotes comes next */
  #string(quotes: readonly string[]): string | undefined {
    const quote = quotes.find((one) => this.#eat(one));
    if (quote === undefined) return undefined;
    const isLong = quote.length === 3;
    if (isLong) this.#match(/\r?\n/y);
    let value = '';
    for (;;) {
      // Up to two quotes before the closing three belong to the string.
      const isOwn = isLong && this.#text.startsWith(quote + quote.charAt(0), this.#at);
      if (!isOwn && this.#eat(quote)) return value;
      const character = this.#text[this.#at];
      if (character === undefined || (character === '\n' && !isLong)) this.#fail(quote);
      if (character === '\\' && quote.startsWith('"')) value += this.#escape(isLong);
      else if (isLong && this.#eat('\r\n')) value += '\n';
      else value += this.#text.charAt(this.#at++);
    }
  }

  #escape(isLong: boolean): string {
    if (isLong && this.#match(CONTINUATION) !== undefined) return '';
    const escape = this.#match(ESCAPE) ?? this.#fail('a known escape');
    if (escape.length === 2) return ESCAPED[escape.charAt(1)] ?? escape.charAt(1);
    const code = Number.parseInt(escape.slice(2), 16);
    return code <= 0x10ffff ? String.fromCodePoint(code) : this.#fail('a Unicode character');
  }

  #skipBlank(): void {
    while (this.#match(BLANK) !== undefined);
  }

  #eat(text: string): boolean {
    const isNext = this.#text.startsWith(text, this.#at);
    if (isNext) this.#at += text.length;
    return isNext;
  }

  #match(pattern: RegExp): string | undefined {
    pattern.lastIndex = this.#at;
    const found = pattern.exec(this.#text)?.[0];
    this.#at += found?.length ?? 0;
    return found;
  }

  /** Shows no text of the file, which may hold a proxy's password. */
  #fail(expected: string): never {
    const found = `something else in line ${this.#text.slice(0, this.#at).split('\n').length}`;
    const fields = { path: this.#path, expected, found };
    throw new CliError('CLI_KATA_INVALID', 'the file is not TOML', { fields });
  }
}
