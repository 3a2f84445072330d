/** The disk was written by Linux 6.12 and ends in a power cut; see test/volumes/record.sh. */
import { existsSync, readFileSync, statSync } from 'node:fs';
import { mkdtemp, open, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { brotliDecompressSync } from 'node:zlib';
import { Secret } from '@witan/core';
import { parseVolumeHead, VOLUME_LAYOUT, volumeBlockAt } from '@witan/keys';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { decryptImage, readLabels } from '../../src/volume-image/index.ts';

const { headBytes, areasOffset, sectionBytes, journalSections, blockBytes } = VOLUME_LAYOUT;
const DISK = brotliDecompressSync(
  readFileSync(join(import.meta.dirname, '../fixtures/volume-disk.br')),
);
const KEY = new Secret(Uint8Array.from({ length: 96 }, (_, index) => index + 1));
const BLOCKS = [0, 1, 2, 4090, 4099, 27_647];

let [image, output, directory] = ['', '', ''];
beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'witan-volume-image-'));
  [image, output] = [join(directory, 'disk'), join(directory, 'ext4')];
});
afterEach(() => rm(directory, { recursive: true }));

type Patch = readonly [offset: number, bytes: Uint8Array];

async function writeImage(patches: readonly Patch[] = []): Promise<void> {
  await using file = await open(image, 'w');
  await file.truncate(DISK.length);
  const { data, tag } = volumeBlockAt(27_647);
  const used = [
    [0, areasOffset + 1024 * 1024],
    [data, data + blockBytes],
    [tag, tag + 48],
  ] as const;
  for (const [from, to] of used) await file.write(DISK, from, to - from, from);
  for (const [offset, bytes] of patches) await file.write(bytes, 0, bytes.length, offset);
}

/** The letter that fills each of `BLOCKS`, a dash for zeros, then the unreadable sectors. */
async function decrypted(...patches: readonly Patch[]): Promise<string> {
  await writeImage(patches);
  await rm(output, { force: true });
  const { unreadableSectors } = await decryptImage({ image, output, dataKey: KEY });
  await using file = await open(output);
  let letters = '';
  for (const block of BLOCKS) {
    const { buffer } = await file.read(Buffer.alloc(blockBytes), 0, blockBytes, block * blockBytes);
    letters += [...new Set(buffer.toString('latin1'))].join('').replace('\0', '-');
  }
  return `${letters} ${unreadableSectors}`;
}

function flipped(offset: number): Patch {
  return [offset, Uint8Array.of(DISK.readUInt8(offset) ^ 1)];
}

function mark(section: number, sector: number, pass: number): Buffer {
  const bytes = Buffer.alloc(8);
  const id = BigInt((pass % 4) + 1) * 0x1111_1111_1111_1111n;
  bytes.writeBigUInt64LE(id ^ (BigInt(section) << 32n) ^ BigInt(sector));
  return bytes;
}

const markAt = (section: number, sector: number): number =>
  headBytes + section * sectionBytes + sector * 512 + 504;

test('decrypts what the kernel wrote, including the writes in its journal', async () => {
  expect(await decrypted()).toBe('ae-ddb 0');
  expect(statSync(output)).toMatchObject({ size: 221_184 * 512, mode: 0o10_0600 });
  expect(parseVolumeHead(DISK).hasSuperblock).toBe(true);
  expect(await readLabels(image)).toEqual([]);
});

test('stops at a torn section', async () => {
  expect(await decrypted([markAt(2, 100), mark(2, 100, 0)])).toBe('ac-ddb 0');
  expect(await decrypted([markAt(1, 0), mark(1, 0, 0)])).toBe('ac---b 0');
});

test('replays nothing from a journal that was being erased', async () => {
  expect(await decrypted([markAt(3, 0), mark(3, 0, 3)])).toBe('aa---b 0');
});

test('follows the ring across its end, and from pass 3 to pass 0', async () => {
  const patches: Patch[] = [];
  for (let section = 0; section < journalSections; section += 1) {
    const from = headBytes + ((section + 2) % journalSections) * sectionBytes;
    const bytes = Buffer.from(DISK.subarray(from, from + sectionBytes));
    for (let sector = 0; sector < sectionBytes / 512; sector += 1) {
      bytes.set(mark(section, sector, section === 0 ? 0 : 3), sector * 512 + 504);
    }
    patches.push([headBytes + section * sectionBytes, bytes]);
  }
  expect(await decrypted(...patches)).toBe('ae-ddb 0');
});

test('counts changed sectors and leaves them as zeros', async () => {
  const inJournal = headBytes + 2 * sectionBytes + blockBytes;
  const patches = [volumeBlockAt(0).data, volumeBlockAt(27_647).tag + 47, inJournal].map(flipped);
  expect(await decrypted(...patches)).toBe('---dd- 3');
  expect(await decrypted(flipped(markAt(1, 5)))).toBe('ae---b 1');
});

test('counts sectors that have data but whose tag was zeroed', async () => {
  const zeroed = (block: number): Patch => [volumeBlockAt(block).tag, new Uint8Array(48)];
  expect(await decrypted(zeroed(0))).toBe('-e-ddb 1');
  // The only written sector of its area.
  expect(await decrypted(zeroed(27_647))).toBe('ae-dd- 1');
});

test('leaves no output after a wrong key, and never replaces a file', async () => {
  await writeImage();
  const wrong = decryptImage({ image, output, dataKey: new Secret(new Uint8Array(96)) });
  await expect(wrong).rejects.toMatchObject({ code: 'CLI_FILE_UNREADABLE' });
  expect(existsSync(output)).toBe(false);
  const over = decryptImage({ image, output: image, dataKey: KEY });
  await expect(over).rejects.toMatchObject({ code: 'CLI_FILE_EXISTS' });
  expect(statSync(image).size).toBe(DISK.length);
  for (const path of [directory, output, import.meta.filename]) {
    await expect(readLabels(path)).rejects.toMatchObject({ code: 'CLI_FILE_UNREADABLE' });
  }
});
