/**
 * Computes a program's launch digest: SHA-384 over its name, entry, vCPU count, Node.js version and
 * the sorted (path, SHA-256) pairs of all its files.
 *
 * It simulates the launch digest of a VM image. Files are hashed at launch; a change between then
 * and loading goes undetected. They are read synchronously, because handing a thousand small files
 * to the thread pool costs several times more than reading them.
 */
import { createHash } from 'node:crypto';
import { lstatSync, readdirSync, readFileSync } from 'node:fs';
import { readdir } from 'node:fs/promises';
import { isAbsolute, join, normalize, relative, resolve } from 'node:path';
import { CanonicalWriter } from '@witan/core';
import { TeeSimError } from '../errors.ts';
import { REPOSITORY_ROOT, type ProgramSpec } from '../programs.ts';

/** Limits of one program. */
const FILES_MAX = 10_000;
const FILE_BYTES_MAX = 16 * 1024 * 1024;
const DEPTH_MAX = 32;

/** A measured program. */
export interface MeasuredProgram {
  readonly name: string;
  /** Absolute path of the entry module. */
  readonly entryPath: string;
  /** Absolute path of the directory that paths are relative to. */
  readonly rootPath: string;
  /** Measured arguments. */
  readonly args: readonly string[];
  /** Launch digest, 48 bytes. */
  readonly digest: Uint8Array;
}

/**
 * @param vcpus number of virtual processors, which a real launch digest covers too
 * @param nodeVersion of the Node.js that runs the program, as `process.version` gives it there; an
 *   image may have another than this process
 * @throws TeeSimError TEESIM_PROGRAM_INVALID or TEESIM_PROGRAM_UNREADABLE
 */
export async function measureProgram(
  spec: ProgramSpec,
  vcpus: number,
  nodeVersion: string = process.version,
): Promise<MeasuredProgram> {
  const rootPath = resolve(spec.root ?? REPOSITORY_ROOT);
  const digests = new Map<string, Uint8Array>();
  for (const pattern of spec.files) {
    for (const path of await expand(rootPath, inside(spec.name, rootPath, pattern))) {
      hashFiles(spec.name, rootPath, path, digests, 0);
    }
  }
  const entry = inside(spec.name, rootPath, spec.entry);
  if (!digests.has(entry)) {
    throw invalid(spec.name, 'entry', 'a file that the measured files cover', entry);
  }
  const files = [...digests].toSorted(([left], [right]) => byBytes(left, right));
  const { args = [] } = spec;
  const encoded = new CanonicalWriter()
    .text('witan-tee-sim launch digest v1')
    .text(spec.name)
    .text(entry)
    .u32(vcpus)
    .text(nodeVersion)
    .list(files, (writer, [path, sha256]) => writer.text(path).fixed(sha256));
  if (args.length > 0) encoded.list(args, (writer, arg) => writer.text(arg));
  const digest = new Uint8Array(createHash('sha384').update(encoded.finish()).digest());
  return { name: spec.name, entryPath: join(rootPath, entry), rootPath, args, digest };
}

function byBytes(left: string, right: string): number {
  return Buffer.compare(Buffer.from(left), Buffer.from(right));
}

/** @returns the path relative to the root */
function inside(program: string, rootPath: string, path: string): string {
  const relativePath = normalize(isAbsolute(path) ? relative(rootPath, path) : path);
  const clean = relativePath.replace(/\/+$/, '');
  if (clean === '' || clean === '.' || clean === '..' || clean.startsWith('../')) {
    throw invalid(program, 'path', 'a path below the root', path);
  }
  return clean;
}

/** Expands each `*` segment to the existing names. */
async function expand(rootPath: string, pattern: string): Promise<readonly string[]> {
  let found: readonly string[] = [''];
  for (const segment of pattern.split('/')) {
    const next: string[] = [];
    for (const prefix of found) {
      const names = segment === '*' ? await namesIn(join(rootPath, prefix)) : [segment];
      next.push(...names.map((name) => (prefix === '' ? name : `${prefix}/${name}`)));
      if (next.length > FILES_MAX) throw tooMany(pattern);
    }
    found = next;
  }
  return found;
}

async function namesIn(directory: string): Promise<readonly string[]> {
  return await readdir(directory).catch(() => []);
}

/** @param into SHA-256 by path, which is relative to the root and separated by `/` */
function hashFiles(
  program: string,
  rootPath: string,
  path: string,
  into: Map<string, Uint8Array>,
  depth: number,
): void {
  if (depth > DEPTH_MAX || into.size >= FILES_MAX) throw tooMany(path);
  const read = <Value>(call: (absolute: string) => Value): Value => {
    try {
      return call(join(rootPath, path));
    } catch (error) {
      throw unreadable(program, path, error);
    }
  };
  const stat = read((absolute) => lstatSync(absolute));
  if (stat.isFile()) {
    if (stat.size > FILE_BYTES_MAX) throw tooMany(path);
    const bytes = read((absolute) => readFileSync(absolute));
    into.set(path, createHash('sha256').update(bytes).digest());
    return;
  }
  // A symbolic link would be measured as what it points to and could point elsewhere later.
  if (!stat.isDirectory()) throw invalid(program, 'file', 'a plain file or directory', path);
  for (const name of read((absolute) => readdirSync(absolute))) {
    hashFiles(program, rootPath, `${path}/${name}`, into, depth + 1);
  }
}

function invalid(program: string, what: string, expected: string, found: string): TeeSimError {
  return new TeeSimError('TEESIM_PROGRAM_INVALID', {
    fields: { program, what, expected, found },
  });
}

function unreadable(program: string, path: string, cause: unknown): TeeSimError {
  return new TeeSimError('TEESIM_PROGRAM_UNREADABLE', 'a file of the program cannot be read', {
    fields: { program, path },
    cause,
  });
}

function tooMany(path: string): TeeSimError {
  return new TeeSimError('TEESIM_LIMIT', 'the program is too large', {
    fields: { path, files: FILES_MAX, fileBytes: FILE_BYTES_MAX, depth: DEPTH_MAX },
  });
}
