/**
 * ext4 on dm-crypt on dm-integrity. The tables contain constants, the key and a size, and nothing
 * from the disk. There is no LUKS header, in which the host could name another cipher.
 */
import { existsSync } from 'node:fs';
import { readdir, readFile } from 'node:fs/promises';
import { toHex, type Secret } from '@witan/core';
import { VOLUME_LAYOUT } from '@witan/keys';
import { InitializerError } from '../errors.ts';
import { withFile, writeAt } from './disk.ts';
import type { VolumeKernel } from './protocol.ts';
import { runTool } from './tools.ts';

const MIB = 1024 * 1024;
const SECTOR_BYTES = 512;
const { blockBytes, tagBytes, superblockOffset, areaDataBytes } = VOLUME_LAYOUT;

/** A random IV for every write, and an HMAC over the sector number, the IV and the ciphertext. */
const CIPHER = 'capi:authenc(hmac(sha256),xts(aes))-random';
const INTEGRITY_OPTIONS = [
  `block_size:${blockBytes}`,
  `interleave_sectors:${areaDataBytes / SECTOR_BYTES}`,
  'journal_sectors:32768',
  'fix_padding',
];

/** With `meta_bg`, all of a block group's descriptors and bitmaps are in its first blocks. */
const EXT4_FEATURES =
  'none,has_journal,ext_attr,dir_index,filetype,extent,64bit,flex_bg,meta_bg,sparse_super,' +
  'large_file,huge_file,dir_nlink,extra_isize,metadata_csum';
const GROUP_BYTES = 128 * MIB;
const GROUP_HEAD_BYTES = 256 * 1024;

/** @throws InitializerError INITIALIZER_VOLUME_NO_DEVICE_MAPPER */
export async function requireDeviceMapper(): Promise<void> {
  try {
    // This also loads the modules, in a kernel that has any.
    await Promise.all(
      ['crypt', 'integrity'].map((one) => runTool('dmsetup', ['target-version', one])),
    );
  } catch (cause) {
    throw new InitializerError('INITIALIZER_VOLUME_NO_DEVICE_MAPPER', { cause });
  }
}

/** The two tables on one disk. */
export class EncryptedDevice implements VolumeKernel {
  /** Path of the decrypted device. */
  readonly path: string;
  readonly #disk: string;
  readonly #crypt: string;
  readonly #integrity: string;

  /** @param disk the device number, `MAJOR:MINOR`, which is unique even on a shared kernel */
  constructor(disk: string) {
    this.#disk = disk;
    this.#crypt = `witan-${disk.replace(':', '-')}`;
    this.#integrity = `${this.#crypt}-tags`;
    this.path = `/dev/mapper/${this.#crypt}`;
  }

  async format(dataKey: Secret, sizeBytes: number): Promise<void> {
    // Without the journal, which halves the writes. An interrupted format starts over anyway.
    await this.#load(dataKey, sizeBytes, 'D');
    await writeAt(this.path, [0], new Uint8Array(MIB));
    await this.prepareGrowth(0, sizeBytes);
    const journalMib = sizeBytes < 2048 * MIB ? 16 : 64;
    const options =
      `-q -F -b ${blockBytes} -I 256 -i 65536 -m 0 -O ${EXT4_FEATURES} -J size=${journalMib} ` +
      '-E nodiscard,lazy_itable_init=0,lazy_journal_init=0';
    await runTool('mke2fs', [...options.split(' '), this.path]);
    await this.detach();
  }

  async attach(dataKey: Secret, sizeBytes: number): Promise<void> {
    await this.#load(dataKey, sizeBytes, 'J');
  }

  /**
   * A block that was never written has no valid tag, so reading it fails. Instead of wiping the
   * device, this writes the few blocks that mke2fs and an online resize read before they write.
   */
  async prepareGrowth(fromBytes: number, toBytes: number): Promise<void> {
    await writeAt(this.path, groupHeads(fromBytes, toBytes), new Uint8Array(GROUP_HEAD_BYTES));
  }

