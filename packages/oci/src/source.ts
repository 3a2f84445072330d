/** Image sources. Their data is untrusted until its digest is verified. */
import type { ImageReference } from './reference.ts';

/** A document or layer of an image. */
export interface Item {
  readonly image: ImageReference;
  /** `manifests` for manifests and indexes, `blobs` for everything else. */
  readonly kind: 'manifests' | 'blobs';
  /** Its digest; for a manifest also a tag. */
  readonly name: string;
}

/** Consumes a stream to its end. On a retry it is called again, from the first byte. */
export type Use<Result> = (bytes: AsyncIterable<Uint8Array>) => Promise<Result>;

/** A registry, or a layout. */
export interface ImageSource {
  /**
   * @throws ImageError IMAGE_NOT_FOUND, IMAGE_DENIED, IMAGE_UNREACHABLE; and what `use` throws
   */
  readonly read: <Result>(item: Item, use: Use<Result>) => Promise<Result>;
}
