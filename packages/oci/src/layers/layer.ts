/**
 * Extracts selected paths from a layer: files, links and whiteouts
 * (https://github.com/opencontainers/image-spec/blob/main/layer.md). The layer is streamed in one
 * pass and always to the end, because only then can its digest be verified.
 */
import { Readable, type Transform } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import * as zlib from 'node:zlib';
import { errnoOf } from '@witan/downloads';
import { streamReader } from './byte-reader.ts';
import { checked, limited } from '../checked.ts';
import { ImageError } from '../errors.ts';
import { malformed } from '../json.ts';
import { LAYER_BYTES_MAX, USER_FILE_BYTES_MAX } from '../limits.ts';
import type { Descriptor } from '../manifest.ts';
import { tarEntries, type ByteReader, type TarEntry } from './tar.ts';
import { byFrames } from './zstd-frames.ts';

/** A layer's entry at a path. */
export type LayerFact =
  | { readonly kind: 'file'; readonly text: string }
  /** `opaque` hides the directory's contents in lower layers. */
  | { readonly kind: 'directory'; readonly opaque: boolean }
  /** A symbolic link. */
  | { readonly kind: 'link'; readonly target: string }
  /** A hard link to a file of this layer or of one below. */
  | { readonly kind: 'same'; readonly target: string }
  | { readonly kind: 'removed' };

/** Entries by path. A path without an entry is inherited from lower layers. */
export type LayerFacts = ReadonlyMap<string, LayerFact>;

const REMOVED = '.wh.';
const OPAQUE = '.wh..wh..opq';
const CHUNK_BYTES = 256 * 1024;
/** Magic number of a zstd frame or a skippable frame. */
const ZSTD = /^(28b52ffd|5.2a4d18)$/;

/**
 * @param blob the layer as it is stored
 * @param wanted paths without a slash in front, with all their parents up to the root, ``
 * @throws ImageError IMAGE_DIGEST_DIFFERS, IMAGE_MALFORMED, IMAGE_TOO_LARGE, IMAGE_TYPE_UNKNOWN;
 *   and whatever the stream throws
 */
export async function readLayer(
  { digest, mediaType, size }: Descriptor,
  blob: AsyncIterable<Uint8Array>,
  wanted: readonly string[],
): Promise<LayerFacts> {
  const what = `layer ${digest}`;
  // An encrypted layer would look like damaged data.
  if (!/\.tar([+.](gzip|zstd))?$/.test(mediaType)) {
    throw unreadable(what, 'a tar file, plain or compressed by gzip or zstd', mediaType);
  }
  if (size > LAYER_BYTES_MAX) throw tooLarge(what, LAYER_BYTES_MAX, size);
  const stream = checked(what, digest, blob, LAYER_BYTES_MAX);
  try {
    const facts = await unpacked(what, stream, async (tar) => {
      const reader = streamReader(limited(what, tar, LAYER_BYTES_MAX));
      const found = await factsOf(what, reader, wanted);
      await reader.skip(Number.POSITIVE_INFINITY);
      return found;
    });
    // Decoders may stop early, before the digest has been verified.
    await finish(stream);
    return facts;
  } catch (error) {
    if (!isDamage(error)) throw error;
    // Prefer reporting a digest mismatch over a parse error.
    await finish(stream);
    throw error instanceof ImageError ? error : malformed(what, 'compressed data', 'damaged data');
  } finally {
    await stream.return(undefined);
  }
}

function isDamage(error: unknown): boolean {
  if (error instanceof ImageError) return error.code === 'IMAGE_MALFORMED';
  // The last two stand for a decoder that stops long before the end.
  return /^(Z_|ZSTD_|ERR_ZLIB|ERR_ZSTD|ERR_STREAM|ABORT_ERR)/.test(errnoOf(error) ?? '');
}

async function finish(stream: AsyncIterator<Uint8Array>): Promise<void> {
  while ((await stream.next()).done !== true);
}

