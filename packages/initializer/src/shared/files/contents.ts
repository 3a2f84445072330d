/**
 * Verifies ConfigMap, Secret and downward API volumes. The host fills them and can change them at
 * any time, so each file is read once, checked against its measured digest, and copied to a volume
 * in guest memory. The workload sees only the copy.
 */
import { createHash, scryptSync, timingSafeEqual } from 'node:crypto';
import {
  chmod,
  chown,
  mkdir,
  readFile,
  rename,
  rm,
  stat,
  symlink,
  writeFile,
} from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { InitializerError } from '../../errors.ts';

/** By volume and path: a digest, `imported:NAME` for a held key, or `link:TARGET`. */
export type ExpectedContents = ReadonlyMap<string, ReadonlyMap<string, string>>;

/** Permissions of the copies. */
export interface ContentAccess {
  /** Modes by path, by volume. */
  readonly modes?: ReadonlyMap<string, ReadonlyMap<string, number>>;
  /** The group that all containers share. The pod's `fsGroup` has precedence. */
  readonly group?: number | undefined;
}

/** Parent directories of the volumes, each of which is a subdirectory with its name. */
export interface ContentDirectories {
  /** The volumes that the host fills. */
  readonly host: string;
  /** The verified copies, in memory. */
  readonly checked: string;
}

/** The directories in a pod that `witan generate` has prepared. */
export const CONTENT_DIRECTORIES: ContentDirectories = {
  host: '/run/witan-host',
  checked: '/run/witan-contents',
};

/** The maximum size of a Kubernetes ConfigMap or Secret. */
const FILE_BYTES_MAX = 1024 * 1024;
/** For initdata from before modes were measured. */
export const FILE_MODE = 0o555;
const SET_GROUP_ID = 0o2000;
/** To chown(2): leave the owner as it is. */
const SAME_USER = -1;
/** Never a digest: the file can be an unsealed secret, and a digest lets the host guess it. */
const OTHER = 'other content';

/**
 * @throws InitializerError INITIALIZER_CONTENT_DIFFERS with the volume and the key,
 *   INITIALIZER_OUTPUT_FAILED; nothing that was not checked is written
 */
export async function copyChecked(
  expected: ExpectedContents,
  directories: ContentDirectories = CONTENT_DIRECTORIES,
  { modes, group }: ContentAccess = {},
): Promise<void> {
  for (const [volume, files] of expected) {
    for (const [path, digest] of files) {
      if (importedIn(digest) !== undefined) continue;
      const target = linkIn(digest);
      if (target !== undefined) {
        await writeLink(join(directories.checked, volume, path), target);
        continue;
      }
      const content = await readContent(join(directories.host, volume, path), {
        volume,
        key: path,
      });
      requireDigest(content, digest, { volume, key: path });
      const mode = modes?.get(volume)?.get(path) ?? FILE_MODE;
      await writeContent(join(directories.checked, volume, path), content, mode, group);
    }
  }
}

/** The imported secret that an entry of `ExpectedContents` names, if any. */
export function importedIn(expected: string): string | undefined {
  return /^imported:(.+)$/.exec(expected)?.[1];
}

/** The target of an entry that is a link to a file of the host, such as a token. */
export function linkIn(expected: string): string | undefined {
  return /^link:(\/witan-links\/.+)$/.exec(expected)?.[1];
}

async function writeLink(file: string, target: string): Promise<void> {
  try {
    await mkdir(dirname(file), { recursive: true, mode: 0o755 });
    await rm(file, { force: true });
    await symlink(target, file);
  } catch (cause) {
    throw unwritable(file, cause);
  }
}

interface VolumeItem {
  readonly volume: string;
  readonly key: string;
}

async function readContent(file: string, location: VolumeItem): Promise<Uint8Array> {
  try {
    const { size } = await stat(file);
    if (size <= FILE_BYTES_MAX) return new Uint8Array(await readFile(file));
  } catch (cause) {
    throw differs(location, 'a file', 'none that can be read', cause);
  }
  throw differs(location, `at most ${FILE_BYTES_MAX} bytes`, 'more');
}

function requireDigest(content: Uint8Array, expected: string, location: VolumeItem): void {
  const [algorithm] = expected.split(':');
  const bytes =
    algorithm === 'scrypt'
      ? scryptSync(content, `${location.volume}/${location.key}`, 32)
      : createHash('sha256').update(content).digest();
  const found = `${algorithm}:${bytes.toString('hex')}`;
  const [left, right] = [Buffer.from(found), Buffer.from(expected)];
  if (left.length === right.length && timingSafeEqual(left, right)) return;
  throw differs(location, expected, OTHER);
}

/** Writes atomically, so that a reader never sees a partial file. */
export async function writeContent(
  file: string,
  content: Uint8Array,
  mode: number,
  group: number | undefined,
): Promise<void> {
  // Kubernetes allows no key that starts with two dots.
  const staged = join(dirname(file), '..new');
  try {
    await mkdir(dirname(file), { recursive: true, mode: 0o755 });
    await rm(staged, { force: true });
    await writeFile(staged, content, { mode: 0o600 });
    // With fsGroup, the volume has the setgid bit and its files inherit that group.
    const hasFsGroup = ((await stat(dirname(file))).mode & SET_GROUP_ID) !== 0;
    if (group !== undefined && !hasFsGroup) await chown(staged, SAME_USER, group);
    await chmod(staged, mode);
    await rename(staged, file);
  } catch (cause) {
    throw unwritable(file, cause);
  }
}

function unwritable(file: string, cause: unknown): InitializerError {
  const message = 'the checked files cannot be written; check the memory limit of the pod';
  return new InitializerError('INITIALIZER_OUTPUT_FAILED', message, { fields: { file }, cause });
}

function differs(
  location: VolumeItem,
  expected: string,
  found: string,
  cause?: unknown,
): InitializerError {
  const fields = { ...location, expected, found };
  return new InitializerError('INITIALIZER_CONTENT_DIFFERS', { fields, cause });
}
