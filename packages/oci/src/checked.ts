/** Streams with digest verification. The bytes are untrusted until the stream has ended. */
import { createHash } from 'node:crypto';
import { ImageError } from './errors.ts';

/**
 * Passes bytes through, and throws at the end if the digest does not match.
 * @throws ImageError IMAGE_DIGEST_DIFFERS, IMAGE_TOO_LARGE; and whatever the stream throws
 */
export async function* checked(
  what: string,
  digest: string,
  bytes: AsyncIterable<Uint8Array>,
  bytesMax: number,
): AsyncGenerator<Uint8Array> {
  const hash = createHash('sha256');
  for await (const chunk of limited(what, bytes, bytesMax)) {
    hash.update(chunk);
    yield chunk;
  }
  const found = `sha256:${hash.digest('hex')}`;
  if (found !== digest) {
    throw new ImageError('IMAGE_DIGEST_DIFFERS', { what, expected: digest, found });
  }
}

/** @throws ImageError IMAGE_TOO_LARGE */
export async function* limited(
  what: string,
  bytes: AsyncIterable<Uint8Array>,
  bytesMax: number,
): AsyncGenerator<Uint8Array> {
  let length = 0;
  for await (const chunk of bytes) {
    length += chunk.byteLength;
    if (length > bytesMax) {
      const expected = `at most ${bytesMax} bytes`;
      throw new ImageError('IMAGE_TOO_LARGE', { what, expected, found: 'more' });
    }
    yield chunk;
  }
}
