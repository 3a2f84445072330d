/**
 * Reads tar files: ustar with POSIX (pax) and GNU extended headers, as image builders write them.
 * Entries are streamed and their contents read on demand, so memory use is bounded whatever sizes a
 * file declares. Nothing is ever extracted.
 *
 * tar-stream and similar libraries buffer extended headers of any size and cannot seek.
 */
import { isAllZero } from '@witan/core';
import { ImageError } from '../errors.ts';
import { malformed } from '../json.ts';
import { TAR_HEADER_BYTES_MAX } from '../limits.ts';

/** A sequential byte reader. */
export interface ByteReader {
  /** Offset of the next byte. */
  readonly position: number;
  /** Fewer bytes than asked for only at the end. */
  readonly read: (length: number) => Promise<Uint8Array>;
  readonly skip: (length: number) => Promise<void>;
}

/** One entry of an archive. */
export interface TarEntry {
  /** Relative to the root, without `.` and `..`; empty for the root itself. */
  readonly path: string;
  /** `link` is a symbolic link; `same` is a hard link to `target`. */
  readonly kind: 'file' | 'directory' | 'link' | 'same' | 'other';
  /** As it is written. */
  readonly target: string;
  readonly size: number;
  /** Offset of the content, which is the reader's current position. */
  readonly position: number;
}

const BLOCK = 512;
/** Links, devices, directories and pipes have no content, whatever size they declare. */
const WITHOUT_CONTENT = '123456';
const KINDS: Readonly<Record<string, TarEntry['kind']>> = {
  '\0': 'file',
  '0': 'file',
  '7': 'file',
  '1': 'same',
  '2': 'link',
  '5': 'directory',
};

/**
 * The caller may read up to `size` bytes of an entry from the reader before taking the next.
 *
 * @param what for errors
 * @throws ImageError IMAGE_MALFORMED, IMAGE_TOO_LARGE
 */
export async function* tarEntries(what: string, bytes: ByteReader): AsyncGenerator<TarEntry> {
  let extended: ReadonlyMap<string, string> = new Map();
  for (;;) {
    const block = await bytes.read(BLOCK);
    // Archives end with empty blocks, but not all writers add them.
    if (isAllZero(block)) return;
    const header = headerOf(what, block);
    const { type } = header;
    const end = (size: number): number => bytes.position + Math.ceil(size / BLOCK) * BLOCK;
    if (type === 'x' || type === 'L' || type === 'K') {
      const next = end(header.size);
      const text = await readHeader(what, bytes, header.size);
      const more = type === 'x' ? recordsOf(what, text) : [[NAMES[type], cString(text)] as const];
      extended = new Map([...extended, ...more]);
      await bytes.skip(next - bytes.position);
      continue;
    }
    // Global headers hold comments; container runtimes pass over them too.
    const entry = type === 'g' ? undefined : entryOf(what, header, extended, bytes.position);
    const size = entry?.size ?? header.size;
    const [last, next] = [bytes.position + size, end(size)];
    if (entry !== undefined) {
      yield entry;
      extended = new Map();
    }
    await bytes.skip(next - bytes.position);
    if (bytes.position < last) throw malformed(what, 'a whole tar file', 'its end in an entry');
  }
}

const NAMES = { L: 'path', K: 'linkpath' } as const;

interface Header {
  readonly name: string;
  readonly target: string;
  readonly type: string;
  readonly size: number;
}

