/**
 * The storage for a slot's journals: a directory, or a block device if no host file system is
 * mounted into the container. Either way, journal paths lie below the volume's path.
 */
import { access, constants, readdir, rm } from 'node:fs/promises';
import {
  isDiskFull,
  JournalError,
  nodeJournalFs,
  openDeviceVolume,
  roomAt,
  type JournalLock,
} from '@witan/journal';
import { CoordinatorError } from '../errors.ts';

/**
 * Minimum file system size: the previous and the next journal each allocate a 16 MiB segment, plus
 * the state. With less, a replica could not restart.
 */
const DIRECTORY_BYTES_MIN: number = 33 * 1024 * 1024;

/** A volume that this process alone writes to. */
export interface Volume {
  list(): Promise<readonly string[]>;
  /** Removes a journal, by its path. */
  removeDirectory(path: string): Promise<void>;
  release(): Promise<void>;
}

/** @throws CoordinatorError COORDINATOR_DATA_DIRECTORY_UNUSABLE with the next step to take */
export async function openVolume(path: string): Promise<Volume> {
  const device = await openDevice(path);
  if (device !== undefined) return device;
  const lock = await lockDirectory(path);
  const found = (await roomAt(path))?.byteLength ?? DIRECTORY_BYTES_MIN;
  if (found < DIRECTORY_BYTES_MIN) {
    await lock.release();
    const message = 'the data directory is on a volume that is too small; give it a larger one';
    const fields = { directory: path, expectedBytes: DIRECTORY_BYTES_MIN, foundBytes: found };
    throw new CoordinatorError('COORDINATOR_DATA_DIRECTORY_UNUSABLE', message, { fields });
  }
  return {
    list: () => readdir(path),
    removeDirectory: (directory) => rm(directory, { recursive: true, force: true }),
    release: () => lock.release(),
  };
}

async function openDevice(path: string): Promise<Volume | undefined> {
  try {
    return await openDeviceVolume(path);
  } catch (cause) {
    if (!(cause instanceof JournalError)) throw cause;
    if (cause.code === 'JOURNAL_LOCKED') throw inUse(path);
    const message = 'the block device for data cannot be used; see the cause';
    const fields = { device: path };
    throw new CoordinatorError('COORDINATOR_DATA_DIRECTORY_UNUSABLE', message, { fields, cause });
  }
}

async function lockDirectory(directory: string): Promise<JournalLock> {
  try {
    await nodeJournalFs.makeDirectory(directory);
    await access(directory, constants.R_OK | constants.W_OK | constants.X_OK);
    const lock = await nodeJournalFs.lock(directory);
    if (lock !== undefined) return lock;
  } catch (cause) {
    const message = isDiskFull(cause)
      ? 'the volume of the data directory is full; enlarge it, or free some space'
      : 'the data directory cannot be used; check its owner and mode, or choose another';
    const fields = { directory };
    throw new CoordinatorError('COORDINATOR_DATA_DIRECTORY_UNUSABLE', message, { fields, cause });
  }
  throw inUse(directory);
}

function inUse(directory: string): CoordinatorError {
  const message = 'another process uses the data directory; stop it, or choose another directory';
  return new CoordinatorError('COORDINATOR_DATA_DIRECTORY_UNUSABLE', message, {
    fields: { directory },
  });
}
