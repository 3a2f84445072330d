/**
 * Reads image configurations from layouts and registries. Every document is verified against the
 * digest that refers to it, from the reference down to the layers.
 */
import { createHash } from 'node:crypto';
import { posix } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { ImageCache } from './layers/cache.ts';
import { checked, limited } from './checked.ts';
import type { ImageConfiguration, ReadImage } from './configuration.ts';
import { ImageError } from './errors.ts';
import { checkForGuest, type ImageStructure } from './guest.ts';
import { readUserFiles, type UserFiles } from './layers/image-files.ts';
import { malformed } from './json.ts';
import { readLayer, type LayerFacts } from './layers/layer.ts';
import { layoutSource } from './layout.ts';
import { DOCUMENT_BYTES_MAX, INDEX_DEPTH_MAX } from './limits.ts';
import {
  chooseEntry,
  parseConfiguration,
  parseManifest,
  type Descriptor,
  type IndexEntry,
  type Manifest,
} from './manifest.ts';
import { createQueue } from './queue.ts';
import { parseReference, type ImageReference } from './reference.ts';
import { registrySource, type RegistryOptions } from './registry/registry.ts';
import type { ImageSource, Item, Use } from './source.ts';
import { lookUpUser } from './users.ts';

/** Where images are looked for. */
export interface ImageReaderOptions extends RegistryOptions {
  /** Layouts, directories or tar files, asked in this order and before any registry. */
  readonly layouts: readonly string[];
  /** Do not contact registries. */
  readonly offline: boolean;
  /** Cache directory; nothing is cached if absent. */
  readonly cacheDirectory?: string;
}

/** Reads images, and caches logins and layer results for its lifetime. */
export interface ImageReader {
  readonly read: ReadImage;
  /** Compressed size of the layers of an image that `read` has returned. */
  readonly sizeOf: (reference: string) => number | undefined;
  /**
   * For an image that `read` has returned: warnings if a guest unpacks it differently.
   * @throws ImageError if a guest cannot pull it
   */
  readonly checkForGuest: (reference: string) => readonly string[];
  /**
   * Resolves a tag to its current digest: `name:tag` becomes `name:tag@sha256:…`. A reference with
   * a digest is unchanged.
   * @throws ImageError
   */
  readonly resolve: (reference: string) => Promise<string>;
}

/** Images read concurrently. More would not be faster, and registries have rate limits. */
const IMAGES_MAX = 4;
/** containerd's default if neither the image nor the pod sets PATH. */
const DEFAULT_PATH = 'PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin';

/** @throws ImageError IMAGE_SETTING_INVALID */
export function createImageReader(options: ImageReaderOptions): ImageReader {
  const images = new Images(options);
  const queue = createQueue(IMAGES_MAX);
  const about = <Result>(
    reference: string,
    work: (image: ImageReference) => Promise<Result>,
  ): Promise<Result> =>
    queue(async () => {
      try {
        return await work(parseReference(reference));
      } catch (error) {
        throw error instanceof ImageError ? error.of(reference) : error;
      }
    });
  const structureOf = (reference: string): ImageStructure | undefined =>
    images.structures.get(parseReference(reference).digest ?? '');
  return {
    read: (reference, runAsUser) => about(reference, (image) => images.read(image, runAsUser)),
    sizeOf: (reference) => structureOf(reference)?.layers.reduce((sum, { size }) => sum + size, 0),
    checkForGuest: (reference) => {
      const structure = structureOf(reference);
      return structure === undefined ? [] : checkForGuest(reference, structure);
    },
    resolve: (reference) =>
      about(reference, async (image) =>
        image.digest === undefined ? `${reference}@${await images.digestOfTag(image)}` : reference,
      ),
  };
}

class Images {
  /** By the digest in the image's reference. */
  readonly structures: Map<string, ImageStructure> = new Map();
  readonly #sources: readonly ImageSource[];
  readonly #cache: ImageCache;
  /** Images share layers, and may be read at the same time. */
  readonly #layers: Map<string, Promise<LayerFacts>> = new Map();

  constructor(options: ImageReaderOptions) {
    const registries = options.offline ? [] : [registrySource(options)];
    this.#sources = [...options.layouts.map(layoutSource), ...registries];
    this.#cache = new ImageCache(options.cacheDirectory);
  }

