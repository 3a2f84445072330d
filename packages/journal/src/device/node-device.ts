/**
 * BlockDevice on node:fs.
 *
 * A device is opened with O_EXCL (open(2)), so the kernel refuses a second exclusive open or a
 * mount from any container on the machine until the process exits. Two VMs that share a device
 * cannot see each other's lock; the resulting damage is handled like any other corruption (I4).
 *
 * A regular file that starts with a store's magic is treated as a device, for tests and for device
 * images. It is locked with a separate lock file.
 */
import { constants, open, stat, type FileHandle } from 'node:fs/promises';
import { JournalError, systemCodeOf } from '../errors.ts';
import { takeKernelLock } from '../kernel-lock.ts';
import { writeAll } from '../write-all.ts';
import type { BlockDevice } from './block-device.ts';
import { CATALOGUE_BYTES_MAX, CATALOGUE_HEADER_BYTES, readCatalogueHeader } from './catalogue.ts';
import { deviceFailure } from './open-device.ts';

/** Smallest device: segments of 16 MiB, of which two may exist, and small snapshots. */
const DEVICE_BYTES_MIN: number = 64 * 1024 * 1024;
/** Granularity to which device sizes are measured. */
const SIZE_STEP_BYTES: number = 64 * 1024;

/** Most bytes of one write that are left to the next sync. */
const UNSYNCED_BYTES_MAX: number = 8 * 1024 * 1024;

/** Type of the file at a path. */
export type DeviceKind = 'device' | 'file';

/**
 * Whether a path is a block device or a device image.
 *
 * @returns undefined for anything else, including a missing path
 */
export async function deviceKindOf(path: string): Promise<DeviceKind | undefined> {
  try {
    const found = await stat(path);
    if (found.isBlockDevice()) return 'device';
    return found.isFile() && (await hasMark(path)) ? 'file' : undefined;
  } catch {
    // The caller then treats the path as a directory and gets a specific error.
    return undefined;
  }
}

async function hasMark(path: string): Promise<boolean> {
  const handle = await open(path, 'r');
  try {
    for (const at of [0, CATALOGUE_BYTES_MAX]) {
      const header = new Uint8Array(CATALOGUE_HEADER_BYTES);
      await handle.read(header, 0, header.byteLength, at);
      const found = readCatalogueHeader(header);
      if (typeof found === 'number' || found.kind !== 'no-mark') return true;
    }
    return false;
  } finally {
    await handle.close();
  }
}

/**
 * Opens a device exclusively.
 *
 * @returns undefined if another process has it open
 * @throws JournalError JOURNAL_DEVICE_UNUSABLE, JOURNAL_DEVICE_TOO_SMALL
 */
export async function openNodeDevice(
  path: string,
  kind: DeviceKind,
): Promise<BlockDevice | undefined> {
  const opened: { close(): Promise<void> | void }[] = [];
  try {
    const lock = kind === 'file' ? await takeKernelLock(`${path}.lock.kernel`) : undefined;
    if (lock === 'held') return undefined;
    if (lock !== undefined) opened.push(lock);
    const exclusive = kind === 'device' ? constants.O_EXCL : 0;
    const handle = await open(path, constants.O_RDWR | exclusive);
    opened.push(handle);
    const durable = await open(path, constants.O_WRONLY | constants.O_DSYNC);
    opened.push(durable);
    const byteLength = kind === 'file' ? (await handle.stat()).size : await sizeOf(handle);
    if (byteLength < DEVICE_BYTES_MIN) {
      const fields = { path, min: DEVICE_BYTES_MIN, found: byteLength };
      throw new JournalError('JOURNAL_DEVICE_TOO_SMALL', { fields });
    }
    return new NodeDevice(byteLength, handle, durable, opened);
  } catch (error) {
    for (const each of opened.toReversed()) await each.close();
    if (systemCodeOf(error) === 'EBUSY') return undefined;
    throw deviceFailure(path, error);
  }
}

class NodeDevice implements BlockDevice {
  byteLength: number;
  readonly #handle: FileHandle;
  /** The same device, opened so that each write is synced before it returns. */
  readonly #durable: FileHandle;
  readonly #opened: readonly { close(): Promise<void> | void }[];

  constructor(
    byteLength: number,
    handle: FileHandle,
    durable: FileHandle,
    opened: readonly { close(): Promise<void> | void }[],
  ) {
    this.byteLength = byteLength;
    this.#handle = handle;
    this.#durable = durable;
    this.#opened = opened;
  }

  /** One read past the known end shows whether the device must be measured again. */
  async measure(): Promise<void> {
    const last = Math.floor(this.byteLength / SIZE_STEP_BYTES);
    if (await reaches(this.#handle, last + 1)) this.byteLength = await sizeOf(this.#handle);
  }

  async read(target: Uint8Array, offset: number): Promise<void> {
    let filled = 0;
    while (filled < target.byteLength) {
      const rest = target.byteLength - filled;
      const { bytesRead } = await this.#handle.read(target, filled, rest, offset + filled);
      if (bytesRead === 0) throw Object.assign(new Error('the device ends early'), { code: 'EIO' });
      filled += bytesRead;
    }
  }

  /**
   * A sync flushes all pending writes to the device, so large writes are made durable in pieces.
   * Otherwise appends would stall behind each snapshot.
   */
  async write(bytes: Uint8Array, offset: number): Promise<void> {
    if (bytes.byteLength <= UNSYNCED_BYTES_MAX) {
      await writeAll(this.#handle, bytes, offset);
      return;
    }
    for (let at = 0; at < bytes.byteLength; at += UNSYNCED_BYTES_MAX) {
      await this.writeDurably(bytes.subarray(at, at + UNSYNCED_BYTES_MAX), offset + at);
    }
  }

  writeDurably(bytes: Uint8Array, offset: number): Promise<void> {
    return writeAll(this.#durable, bytes, offset);
  }

  sync(): Promise<void> {
    return this.#handle.datasync();
  }

  async close(): Promise<void> {
    for (const each of this.#opened.toReversed()) await each.close();
  }
}

/** Whether the device is at least this many steps long. */
async function reaches(handle: FileHandle, steps: number): Promise<boolean> {
  const end = steps * SIZE_STEP_BYTES;
  return (await handle.read(new Uint8Array(1), 0, 1, end - 1)).bytesRead === 1;
}

/**
 * stat(2) reports no size for a device and Node has no ioctl(2), but a read past the end returns
 * nothing. The size is therefore found by exponential and then binary search.
 */
async function sizeOf(handle: FileHandle): Promise<number> {
  let inside = 0;
  let outside = 1;
  while (outside < Number.MAX_SAFE_INTEGER / SIZE_STEP_BYTES && (await reaches(handle, outside))) {
    inside = outside;
    outside *= 2;
  }
  while (outside - inside > 1) {
    const middle = Math.floor((inside + outside) / 2);
    if (await reaches(handle, middle)) inside = middle;
    else outside = middle;
  }
  return inside * SIZE_STEP_BYTES;
}
