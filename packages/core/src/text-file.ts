/**
 * The front end for every text file that a user supplies. Editors, shells and mail clients change
 * the encoding and the line breaks of a file without changing its content.
 */
import { utf8 } from './bytes.ts';

// Part of every JavaScript runtime (WHATWG Encoding), but not of the ECMAScript library types.
declare const TextDecoder: new (
  label: string,
  options: { fatal: boolean },
) => { decode(bytes: Uint8Array): string };

/** Detects UTF-16 from the byte order mark, else from the zero byte of an ASCII character. */
function encodingOf([first, second]: Uint8Array): string {
  if ((first === 0xff && second === 0xfe) || (first !== 0 && second === 0)) return 'utf-16le';
  if ((first === 0xfe && second === 0xff) || first === 0) return 'utf-16be';
  return 'utf-8';
}

/**
 * Decodes UTF-8 or UTF-16, removes a byte order mark, and converts CR-only line breaks to LF.
 *
 * @returns undefined for any other bytes
 */
export function decodeTextFile(bytes: Uint8Array): string | undefined {
  try {
    const text = new TextDecoder(encodingOf(bytes), { fatal: true }).decode(bytes);
    return text.includes('\n') ? text : text.replaceAll('\r', '\n');
  } catch {
    return undefined;
  }
}

/**
 * For parsers that take bytes. Converts UTF-16, and UTF-8 with a byte order mark, to plain UTF-8
 * with LF line breaks. Plain UTF-8 and binary data are returned as they are, so their digests do
 * not change.
 */
export function normalizeTextFile(bytes: Uint8Array): Uint8Array {
  const hasMark = bytes[0] === 0xef && bytes[1] === 0xbb && bytes[2] === 0xbf;
  if (!hasMark && encodingOf(bytes) === 'utf-8') return bytes;
  const text = decodeTextFile(bytes);
  if (text === undefined || /[^\P{Cc}\t\n\r]/u.test(text)) return bytes;
  // Most binary data is valid UTF-16, but Witan's text formats are mostly ASCII.
  const other = text.replaceAll(/[\t\n\r -~]+/g, '');
  return other.length * 2 > text.length ? bytes : utf8(text.replaceAll('\r\n', '\n'));
}