async function unpacked<Result>(
  what: string,
  stream: AsyncIterator<Uint8Array>,
  use: (tar: AsyncIterable<Uint8Array>) => Promise<Result>,
): Promise<Result> {
  const first = await stream.next();
  const start: Uint8Array = first.done === true ? new Uint8Array() : first.value;
  const whole = async function* (): AsyncGenerator<Uint8Array> {
    yield start;
    for (let next = await stream.next(); next.done !== true; next = await stream.next()) {
      yield next.value;
    }
  };
  const magic = Buffer.from(start.subarray(0, 4)).toString('hex');
  const decoder = decoderOf(what, magic);
  if (decoder === undefined) return use(whole());
  const blob = ZSTD.test(magic) ? byFrames(what, whole()) : whole();
  return pipeline(Readable.from(blob), decoder, use);
}

/** Detects compression from magic bytes, as container runtimes do: media types are often wrong. */
function decoderOf(what: string, magic: string): Transform | undefined {
  const options = { chunkSize: CHUNK_BYTES };
  if (magic.startsWith('1f8b')) return zlib.createGunzip(options);
  if (!ZSTD.test(magic)) return undefined;
  const { createZstdDecompress } = zlib as Partial<typeof zlib>;
  if (createZstdDecompress !== undefined) return createZstdDecompress(options);
  const nextStep = 'run witan under a newer Node, or compress the image by gzip';
  throw unreadable(what, 'Node 22.15 or newer for zstd', `Node ${process.versions.node}`, nextStep);
}

function unreadable(what: string, expected: string, found: string, nextStep?: string): ImageError {
  const fields = { what, expected, found: found.slice(0, 200) };
  return new ImageError(
    'IMAGE_TYPE_UNKNOWN',
    nextStep === undefined ? fields : { ...fields, nextStep },
  );
}

async function factsOf(
  what: string,
  bytes: ByteReader,
  wanted: readonly string[],
): Promise<LayerFacts> {
  const facts = new Map<string, LayerFact>();
  for await (const entry of tarEntries(what, bytes)) {
    const { path } = entry;
    const slash = path.lastIndexOf('/') + 1;
    const name = path.slice(slash);
    const removed = name.startsWith(REMOVED) ? path.slice(0, slash) + name.slice(4) : undefined;
    const opaque = name === OPAQUE ? path.slice(0, Math.max(slash - 1, 0)) : undefined;
    for (const one of wanted) {
      if (one === path) note(facts, one, await factOf(what, entry, bytes));
      else if (one === opaque) note(facts, one, { kind: 'directory', opaque: true });
      else if (one === removed) note(facts, one, { kind: 'removed' });
      // A directory need not have an entry of its own.
      else if (one === '' || path.startsWith(`${one}/`)) {
        note(facts, one, { kind: 'directory', opaque: false });
      }
    }
  }
  return facts;
}

/**
 * The last entry for a path wins. Whiteouts apply only to lower layers, regardless of order; a
 * directory that a layer both removes and contains is a new directory.
 */
function note(facts: Map<string, LayerFact>, path: string, fact: LayerFact): void {
  const former = facts.get(path);
  const hides = (one: LayerFact | undefined): boolean =>
    one?.kind === 'removed' || (one?.kind === 'directory' && one.opaque);
  const kept = fact.kind === 'removed' && former !== undefined ? former : fact;
  const opaque = hides(former) || hides(fact);
  facts.set(path, kept.kind === 'directory' ? { kind: 'directory', opaque } : kept);
}

async function factOf(what: string, entry: TarEntry, bytes: ByteReader): Promise<LayerFact> {
  const { kind, path, size, target } = entry;
  switch (kind) {
    case 'directory':
      return { kind, opaque: false };
    case 'link':
    case 'same':
      return { kind, target };
    // A 0:0 device is a whiteout, as in overlayfs; any other device is not a readable file.
    case 'other':
      return { kind: 'removed' };
    case 'file':
      if (size <= USER_FILE_BYTES_MAX) {
        return { kind, text: Buffer.from(await bytes.read(size)).toString('utf8') };
      }
      throw tooLarge(`/${path} in ${what}`, USER_FILE_BYTES_MAX, size);
  }
}

function tooLarge(what: string, bytesMax: number, size: number): ImageError {
  const fields = { what, expected: `at most ${bytesMax} bytes`, found: `${size} bytes` };
  return new ImageError('IMAGE_TOO_LARGE', fields);
}