function headerOf(what: string, block: Uint8Array): Header {
  if (block.byteLength < BLOCK) throw malformed(what, 'a whole tar file', 'its end in a header');
  const sum = block.reduce((total, byte) => total + byte, 0);
  const checked = block.subarray(148, 156);
  const expected = sum - checked.reduce((total, byte) => total + byte, 0) + 8 * 0x20;
  if (numberOf(checked) !== expected) throw malformed(what, 'a tar file', 'a wrong checksum');
  const size = numberOf(block.subarray(124, 136));
  if (size === undefined) throw malformed(what, 'a tar file', 'an entry without a size');
  const text = (from: number, to: number): string => cString(block.subarray(from, to));
  // GNU's magic has a space here, and GNU uses the POSIX name prefix field for other data.
  const prefix = text(257, 265) === 'ustar' ? text(345, 500) : '';
  return {
    name: prefix === '' ? text(0, 100) : `${prefix}/${text(0, 100)}`,
    target: text(157, 257),
    type: String.fromCharCode(block[156] ?? 0),
    size,
  };
}

function entryOf(
  what: string,
  header: Header,
  extended: ReadonlyMap<string, string>,
  position: number,
): TarEntry {
  const name = extended.get('path') ?? header.name;
  const target = extended.get('linkpath') ?? header.target;
  const size = Number(extended.get('size') ?? header.size);
  if (!Number.isSafeInteger(size) || size < 0) throw malformed(what, 'a size', 'something else');
  const known = KINDS[header.type] ?? 'other';
  // Before POSIX, a slash at the end was what made a directory.
  const kind = header.type === '\0' && name.endsWith('/') ? 'directory' : known;
  const isEmpty = kind === 'directory' || WITHOUT_CONTENT.includes(header.type);
  return { path: plainPath(name), kind, target, size: isEmpty ? 0 : size, position };
}

/** Resolves `.` and `..` lexically, never above the root. */
export function plainPath(path: string): string {
  const parts: string[] = [];
  for (const part of path.split('/')) {
    if (part === '..') parts.pop();
    else if (part !== '' && part !== '.') parts.push(part);
  }
  return parts.join('/');
}

async function readHeader(what: string, bytes: ByteReader, size: number): Promise<Uint8Array> {
  if (size > TAR_HEADER_BYTES_MAX) {
    const expected = `headers of at most ${TAR_HEADER_BYTES_MAX} bytes`;
    throw new ImageError('IMAGE_TOO_LARGE', { what, expected, found: `${size} bytes` });
  }
  const text = await bytes.read(size);
  if (text.byteLength < size) throw malformed(what, 'a whole tar file', 'its end in a header');
  return text;
}

/** Records of pax: `LENGTH NAME=VALUE\n`, the length in bytes with itself. */
function recordsOf(what: string, bytes: Uint8Array): readonly (readonly [string, string])[] {
  const records: (readonly [string, string])[] = [];
  for (let start = 0; start < bytes.byteLength;) {
    const space = bytes.indexOf(0x20, start);
    const length = Number(decoded(bytes.subarray(start, space)));
    const record = decoded(bytes.subarray(space + 1, start + length - 1));
    const equals = record.indexOf('=');
    const isWhole = space > start && start + length > space && bytes[start + length - 1] === 0x0a;
    if (!isWhole || equals < 1) throw malformed(what, 'a tar file', 'a damaged extended header');
    const value = record.slice(equals + 1);
    // An empty value unsets an earlier one.
    if (value !== '') records.push([record.slice(0, equals), value]);
    start += length;
  }
  return records;
}

/** Parses octal, or GNU base-256 if the high bit is set; undefined otherwise. */
function numberOf(field: Uint8Array): number | undefined {
  if (((field[0] ?? 0) & 0x80) !== 0) {
    const digits = [(field[0] ?? 0) & 0x7f, ...field.subarray(1)];
    const value = digits.reduce((total, digit) => total * 256 + digit, 0);
    return Number.isSafeInteger(value) ? value : undefined;
  }
  const text = cString(field).trim();
  return /^[0-7]*$/.test(text) ? Number.parseInt(text === '' ? '0' : text, 8) : undefined;
}

function cString(field: Uint8Array): string {
  const end = field.indexOf(0);
  return decoded(end < 0 ? field : field.subarray(0, end));
}

function decoded(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString('utf8');
}
