/**
 * Creates a volume's directories and applies `runAsUser` and `fsGroup`, as the kubelet would for a
 * volume with a file system. No application container runs yet, so nothing changes concurrently,
 * but an earlier one may have left symbolic links. They are never followed.
 */
import { chmod, lchown, lstat, mkdir, opendir, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { InitializerError, ioFailed } from '../errors.ts';
import type { Claim, Ownership } from '../shared/volumes/claims.ts';
import { readJson, writeJson } from '../shared/volumes/state.ts';

/** Applications get this subdirectory, because some refuse a directory with `lost+found`. */
export const DATA_DIRECTORY: string = 'data';

/** Beside the data directory, out of the application's reach. */
const OWNERSHIP_FILE = 'ownership.json';
const NEW_DIRECTORY = 'new-directory';
const SET_GROUP_ID = 0o2000;

/**
 * @param root where the file system is mounted
 * @throws InitializerError INITIALIZER_VOLUME_SUBPATH_INVALID, INITIALIZER_VOLUME_IO_FAILED
 */
export async function prepareDirectories(root: string, claim: Claim): Promise<void> {
  const { ownership } = claim;
  try {
    // Applications change owners and modes too, so the last settings are recorded and compared.
    const former = await readJson<Ownership>(join(root, OWNERSHIP_FILE));
    await ensureDirectory(root, DATA_DIRECTORY, claim);
    if (!isDeepStrictEqual(former, ownership)) {
      const data = Buffer.from(join(root, DATA_DIRECTORY));
      if (former !== undefined) await changeOwnership(data, former, ownership);
      await writeJson(join(root, OWNERSHIP_FILE), ownership);
    }
    for (const { subPath } of claim.mounts) {
      let path = DATA_DIRECTORY;
      for (const part of subPath.split('/')) {
        path = join(path, part);
        await ensureDirectory(root, path, claim);
      }
    }
  } catch (error) {
    throw error instanceof InitializerError ? error : ioFailed(root, error);
  }
}

async function ensureDirectory(root: string, path: string, claim: Claim): Promise<void> {
  const status = await lstat(join(root, path)).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== 'ENOENT') throw error;
  });
  if (status?.isDirectory() === true) return;
  if (status !== undefined) {
    const found = status.isSymbolicLink() ? 'a symbolic link' : 'a file';
    const fields = { volume: claim.name, path, expected: 'a directory', found };
    throw new InitializerError('INITIALIZER_VOLUME_SUBPATH_INVALID', { fields });
  }
  // Renamed into place, so that a crash cannot leave a directory with the wrong owner.
  const { uid, gid, fsGroup } = claim.ownership;
  const created = join(root, NEW_DIRECTORY);
  await rm(created, { recursive: true, force: true });
  await mkdir(created);
  await lchown(created, uid, fsGroup ?? gid);
  await chmod(created, fsGroup === undefined ? 0o755 : SET_GROUP_ID | 0o775);
  await rename(created, join(root, path));
}

/**
 * Gives the former user's and group's files to the new ones. A new `fsGroup` gets all files, with
 * their owner's access. Paths are bytes, because file names need not be UTF-8.
 */
async function changeOwnership(path: Buffer, from: Ownership, to: Ownership): Promise<void> {
  const status = await lstat(path);
  const isNewFsGroup = to.fsGroup !== undefined && to.fsGroup !== from.fsGroup;
  const hasFormerGroup = status.gid === (from.fsGroup ?? from.gid);
  await lchown(
    path,
    status.uid === from.uid ? to.uid : status.uid,
    isNewFsGroup || hasFormerGroup ? (to.fsGroup ?? to.gid) : status.gid,
  );
  if (isNewFsGroup && !status.isSymbolicLink()) {
    await chmod(path, status.mode | (status.isDirectory() ? SET_GROUP_ID | 0o070 : 0o060));
  }
  if (!status.isDirectory()) return;
  for await (const { name } of await opendir(path, { encoding: 'latin1' })) {
    await changeOwnership(Buffer.concat([path, Buffer.from(`/${name}`, 'latin1')]), from, to);
  }
}
