/** Decrypts the disk image of an encrypted volume without device mapper, root or a cluster. */
import { createDecipheriv, createHmac, timingSafeEqual } from 'node:crypto';
import { writeSync } from 'node:fs';
import { open, rm, stat, type FileHandle } from 'node:fs/promises';
import type { Secret } from '@witan/core';
import { parseVolumeHead, VOLUME_LAYOUT, volumeBlockAt, volumeCapacityOf } from '@witan/keys';
import { CliError } from '../errors.ts';
import { readJournal, type Journal, type SealedBlock } from './journal.ts';

const { headBytes, areasOffset, areaTagBytes, areaDataBytes, blockBytes, tagBytes } = VOLUME_LAYOUT;
const XTS_KEY_BYTES = 64;
const MAC_BYTES = 32;
const ZEROS = Buffer.alloc(blockBytes);

/** The result of `decryptImage`. */
export interface DecryptedImage {
  /** Size of the ext4 image, which is sparse. */
  readonly bytes: number;
  /** Sectors that failed authentication and were left as zeros, plus damaged journal sectors. */
  readonly unreadableSectors: number;
}

interface Source {
  readonly size: number;
  read(offset: number, length: number): Promise<Buffer>;
}

/**
 * Returns the labels of the intact slots, unverified.
 *
 * @throws CliError CLI_FILE_UNREADABLE
 */
export async function readLabels(image: string): Promise<readonly Uint8Array[]> {
  const head = await withImage(image, (source) => source.read(0, headBytes));
  return parseVolumeHead(head).slots.filter((label) => label !== undefined);
}

/**
 * Writes the volume's ext4 file system to a new file that only its owner can read. A sector whose
 * tag and data are all zeros counts as never written. The image is not changed.
 *
 * @throws CliError CLI_FILE_UNREADABLE, CLI_FILE_EXISTS, CLI_FILE_NOT_WRITTEN
 */
export async function decryptImage(request: {
  readonly image: string;
  readonly output: string;
  /** The dm-crypt key. */
  readonly dataKey: Secret;
}): Promise<DecryptedImage> {
  const { image, output, dataKey } = request;
  return await withImage(image, (source) =>
    withOutput(output, async (file) => {
      const bytes = volumeCapacityOf(source.size);
      const journal = readJournal(await source.read(headBytes, areasOffset - headBytes));
      let [readable, unreadableSectors] = [0, journal.damagedSectors];
      for await (const [number, sealed] of writtenBlocks(source, journal, bytes / blockBytes)) {
        const plaintext = decryptBlock(number, sealed, dataKey);
        if (plaintext === undefined) unreadableSectors += 1;
        else {
          readable += 1;
          writeBlock(file, plaintext, number);
        }
      }
      if (readable === 0) throw unreadable(image, "sectors under the volume's key", 'none');
      await file.truncate(bytes);
      await file.sync();
      return { bytes, unreadableSectors };
    }),
  );
}

/** Synchronous, because a round trip to the thread pool costs more than a block's decryption. */
function writeBlock(file: FileHandle, plaintext: Buffer, number: number): void {
  for (let done = 0; done < blockBytes;) {
    done += writeSync(file.fd, plaintext, done, blockBytes - done, number * blockBytes + done);
  }
}

/** Yields the latest version of each block once. */
async function* writtenBlocks(
  source: Source,
  journal: Journal,
  blocks: number,
): AsyncIterable<readonly [number, SealedBlock]> {
  yield* [...journal.blocks].filter(([number]) => number < blocks);
  const blocksPerArea = areaDataBytes / blockBytes;
  for (let first = 0; first < blocks; first += blocksPerArea) {
    const area = volumeBlockAt(first);
    const tags = await source.read(area.tag, areaTagBytes);
    const count = Math.min(blocksPerArea, blocks - first);
    const data = await source.read(area.data, count * blockBytes);
    for (let index = 0; index < count; index += 1) {
      const tag = tags.subarray(index * tagBytes, (index + 1) * tagBytes);
      const ciphertext = data.subarray(index * blockBytes, (index + 1) * blockBytes);
      if (journal.blocks.has(first + index) || (isZero(tag) && isZero(ciphertext))) continue;
      yield [first + index, { ciphertext, tag }];
    }
  }
}

function isZero(bytes: Buffer): boolean {
  return ZEROS.compare(bytes, 0, bytes.length, 0, bytes.length) === 0;
}

/** The tag is an HMAC, then the IV. The HMAC covers the position in 512-byte sectors. */
function decryptBlock(
  number: number,
  { ciphertext, tag }: SealedBlock,
  dataKey: Secret,
): Buffer | undefined {
  const key = dataKey.expose();
  const iv = tag.subarray(MAC_BYTES);
  const position = Buffer.alloc(8);
  position.writeBigUInt64LE(BigInt((number * blockBytes) / 512));
  const hmac = createHmac('sha256', key.subarray(XTS_KEY_BYTES));
  const mac = hmac.update(position).update(iv).update(ciphertext).digest();
  if (!timingSafeEqual(mac, tag.subarray(0, MAC_BYTES))) return undefined;
  return createDecipheriv('aes-256-xts', key.subarray(0, XTS_KEY_BYTES), iv).update(ciphertext);
}

async function withImage<Value>(
  path: string,
  use: (source: Source) => Promise<Value>,
): Promise<Value> {
  const fail = (cause: unknown): never => {
    throw new CliError('CLI_FILE_UNREADABLE', { fields: { file: path }, cause });
  };
  const status = await stat(path).catch(fail);
  if (!status.isFile() || status.size < areasOffset) {
    const found = status.isFile() ? `${status.size} bytes` : 'not a regular file';
    throw unreadable(path, "a raw copy of the volume's whole disk", found);
  }
  const file = await open(path, 'r').catch(fail);
  const read = async (offset: number, length: number): Promise<Buffer> => {
    const result = await file.read(Buffer.alloc(length), 0, length, offset).catch(fail);
    return result.bytesRead === length ? result.buffer : fail(new RangeError('short read'));
  };
  try {
    return await use({ size: status.size, read });
  } finally {
    await file.close();
  }
}

/** Removes the file if `use` fails. */
async function withOutput<Value>(
  path: string,
  use: (file: FileHandle) => Promise<Value>,
): Promise<Value> {
  const fail = (cause: unknown): never => {
    if (cause instanceof CliError) throw cause;
    const exists = (cause as NodeJS.ErrnoException).code === 'EEXIST';
    const code = exists ? 'CLI_FILE_EXISTS' : 'CLI_FILE_NOT_WRITTEN';
    throw new CliError(code, { fields: { file: path }, cause });
  };
  const file = await open(path, 'wx', 0o600).catch(fail);
  try {
    return await use(file);
  } catch (error) {
    await rm(path, { force: true });
    return fail(error);
  } finally {
    await file.close();
  }
}

function unreadable(file: string, expected: string, found: string): CliError {
  return new CliError('CLI_FILE_UNREADABLE', { fields: { file, expected, found } });
}