  async read(image: ImageReference, runAsUser?: number): Promise<ImageConfiguration> {
    const { digest } = image;
    if (digest === undefined) {
      throw new ImageError('IMAGE_REFERENCE_INVALID', {
        what: 'reference',
        expected: 'a digest behind the name',
        found: 'none',
      });
    }
    const { configuration, layers, indexes } = await this.#manifest(image, digest);
    this.structures.set(digest, { layers, indexes });
    const what = `configuration ${configuration.digest}`;
    const document = await this.#document(image, 'blobs', what, configuration.digest);
    const { user, environment, volumes, ...raw } = parseConfiguration(what, document);
    const files = (): Promise<UserFiles> =>
      readUserFiles(layers.length, (layer, wanted) => this.#layer(image, layers[layer], wanted));
    return {
      ...raw,
      environment: environmentOf(environment),
      user: await lookUpUser(runAsUser === undefined ? user : String(runAsUser), files),
      volumes: volumes.map(volumePath).toSorted(),
    };
  }

  async digestOfTag(image: ImageReference): Promise<string> {
    const { tag = 'latest' } = image;
    const what = `manifest ${tag}`;
    const item = { image, kind: 'manifests', name: tag } as const;
    const bytes = await this.#fetch(item, (stream) =>
      buffer(limited(what, stream, DOCUMENT_BYTES_MAX)),
    );
    const digest = `sha256:${createHash('sha256').update(bytes).digest('hex')}`;
    // An error page must not become a digest.
    parseManifest(what, bytes);
    await this.#cache.keepDocument(digest, bytes);
    return digest;
  }

  /** Follows indexes to the manifest for the supported platform. */
  async #manifest(
    image: ImageReference,
    start: string,
  ): Promise<Extract<Manifest, { kind: 'image' }> & ImageStructure> {
    const indexes: (readonly IndexEntry[])[] = [];
    let digest = start;
    for (let depth = 0; depth <= INDEX_DEPTH_MAX; depth += 1) {
      const what = `manifest ${digest}`;
      const document = await this.#document(image, 'manifests', what, digest);
      const manifest = parseManifest(what, document);
      if (manifest.kind === 'image') return { ...manifest, indexes };
      indexes.push(manifest.entries);
      ({ digest } = chooseEntry(what, manifest.entries));
    }
    throw malformed(`manifest ${start}`, `at most ${INDEX_DEPTH_MAX} indexes`, 'more');
  }

  async #document(
    image: ImageReference,
    kind: Item['kind'],
    what: string,
    digest: string,
  ): Promise<Uint8Array> {
    const kept = await this.#cache.document(digest);
    if (kept !== undefined) return kept;
    const bytes = await this.#fetch({ image, kind, name: digest }, (stream) =>
      buffer(checked(what, digest, stream, DOCUMENT_BYTES_MAX)),
    );
    await this.#cache.keepDocument(digest, bytes);
    return bytes;
  }

  async #layer(
    image: ImageReference,
    layer: Descriptor | undefined,
    wanted: readonly string[],
  ): Promise<LayerFacts> {
    if (layer === undefined) return new Map();
    const key = JSON.stringify([layer.digest, wanted]);
    const known = this.#layers.get(key) ?? this.#readLayer(image, layer, wanted);
    this.#layers.set(key, known);
    // Do not cache failures: another image may have access to the same layer.
    known.catch(() => this.#layers.delete(key));
    return known;
  }

  async #readLayer(
    image: ImageReference,
    layer: Descriptor,
    wanted: readonly string[],
  ): Promise<LayerFacts> {
    const kept = await this.#cache.layer(layer.digest, wanted);
    if (kept !== undefined) return kept;
    const item = { image, kind: 'blobs', name: layer.digest } as const;
    const facts = await this.#fetch(item, (stream) => readLayer(layer, stream, wanted));
    await this.#cache.keepLayer(layer.digest, wanted, facts);
    return facts;
  }

  /** From the first source that has it. */
  async #fetch<Result>(item: Item, use: Use<Result>): Promise<Result> {
    let last: unknown = new ImageError('IMAGE_NOT_FOUND', {
      what: `${item.kind} ${item.name}`,
      expected: 'a layout that has it',
      found: 'no layout, and no network by setting',
    });
    for (const source of this.#sources) {
      try {
        return await source.read(item, use);
      } catch (error) {
        if (!(error instanceof ImageError) || error.code !== 'IMAGE_NOT_FOUND') throw error;
        last = error;
      }
    }
    throw last;
  }
}

/** Merges as containerd does: `PATH` comes first and is present unless a bare name unsets it. */
function environmentOf(environment: readonly string[]): readonly string[] {
  const isPath = (one: string): boolean => /^PATH(=|$)/.test(one);
  const path = environment.findLast(isPath) ?? DEFAULT_PATH;
  return [path, ...environment.filter((one) => !isPath(one))].filter((one) => one.includes('='));
}

/** containerd puts a slash in front where there is none, and leaves other paths as they are. */
function volumePath(path: string): string {
  return path.startsWith('/') ? path : posix.join('/', path);
}
