/**
 * Disk cache of image documents and of the users and groups found in layers. Entries are immutable,
 * so processes can share the directory and it is safe to delete.
 *
 *     documents/<sha256 of the document>
 *     layers/<sha256 of the query>      the sha256 of the result, and the result
 *
 * A corrupt entry is a cache miss. If the directory is not writable, nothing is cached.
 */
import { createHash } from 'node:crypto';
import { mkdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { readBounded, writeAtomically } from '@witan/downloads';
import type { LayerFact, LayerFacts } from './layer.ts';
import { DOCUMENT_BYTES_MAX, USER_FILE_BYTES_MAX } from '../limits.ts';

const FILE_MODE = 0o600;
const DIRECTORY_MODE = 0o700;
/** Part of every cache key; incrementing it invalidates entries in an older format. */
const ANSWERS_VERSION = 1;
const ANSWER_BYTES_MAX = 4 * USER_FILE_BYTES_MAX;
const HASH_LENGTH = 64;

/** A cache directory, or a no-op without one. */
export class ImageCache {
  readonly #directory: string | undefined;

  constructor(directory: string | undefined) {
    this.#directory = directory;
  }

  /** @param digest `sha256:…` */
  async document(digest: string): Promise<Uint8Array | undefined> {
    const bytes = await this.#load(documentPath(digest), DOCUMENT_BYTES_MAX);
    return bytes !== undefined && digest === `sha256:${hashOf(bytes)}` ? bytes : undefined;
  }

  /** @param bytes that have this digest */
  async keepDocument(digest: string, bytes: Uint8Array): Promise<void> {
    await this.#save(documentPath(digest), bytes);
  }

  async layer(digest: string, wanted: readonly string[]): Promise<LayerFacts | undefined> {
    const bytes = await this.#load(answerPath(digest, wanted), ANSWER_BYTES_MAX);
    if (bytes === undefined) return undefined;
    const text = Buffer.from(bytes).toString('utf8');
    const answer = text.slice(HASH_LENGTH);
    if (hashOf(answer) !== text.slice(0, HASH_LENGTH)) return undefined;
    // The hash proves that `keepLayer` wrote this entry.
    return new Map(JSON.parse(answer) as readonly (readonly [string, LayerFact])[]);
  }

  async keepLayer(digest: string, wanted: readonly string[], facts: LayerFacts): Promise<void> {
    const answer = JSON.stringify([...facts]);
    await this.#save(answerPath(digest, wanted), Buffer.from(hashOf(answer) + answer));
  }

  async #load(path: string, bytesMax: number): Promise<Uint8Array | undefined> {
    if (this.#directory === undefined) return undefined;
    return readBounded(join(this.#directory, path), bytesMax).catch(() => undefined);
  }

  async #save(path: string, bytes: Uint8Array): Promise<void> {
    if (this.#directory === undefined) return;
    const file = join(this.#directory, path);
    try {
      await mkdir(dirname(file), { recursive: true, mode: DIRECTORY_MODE });
      await writeAtomically(file, bytes, FILE_MODE);
    } catch {
      // The next process reads it from the registry again.
    }
  }
}

function documentPath(digest: string): string {
  return join('documents', digest.replace('sha256:', ''));
}

function answerPath(digest: string, wanted: readonly string[]): string {
  return join('layers', hashOf(JSON.stringify([ANSWERS_VERSION, digest, wanted])));
}

function hashOf(bytes: Uint8Array | string): string {
  return createHash('sha256').update(bytes).digest('hex');
}
