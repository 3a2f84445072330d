/**
 * The forms that Helm's functions give a value. Values are binary strings here, with one character
 * for each byte, because a Secret can have any bytes.
 */
import { createHash, randomInt } from 'node:crypto';

/** A function of Helm's templates. */
export type Encoding = (text: string) => string;

/** Shorter values occur in any text by chance. */
export const SEARCHED_BYTES_MIN = 8;
/** The output of `sha1sum`, `sha256sum` or `sha512sum`. */
export const DIGEST: RegExp = /^(?:[0-9a-f]{40}|[0-9a-f]{64}|[0-9a-f]{128})$/;
const BASE32 = 'ABCDEFGHIJKLMNOPQRSTUVWXYZ234567';
/** A scrambled character stays in its class, so hexadecimal text and numbers remain valid. */
const CLASSES = ['123456789', 'abcdef', 'ABCDEF', 'ghijklmnopqrstuvwxyz', 'GHIJKLMNOPQRSTUVWXYZ'];

/** Text is encoded as UTF-8. */
export function binaryOf(value: string | Uint8Array): string {
  return Buffer.from(value).toString('latin1');
}

/** The inverse of `binaryOf`. */
export function bytesOf(text: string): Buffer {
  return Buffer.from(text, 'latin1');
}

/** Ignores characters that are not base64. */
export function fromBase64(text: string): string {
  return Buffer.from(text, 'base64').toString('latin1');
}

function toBase32(text: string): string {
  const bits = [...bytesOf(text)].map((byte) => byte.toString(2).padStart(8, '0')).join('');
  return bits.replaceAll(/.{1,5}/g, (five) =>
    BASE32.charAt(Number.parseInt(five.padEnd(5, '0'), 2)),
  );
}

function toQuery(text: string): string {
  const escape = (one: string): string => `%${bytesOf(one).toString('hex').toUpperCase()}`;
  return text.replaceAll(/[^\w.~ -]/g, escape).replaceAll(' ', '+');
}

function digestWith(algorithm: string, length?: number): Encoding {
  return (text) => createHash(algorithm).update(text, 'latin1').digest('hex').slice(0, length);
}

const ENCODINGS: readonly Encoding[] = [
  (text) => text,
  toQuery,
  (text) => JSON.stringify(text).slice(1, -1),
  (text) => btoa(text),
  (text) => btoa(text).replace(/={1,2}$/, ''),
  toBase32,
  (text) => bytesOf(text).toString('hex'),
  (text) => text.replaceAll(/[a-z]+/g, (letters) => letters.toUpperCase()),
  (text) => text.replaceAll(/[A-Z]+/g, (letters) => letters.toLowerCase()),
  ...['sha1', 'sha256', 'sha512'].map((algorithm) => digestWith(algorithm)),
  ...[63, 32, 16, 8].map((length) => digestWith('sha256', length)),
];

/** The value in every encoding, starting with the plain one. */
export function formsOf(value: string): readonly string[] {
  return ENCODINGS.map((encode) => encode(value));
}

/** The text, followed by what its base64 words decode to. */
export function withDecoded(text: string): string {
  const decode = (outer: string): string =>
    (outer.match(/[A-Za-z0-9+/]{8,}/g) ?? []).map(fromBase64).join('\0');
  const once = decode(text);
  return [text, once, decode(once)].join('\0');
}

/** Whether a text has one of the forms, also inside base64. */
export function contains(text: string, forms: readonly string[]): boolean {
  const searched = withDecoded(text);
  return forms.some((form) => searched.includes(form));
}

/** Puts another value in the place of one, in the encoding that the text has it in. */
export function substitute(text: string, from: string, to: string): string {
  const encode = ENCODINGS.find((one) => text.includes(one(from)));
  if (encode !== undefined) return text.replaceAll(encode(from), () => encode(to));
  const forms = formsOf(from);
  return text.replaceAll(/[A-Za-z0-9+/]{8,}={0,2}/g, (word) =>
    contains(word, forms) ? btoa(substitute(fromBase64(word), from, to)) : word,
  );
}

/** Another value of the same shape. Template actions and the labels of PEM blocks stay. */
export function scramble(text: string): string {
  const other = text.replaceAll(/\{\{[^{}]*\}\}|-----[A-Z ]+-----|[A-Za-z0-9]/g, (one) => {
    if (one.length > 1) return one;
    const choices = (CLASSES.find((all) => all.includes(one)) ?? '123456789').replace(one, '');
    return choices.charAt(randomInt(choices.length));
  });
  return other === text ? `${text}x` : other;
}
