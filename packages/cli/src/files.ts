/** Reads input files and writes output files atomically. `-` is standard input or output. */
import { isUtf8 } from 'node:buffer';
import { createReadStream, mkdirSync, renameSync, writeFileSync } from 'node:fs';
import { mkdir, open, readFile, rename, rm, stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import type { Readable } from 'node:stream';
import { decodeTextFile, normalizeTextFile } from '@witan/core';
import { CliError } from './errors.ts';
import { STANDARD_STREAM, standardInput, writeStandardOutput } from './stdio/streams.ts';

const MIB = 1024 * 1024;
const INPUT_BYTES_MAX: number = 16 * MIB;

/** @throws CliError CLI_FILE_UNREADABLE */
export async function readInput(
  path: string,
  what: string,
  bytesMax: number = INPUT_BYTES_MAX,
): Promise<Uint8Array> {
  try {
    if (path === STANDARD_STREAM) {
      const name = 'standard input';
      return await standardInput((stream) => readStream(stream, name, what, bytesMax));
    }
    const status = await stat(path);
    // A pipe, as from the shell's <(…), has no size beforehand.
    if (!status.isFile()) return await readStream(createReadStream(path), path, what, bytesMax);
    if (status.size > bytesMax) throw tooLarge(what, path, bytesMax, status.size);
    return new Uint8Array(await readFile(path));
  } catch (cause) {
    if (cause instanceof CliError) throw cause;
    // The arguments of a misplaced signing command can contain a credential.
    const name = path.startsWith('exec:') ? 'exec:…' : path;
    const options = { fields: { what, path: name }, ...(name === path && { cause }) };
    throw new CliError('CLI_FILE_UNREADABLE', 'the file cannot be read', options);
  }
}

/**
 * Reads to the end.
 *
 * @param path what to call it in errors
 * @throws CliError CLI_FILE_UNREADABLE
 */
export async function readStream(
  stream: Readable,
  path: string,
  what: string,
  bytesMax: number = INPUT_BYTES_MAX,
): Promise<Uint8Array> {
  const chunks: Buffer[] = [];
  let size = 0;
  for await (const chunk of stream) {
    const bytes = Buffer.from(chunk as Uint8Array);
    size += bytes.length;
    if (size > bytesMax) throw tooLarge(what, path, bytesMax, 'more');
    chunks.push(bytes);
  }
  return new Uint8Array(Buffer.concat(chunks));
}

function tooLarge(what: string, path: string, bytesMax: number, found: number | string): CliError {
  const fields = { what, path, expected: `at most ${bytesMax} bytes`, found };
  return new CliError('CLI_FILE_UNREADABLE', 'the file is too large', { fields });
}

/**
 * Reads text as editors and shells save it: UTF-8 or UTF-16, with or without a byte-order mark.
 *
 * @throws CliError CLI_FILE_UNREADABLE with the line that is neither
 */
export async function readText(path: string, what: string): Promise<string> {
  return decodeText(await readInput(path, what), path, what);
}

/** The same for bytes that were read already. */
export function decodeText(bytes: Uint8Array, path: string, what: string): string {
  const text = decodeTextFile(bytes);
  if (text !== undefined) return text;
  const found = `other bytes ${placeOf(bytes)}`;
  const fields = { what, path, expected: 'UTF-8 or UTF-16', found };
  throw new CliError('CLI_FILE_UNREADABLE', 'the file is not valid text', { fields });
}

/**
 * Reads a file for a parser that takes bytes; see `normalizeTextFile`.
 *
 * @throws CliError CLI_FILE_UNREADABLE
 */
export async function readNormalized(path: string, what: string): Promise<Uint8Array> {
  return normalizeTextFile(await readInput(path, what));
}

function placeOf(bytes: Uint8Array): string {
  let line = 1;
  for (let start = 0; start < bytes.length; line += 1) {
    const end = bytes.indexOf(0x0a, start);
    const next = end === -1 ? bytes.length : end + 1;
    if (!isUtf8(bytes.subarray(start, next))) return `at line ${line}`;
    start = next;
  }
  return 'at the end';
}

/** Whether anything exists at the path. Standard input always does. */
export async function exists(path: string): Promise<boolean> {
  if (path === STANDARD_STREAM) return true;
  return await stat(path).then(
    () => true,
    () => false,
  );
}

/** A file to write. */
export interface Output {
  readonly path: string;
  readonly content: Uint8Array | string;
  readonly mode?: number;
}

/** Refuses before anything is written. @throws CliError CLI_FILE_EXISTS */
export async function refuseExisting(paths: readonly string[]): Promise<void> {
  for (const path of paths) {
    if (path !== STANDARD_STREAM && (await exists(path))) {
      throw new CliError('CLI_FILE_EXISTS', { fields: { path } });
    }
  }
}

/** Writes a temporary file, syncs it and renames it. @throws CliError CLI_FILE_NOT_WRITTEN */
export async function writeOutput({ path, content, mode = 0o644 }: Output): Promise<void> {
  if (path === STANDARD_STREAM) {
    writeStandardOutput(content, (mode & 0o044) === 0);
    return;
  }
  const temporary = temporaryFor(path);
  try {
    await mkdir(dirname(path), { recursive: true });
    const handle = await open(temporary, 'wx', mode);
    try {
      await handle.writeFile(content);
      await handle.sync();
    } finally {
      await handle.close();
    }
    await rename(temporary, path);
  } catch (cause) {
    await failWrite(path, cause);
  }
}

/**
 * As `writeOutput`, without the sync and several times faster. For numerous files that can be
 * generated again, and whose readers check a digest. @throws CliError CLI_FILE_NOT_WRITTEN
 */
export async function writeUnsynced({ path, content, mode = 0o644 }: Output): Promise<void> {
  const temporary = temporaryFor(path);
  try {
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(temporary, content, { flag: 'wx', mode });
    renameSync(temporary, path);
  } catch (cause) {
    await failWrite(path, cause);
  }
}

function temporaryFor(path: string): string {
  return `${path}.new-${process.pid}`;
}

async function failWrite(path: string, cause: unknown): Promise<never> {
  await rm(temporaryFor(path), { force: true }).catch(() => undefined);
  throw new CliError('CLI_FILE_NOT_WRITTEN', { fields: { path }, cause });
}
