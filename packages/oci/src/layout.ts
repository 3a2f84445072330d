/**
 * Images from an OCI image layout, without a network: a directory, or the tar file that Buildx
 * and Skopeo write. Blobs are found by their digest, wherever the index names them.
 */
import { createReadStream } from 'node:fs';
import { open, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { errnoOf } from '@witan/downloads';
import { fileReader } from './layers/byte-reader.ts';
import { limited } from './checked.ts';
import { ImageError } from './errors.ts';
import { textOf } from './json.ts';
import { ARCHIVE_FILES_MAX, DOCUMENT_BYTES_MAX } from './limits.ts';
import { parseManifest, type IndexEntry } from './manifest.ts';
import { DIGEST, parseReference, type ImageReference } from './reference.ts';
import type { ImageSource, Item, Use } from './source.ts';
import { tarEntries } from './layers/tar.ts';

/** A byte range in a file. */
interface Part {
  readonly file: string;
  readonly start: number;
  readonly size: number;
}

/** Finds a file of the layout by its path in it; undefined where it is not there. */
type FindPart = (path: string) => Promise<Part | undefined>;

const NAMES = ['io.containerd.image.name', 'org.opencontainers.image.ref.name'];
const INDEX = 'index.json';

/** A layout at a path, opened on first use. */
export function layoutSource(path: string): ImageSource {
  let opened: Promise<FindPart> | undefined;
  return {
    read: async <Result>({ image, kind, name }: Item, use: Use<Result>): Promise<Result> => {
      opened ??= openLayout(path);
      const find = await opened;
      const digest = DIGEST.test(name) ? name : await digestOfTag(path, find, image);
      const part = await find(`blobs/${digest.replace(':', '/')}`);
      if (part !== undefined) return use(streamOf(part));
      throw notFound(path, `${kind} ${digest}`, 'no such blob');
    },
  };
}

/** @throws ImageError IMAGE_SETTING_INVALID */
async function openLayout(path: string): Promise<FindPart> {
  try {
    const isDirectory = (await stat(path)).isDirectory();
    const find = isDirectory ? inDirectory(path) : await inArchive(path);
    if ((await find(INDEX)) !== undefined) return find;
  } catch (error) {
    const isArchive = !(error instanceof ImageError);
    throw unusable(path, isArchive ? (errnoOf(error) ?? 'a failure') : 'no tar file', error);
  }
  throw unusable(path, `no ${INDEX} in it`);
}

function inDirectory(directory: string): FindPart {
  return async (path) => {
    const file = join(directory, path);
    const found = await stat(file).catch(() => undefined);
    return found?.isFile() === true ? { file, start: 0, size: found.size } : undefined;
  };
}

async function inArchive(file: string): Promise<FindPart> {
  const parts = new Map<string, Part>();
  const handle = await open(file);
  try {
    for await (const { path, kind, position, size } of tarEntries(file, fileReader(handle))) {
      if (kind === 'file') parts.set(path, { file, start: position, size });
      if (parts.size > ARCHIVE_FILES_MAX) throw unusable(file, 'more files than a layout has');
    }
  } finally {
    await handle.close();
  }
  return (path) => Promise.resolve(parts.get(path));
}

function streamOf({ file, start, size }: Part): AsyncIterable<Uint8Array> {
  // An end before the start would mean the rest of the file.
  return size === 0 ? Readable.from([]) : createReadStream(file, { start, end: start + size - 1 });
}

/** @throws ImageError IMAGE_NOT_FOUND where no image of the index has this name, or several have */
async function digestOfTag(path: string, find: FindPart, image: ImageReference): Promise<string> {
  const part = await find(INDEX);
  const stream = part === undefined ? Readable.from([]) : streamOf(part);
  const what = join(path, INDEX);
  const index = parseManifest(what, await buffer(limited(what, stream, DOCUMENT_BYTES_MAX)));
  const entries = index.kind === 'index' ? index.entries : [];
  const named = entries.filter((entry) => namesOf(entry).some((name) => isName(name, image)));
  // Skopeo records only the tag; accept that unless a name conflicts with it.
  const { tag = 'latest' } = image;
  const tagged = entries.filter((entry) => namesOf(entry).every((name) => name === tag));
  const digests = new Set((named.length > 0 ? named : tagged).map(({ digest }) => digest));
  const [digest] = digests;
  if (digest !== undefined && digests.size === 1) return digest;
  const found = digest === undefined ? 'none of this name' : `${digests.size} of this name`;
  throw notFound(path, `${image.repository}:${tag}`, found);
}

function namesOf({ annotations }: IndexEntry): readonly string[] {
  return NAMES.map((name) => textOf(annotations, name)).filter((name) => name !== '');
}

function isName(name: string, { registry, repository, tag = 'latest' }: ImageReference): boolean {
  if (!/[/:]/.test(name)) return false;
  try {
    const other = parseReference(name);
    const isTag = other.digest === undefined && (other.tag ?? 'latest') === tag;
    return isTag && other.registry === registry && other.repository === repository;
  } catch (error) {
    if (error instanceof ImageError) return false;
    throw error;
  }
}

function notFound(path: string, expected: string, found: string): ImageError {
  return new ImageError('IMAGE_NOT_FOUND', { what: `layout ${path}`, expected, found });
}

function unusable(path: string, found: string, cause?: unknown): ImageError {
  return new ImageError(
    'IMAGE_SETTING_INVALID',
    { what: `layout ${path}`, expected: 'an OCI layout: a directory, or a plain tar file', found },
    cause,
  );
}
