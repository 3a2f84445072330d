/** Access to the host's block device, which holds the labels and the ciphertext. */
import { open, readFile, stat, type FileHandle } from 'node:fs/promises';
import { ioFailed } from '../errors.ts';

/** A block device. The host controls its size and contents. */
export interface Disk {
  size(): Promise<number>;
  read(offset: number, length: number): Promise<Uint8Array>;
  /** Resolves after the bytes are flushed. */
  write(offset: number, bytes: Uint8Array): Promise<void>;
}

/** A disk with its device number. */
export interface BlockDevice extends Disk {
  /** `MAJOR:MINOR`. */
  readonly number: string;
}

/** @throws InitializerError INITIALIZER_VOLUME_IO_FAILED, also from the methods */
export async function blockDevice(path: string): Promise<BlockDevice> {
  const number = await deviceNumberOf(path);
  return {
    number,
    size: () =>
      withFile(`/sys/dev/block/${number}/size`, 'r', async (file) => {
        return Number(await readFile(file, 'utf8')) * 512;
      }),
    read: (offset, length) =>
      withFile(path, 'r', async (file) => {
        const { buffer, bytesRead } = await file.read(Buffer.alloc(length), 0, length, offset);
        if (bytesRead !== length) throw new RangeError('the device ends too early');
        return buffer;
      }),
    write: (offset, bytes) => writeAt(path, [offset], bytes),
  };
}

/** Writes the same bytes at each offset, then flushes. */
export async function writeAt(
  path: string,
  offsets: Iterable<number>,
  bytes: Uint8Array,
): Promise<void> {
  await withFile(path, 'r+', async (file) => {
    for (const offset of offsets) {
      const { bytesWritten } = await file.write(bytes, 0, bytes.length, offset);
      if (bytesWritten !== bytes.length) throw new RangeError('the device ends too early');
    }
    await file.sync();
  });
}

/** `MAJOR:MINOR` of a block device, decoded as in glibc's sysmacros.h. */
export async function deviceNumberOf(path: string): Promise<string> {
  try {
    const status = await stat(path, { bigint: true });
    if (!status.isBlockDevice()) throw new TypeError('not a block device');
    const major = ((status.rdev >> 8n) & 0xfffn) | ((status.rdev >> 32n) & 0xffff_f000n);
    const minor = (status.rdev & 0xffn) | ((status.rdev >> 12n) & 0xffff_ff00n);
    return `${major}:${minor}`;
  } catch (cause) {
    throw ioFailed(path, cause);
  }
}

/** Opens a file for the duration of `use`. */
export async function withFile<Value>(
  path: string,
  flags: string,
  use: (file: FileHandle) => Promise<Value>,
): Promise<Value> {
  try {
    const file = await open(path, flags);
    try {
      return await use(file);
    } finally {
      await file.close();
    }
  } catch (cause) {
    throw ioFailed(path, cause);
  }
}