  /** Unloads the tables, if there are any. Fails while the device is mounted. */
  async detach(): Promise<void> {
    const loaded = await loadedTables();
    for (const name of [this.#crypt, this.#integrity].filter((one) => loaded.includes(one))) {
      await runTool('dmsetup', ['remove', '--retry', name]);
    }
  }

  /** Lets the kernel unload the tables at the last unmount, after this process has exited. */
  async detachWhenUnused(): Promise<void> {
    await runTool('dmsetup', ['remove', '--deferred', this.#crypt, this.#integrity]);
  }

  /** Mounts the file system at an existing directory. */
  async mount(directory: string): Promise<void> {
    // A restarted container has a new /dev.
    if (!existsSync(this.path)) await runTool('dmsetup', ['mknodes', this.#crypt]);
    // `noinit_itable` makes a resize write its inode tables at once instead of in the background.
    const options = 'nodev,nosuid,errors=remount-ro,noinit_itable';
    await runTool('mount', ['-n', '-i', '-t', 'ext4', '-o', options, this.path, directory]);
  }

  /** Grows the mounted file system. ext4's journal makes this safe against a crash. */
  async growFileSystem(sizeBytes: number): Promise<void> {
    const superblock = await withFile(this.path, 'r', async (file) => {
      return (await file.read(Buffer.alloc(1024), 0, 1024, 1024)).buffer;
    });
    // s_blocks_count_lo and s_blocks_count_hi
    const blocks = superblock.readUInt32LE(0x4) + superblock.readUInt32LE(0x150) * 2 ** 32;
    if (blocks * blockBytes < sizeBytes) await runTool('resize2fs', [this.path]);
  }

  /** Makes all further I/O fail and drops the key, without writing what is still cached. */
  async fence(): Promise<void> {
    await runTool('dmsetup', ['wipe_table', '--force', '--noflush', '--nolockfs', this.#crypt]);
  }

  async #load(dataKey: Secret, sizeBytes: number, mode: 'D' | 'J'): Promise<void> {
    await this.detach();
    const extent = `0 ${sizeBytes / SECTOR_BYTES}`;
    const integrity =
      `${extent} integrity ${this.#disk} ${superblockOffset / SECTOR_BYTES} ${tagBytes} ${mode} ` +
      `${INTEGRITY_OPTIONS.length} ${INTEGRITY_OPTIONS.join(' ')}`;
    const crypt =
      `${extent} crypt ${CIPHER} ${toHex(dataKey.expose())} 0 /dev/mapper/${this.#integrity} 0 ` +
      `2 integrity:${tagBytes}:aead sector_size:${blockBytes}`;
    // NAME,UUID,MINOR,FLAGS,TABLE for each device, so the comma in the cipher must be escaped.
    const escaped = crypt.replace(',', String.raw`\,`);
    const devices = `${this.#integrity},,,,${integrity};${this.#crypt},,,,${escaped}`;
    await runTool('dmsetup', ['create', '--concise'], devices);
  }
}

/** The start of each block group that begins in the range, and the end of the range. */
function* groupHeads(fromBytes: number, toBytes: number): Iterable<number> {
  const first = Math.ceil(fromBytes / GROUP_BYTES) * GROUP_BYTES;
  for (let offset = first; offset < toBytes; offset += GROUP_BYTES) yield offset;
  yield toBytes - GROUP_HEAD_BYTES;
}

async function loadedTables(): Promise<readonly string[]> {
  const devices = (await readdir('/sys/block')).filter((name) => name.startsWith('dm-'));
  // Another program can remove its device at any time.
  const names = devices.map((one) => readFile(`/sys/block/${one}/dm/name`, 'utf8').catch(() => ''));
  return (await Promise.all(names)).map((name) => name.trim());
}
