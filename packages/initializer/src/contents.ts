/**
 * Verifies ConfigMap, Secret and downward API volumes. The host fills them and can change them at
 * any time, so each file is read once, checked against its measured digest, and copied to a volume
 * in guest memory. The workload sees only the copy.
 */
import { createHash, scryptSync, timingSafeEqual } from 'node:crypto';
import { mkdir, readFile, rename, stat, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { InitializerError } from './errors.ts';

/** Digests by path, by volume. */
export type ExpectedContents = ReadonlyMap<string, ReadonlyMap<string, string>>;

/** Parent directories of the volumes, each of which is a subdirectory with its name. */
export interface ContentPlaces {
  /** The volumes that the host fills. */
  readonly host: string;
  /** The verified copies, in memory. */
  readonly checked: string;
}

/** The directories in a pod that `witan generate` has prepared. */
export const CONTENT_PLACES: ContentPlaces = {
  host: '/run/witan-host',
  checked: '/run/witan-contents',
};

/** The maximum size of a Kubernetes ConfigMap or Secret. */
const FILE_BYTES_MAX = 1024 * 1024;
const FILE_MODE = 0o555;
/** Never a digest: the file can be an unsealed secret, and a digest lets the host guess it. */
const OTHER = 'other content';

/**
 * @throws InitializerError INITIALIZER_CONTENT_DIFFERS with the volume and the key,
 *   INITIALIZER_OUTPUT_FAILED; nothing that was not checked is written
 */
export async function copyChecked(
  expected: ExpectedContents,
  places: ContentPlaces = CONTENT_PLACES,
): Promise<void> {
  for (const [volume, files] of expected) {
    for (const [path, digest] of files) {
      const content = await readContent(join(places.host, volume, path), { volume, key: path });
      demandDigest(content, digest, { volume, key: path });
      await write(join(places.checked, volume, path), content);
    }
  }
}

interface Place {
  readonly volume: string;
  readonly key: string;
}

async function readContent(file: string, place: Place): Promise<Uint8Array> {
  try {
    const { size } = await stat(file);
    if (size <= FILE_BYTES_MAX) return new Uint8Array(await readFile(file));
  } catch (cause) {
    throw differs(place, 'a file', 'none that can be read', cause);
  }
  throw differs(place, `at most ${FILE_BYTES_MAX} bytes`, 'more');
}

function demandDigest(content: Uint8Array, expected: string, place: Place): void {
  const [algorithm] = expected.split(':');
  const bytes =
    algorithm === 'scrypt'
      ? scryptSync(content, `${place.volume}/${place.key}`, 32)
      : createHash('sha256').update(content).digest();
  const found = `${algorithm}:${bytes.toString('hex')}`;
  const [left, right] = [Buffer.from(found), Buffer.from(expected)];
  if (left.length === right.length && timingSafeEqual(left, right)) return;
  throw differs(place, expected, OTHER);
}

/** Writes atomically, so that a reader never sees a partial file. */
async function write(file: string, content: Uint8Array): Promise<void> {
  try {
    await mkdir(dirname(file), { recursive: true, mode: 0o755 });
    await writeFile(`${file}.new`, content, { mode: FILE_MODE });
    await rename(`${file}.new`, file);
  } catch (cause) {
    const message = 'the checked files cannot be written; check the memory limit of the pod';
    throw new InitializerError('INITIALIZER_OUTPUT_FAILED', message, { fields: { file }, cause });
  }
}

function differs(place: Place, expected: string, found: string, cause?: unknown): InitializerError {
  const fields = { ...place, expected, found };
  return new InitializerError('INITIALIZER_CONTENT_DIFFERS', { fields, cause });
}
