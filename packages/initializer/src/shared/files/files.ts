/**
 * Writes the credentials, all or nothing: the files are written to a staging directory and synced,
 * then each is renamed into place. The key and then `cert.pem` come last, so the presence of
 * `cert.pem` means that everything is there. A reader never sees a partial file.
 *
 * The key and secrets are readable by the process's user, or by a group that all of the pod's
 * containers share. Changing a file's group to one of the process's own needs no capability.
 */
import { mkdir, open, readdir, readFile, rename, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { InitializerError } from '../../errors.ts';

const PRIVATE_MODE = 0o400;
const SHARED_MODE = 0o440;
/** To chown(2): leave the owner as it is. */
const SAME_USER = -1;

/** One file below the output directory. */
export interface OutputFile {
  readonly name: string;
  readonly content: Uint8Array | string;
  readonly mode: 0o400 | 0o444 | 0o555;
}

/** The output directory, and the group that may read private files. */
export interface OutputDirectory {
  readonly directory: string;
  /** Id of the group that may read files of mode 0400 as well; undefined for none. */
  readonly group: number | undefined;
}

/**
 * @param files in the order in which they must appear
 * @throws InitializerError INITIALIZER_OUTPUT_FAILED, INITIALIZER_GROUP_FORBIDDEN; the previous
 *   files remain
 */
export async function writeOutput(
  { directory, group }: OutputDirectory,
  files: readonly OutputFile[],
): Promise<void> {
  const staging = join(directory, `.new-${process.pid}`);
  try {
    await rm(staging, { recursive: true, force: true });
    await mkdir(staging, { recursive: true, mode: 0o700 });
    for (const file of files) await writeSynced(join(staging, file.name), file, group);
    for (const { name } of files) {
      await mkdir(dirname(join(directory, name)), { recursive: true, mode: 0o755 });
      await rename(join(staging, name), join(directory, name));
    }
    await syncDirectory(directory);
  } catch (cause) {
    if (cause instanceof InitializerError) throw cause;
    const message =
      'the credentials cannot be written; check the output directory and its free space';
    const options = { fields: { directory }, cause };
    throw new InitializerError('INITIALIZER_OUTPUT_FAILED', message, options);
  } finally {
    await rm(staging, { recursive: true, force: true }).catch(() => undefined);
  }
}

/** Whether the directory already has these files with these contents. */
export async function isWritten(
  directory: string,
  files: readonly Omit<OutputFile, 'mode'>[],
): Promise<boolean> {
  for (const { name, content } of files) {
    const found = await readFile(join(directory, name)).catch(() => undefined);
    if (found?.equals(Buffer.from(content)) !== true) return false;
  }
  return true;
}

/**
 * Removes secret versions that are no longer issued.
 *
 * @param current all secret files to keep
 * @throws InitializerError INITIALIZER_OUTPUT_FAILED
 */
export async function removeOldVersions(
  directory: string,
  current: readonly OutputFile[],
): Promise<void> {
  const kept = new Set(current.map(({ name }) => name));
  try {
    const found = await readdir(join(directory, 'secrets')).catch(() => []);
    for (const name of found) {
      const isOld = /\.v[0-9]+$/.test(name) && !kept.has(`secrets/${name}`);
      if (isOld) await rm(join(directory, 'secrets', name));
    }
  } catch (cause) {
    const message = 'an old version of a secret cannot be removed; check the output directory';
    const options = { fields: { directory }, cause };
    throw new InitializerError('INITIALIZER_OUTPUT_FAILED', message, options);
  }
}

/** Removes an obsolete secret or key. @throws InitializerError INITIALIZER_OUTPUT_FAILED */
export async function removeFile(file: string): Promise<void> {
  try {
    await rm(file, { force: true });
  } catch (cause) {
    const message = 'an obsolete file cannot be removed; check its volume';
    throw new InitializerError('INITIALIZER_OUTPUT_FAILED', message, { fields: { file }, cause });
  }
}

async function writeSynced(
  path: string,
  file: OutputFile,
  group: number | undefined,
): Promise<void> {
  await mkdir(dirname(path), { recursive: true, mode: 0o700 });
  const handle = await open(path, 'wx', 0o600);
  try {
    await handle.writeFile(file.content);
    const isShared = group !== undefined && file.mode === PRIVATE_MODE;
    if (isShared) await handle.chown(SAME_USER, group).catch(groupForbidden(group));
    await handle.chmod(isShared ? SHARED_MODE : file.mode);
    await handle.sync();
  } finally {
    await handle.close();
  }
}

/** Only root and members of a group may assign a file to it. */
function groupForbidden(group: number): (cause: unknown) => never {
  return (cause) => {
    if (!(cause instanceof Error && 'code' in cause && cause.code === 'EPERM')) throw cause;
    const options = { fields: { group }, cause };
    throw new InitializerError('INITIALIZER_GROUP_FORBIDDEN', options);
  };
}

async function syncDirectory(directory: string): Promise<void> {
  const handle = await open(directory, 'r');
  try {
    await handle.sync();
  } finally {
    await handle.close();
  }
}
