/** Undoes the encodings that templates apply to text. Strings here have one character per byte. */
import { constants, gunzipSync } from 'node:zlib';
import { fieldsOf } from '@witan/core';
import { KubernetesError } from '../../errors.ts';
import { RULES } from '../../policy/gen/rules.ts';
import { NEEDLE_BYTES_MIN } from './search.ts';

/** The decodings of a file may have this many times its size, plus the allowance. */
const GROWTH_MAX = 64;
const ALLOWANCE_BYTES = 16 * 1024 * 1024;
const GZIP_START = '\u001f\u008b\u0008';
const BASE32 = 'ABCDEFGHIJKLMNOPQRSTUVWXYZ234567';
const ESCAPES: Readonly<Record<string, string>> = { b: '\b', f: '\f', n: '\n', r: '\r', t: '\t' };
const ENTITIES: Readonly<Record<string, string>> = {
  amp: '&',
  apos: "'",
  gt: '>',
  lt: '<',
  quot: '"',
};
/** Each unescaping copies the whole text, and regular expressions can be unescaped many times. */
const UNESCAPINGS_MAX = 3;

/** Text as UTF-8, or bytes, with one character per byte. */
export function byteString(value: string | Uint8Array): string {
  return Buffer.from(value).toString('latin1');
}

/** Templates indent values with several lines, and wrap base64. */
export function unwrapped(text: string): string {
  return text.replaceAll(/[\r\n][ \t]*/g, '');
}

/**
 * The texts and everything that a sequence of decodings makes of them, without line breaks.
 *
 * @throws KubernetesError KUBERNETES_TOO_LARGE, as for a compression bomb
 */
export function* decodingsOf(texts: readonly string[], path: string): Generator<string> {
  const limit = ALLOWANCE_BYTES + GROWTH_MAX * texts.reduce((sum, one) => sum + one.length, 0);
  const tooLarge = (): KubernetesError => {
    const expected = `at most ${limit} bytes after decoding, to search them for held values`;
    return new KubernetesError('KUBERNETES_TOO_LARGE', { path, expected, found: 'more' });
  };
  const pending = texts.map((text) => ({ text: byteString(text), unescapings: 0 }));
  const seen = new Set<string>();
  const isNew = (key: string): boolean => seen.size < seen.add(key).size;
  let left = limit;
  for (let next = pending.pop(); next !== undefined; next = pending.pop()) {
    const { text, unescapings } = next;
    left -= text.length;
    const unpacked = left > 0 ? gunzipped(text, left) : undefined;
    if (unpacked === undefined) throw tooLarge();
    const line = unwrapped(text);
    yield line;
    for (const one of [...unpacked, ...decodedRuns(line, isNew)]) {
      pending.push({ text: one, unescapings: 0 });
    }
    for (const one of unescapings < UNESCAPINGS_MAX ? unescaped(line) : []) {
      pending.push({ text: one, unescapings: unescapings + 1 });
    }
  }
}

/** @returns undefined if the contents exceed the limit */
function gunzipped(text: string, maxOutputLength: number): readonly string[] | undefined {
  const start = text.indexOf(GZIP_START);
  if (start === -1) return [];
  try {
    const options = { maxOutputLength, finishFlush: constants.Z_SYNC_FLUSH };
    const contents = gunzipSync(Buffer.from(text.slice(start), 'latin1'), options);
    // Most of a pod's initdata is the same public text.
    return [contents.toString('latin1').replace(RULES, '')];
  } catch (error) {
    return fieldsOf(Object.assign({}, error))['code'] === 'ERR_BUFFER_TOO_LARGE' ? undefined : [];
  }
}

/** Other text can adjoin an encoded value, so each run is decoded from every offset in a group. */
function decodedRuns(text: string, isNew: (run: string) => boolean): readonly string[] {
  const runsOf = (within: string, alphabet: RegExp, bits: number): readonly string[] =>
    (within.match(alphabet) ?? []).filter((run) => run.length * bits >= NEEDLE_BYTES_MIN * 8);
  const shifted = (runs: readonly string[], group: number): readonly string[] =>
    runs.flatMap((run) => Array.from({ length: group }, (_, offset) => run.slice(offset)));
  const runs = runsOf(text, /[\w+/-]{8}[\w+/-]*/g, 6).filter(isNew);
  if (runs.length === 0) return [];
  // The alphabet of base64 contains the others.
  const all = runs.join(' ');
  const decoded = [
    ...shifted(runs, 4).map((run) => Buffer.from(run, 'base64')),
    ...shifted(runsOf(all, /[\da-f]{8}[\da-f]*/gi, 4), 2).map((run) => Buffer.from(run, 'hex')),
    ...shifted(runsOf(all, /[A-Z2-7]{8}[A-Z2-7]*|[a-z2-7]{8}[a-z2-7]*/g, 5), 8).map(fromBase32),
  ];
  return decoded
    .filter((one) => one.length >= NEEDLE_BYTES_MIN)
    .map((one) => one.toString('latin1'));
}

function fromBase32(run: string): Buffer {
  const bytes = Buffer.alloc(Math.floor((run.length * 5) / 8));
  let [pending, bits, at] = [0, 0, 0];
  for (const digit of run.toUpperCase()) {
    pending = (pending << 5) | BASE32.indexOf(digit);
    bits += 5;
    if (bits < 8) continue;
    bits -= 8;
    bytes[at++] = pending >>> bits;
  }
  return bytes;
}

/** The text without the escapes of URLs, of JSON and similar strings, and of XML, if it has any. */
function unescaped(text: string): readonly string[] {
  // Most decodings are noise, which has such characters by chance.
  if (!/[%\\&]/.test(text) || isNoise(text)) return [];
  const unit = (digits: string): string => String.fromCharCode(Number.parseInt(digits, 16));
  return [
    text.replaceAll(/%([\da-f]{2})/gi, (_, digits: string) => unit(digits)),
    text.replaceAll(
      /\\ud[89ab][\da-f]{2}\\u[\da-f]{4}|\\u[\da-f]{4}|\\x[\da-f]{2}|\\./gi,
      (escape) => {
        if (escape.length === 2) return ESCAPES[escape.slice(1)] ?? escape.slice(1);
        if (escape.length === 4) return unit(escape.slice(2));
        return byteString(escape.split(/\\u/i).slice(1).map(unit).join(''));
      },
    ),
    text.replaceAll(
      /&(amp|apos|gt|lt|quot|#\d{1,5}|#x[\da-fA-F]{1,4});/g,
      (_, name: string) =>
        ENTITIES[name] ?? byteString(String.fromCharCode(Number(`0${name.slice(1)}`))),
    ),
  ].filter((one) => one !== text);
}

/** One in eight random bytes is a control character. */
function isNoise(text: string): boolean {
  let controls = 0;
  for (let at = 0; at < text.length; at += 1) {
    const code = text.charCodeAt(at);
    if (code < 0x20 && code !== 0x09) controls += 1;
  }
  return controls > 16 && controls > text.length / 16;
}
