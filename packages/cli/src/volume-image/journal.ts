/**
 * Reads dm-integrity's journal, which has the latest writes of a volume that was not closed. The
 * format is defined by Linux's drivers/md/dm-integrity.c.
 *
 * The journal is a ring of sections. A section has 8 sectors of entries, then one block for each
 * entry. The last 8 bytes of a sector mark the pass over the ring, modulo 4, that wrote it.
 */
import { VOLUME_LAYOUT } from '@witan/keys';

const { journalSections, sectionBytes, blockBytes, tagBytes } = VOLUME_LAYOUT;
const SECTOR_BYTES = 512;
const MARK_BYTES = 8;
const SECTORS_PER_BLOCK = blockBytes / SECTOR_BYTES;
const ENTRY_SECTORS = 8;
const ENTRIES = sectionBytes / blockBytes - 1;
/** A sector number, the bytes of the block that the marks have displaced, and the tag. */
const TAG_OFFSET = 8 + SECTORS_PER_BLOCK * MARK_BYTES;
const ENTRY_BYTES = TAG_OFFSET + tagBytes;
const PASS_IDS = [1n, 2n, 3n, 4n].map((digit) => digit * 0x1111_1111_1111_1111n);
const DAMAGED = -1;

/** A block as dm-crypt wrote it. */
export interface SealedBlock {
  readonly ciphertext: Buffer;
  readonly tag: Buffer;
}

/** The writes that the kernel would replay. None of them is authenticated yet. */
export interface Journal {
  /** The latest version of each block, by its number. */
  readonly blocks: ReadonlyMap<number, SealedBlock>;
  /** Sectors that no crash can explain. Their sections were skipped, so writes may be missing. */
  readonly damagedSectors: number;
}

/** @param bytes all sections */
export function readJournal(bytes: Buffer): Journal {
  const sections = Array.from({ length: journalSections }, (_, index) => {
    const content = bytes.subarray(index * sectionBytes, (index + 1) * sectionBytes);
    return { content, passes: passesOf(content, index) };
  });
  const all = sections.flatMap(({ passes }) => passes);
  const damagedSectors = all.filter((pass) => pass === DAMAGED).length;
  const blocks = new Map<number, SealedBlock>();
  const used = new Set(all.filter((pass) => pass !== DAMAGED));
  const [latest, ...others] = [...used].filter((pass) => !used.has((pass + 1) % 4));
  // Anything but one pass or two consecutive ones: the kernel was erasing a replayed journal.
  if (latest === undefined || others.length > 0 || used.size > 2) return { blocks, damagedSectors };
  const end = sections.findLastIndex(({ passes }) => passes.includes(latest)) + 1;
  const oldestFirst = [
    ...sections.slice(end).map((section) => ({ ...section, expected: (latest + 3) % 4 })),
    ...sections.slice(0, end).map((section) => ({ ...section, expected: latest })),
  ];
  for (const { content, passes, expected } of oldestFirst) {
    if (passes.includes(DAMAGED)) continue;
    // A torn section was never acknowledged, and neither was anything after it.
    if (passes.some((pass) => pass !== expected)) break;
    for (const [number, block] of entriesOf(content)) blocks.set(number, block);
  }
  return { blocks, damagedSectors };
}

function passesOf(section: Buffer, index: number): readonly number[] {
  return Array.from({ length: sectionBytes / SECTOR_BYTES }, (_, sector) => {
    const mark = section.readBigUInt64LE((sector + 1) * SECTOR_BYTES - MARK_BYTES);
    return PASS_IDS.indexOf(mark ^ (BigInt(index) << 32n) ^ BigInt(sector));
  });
}

function* entriesOf(section: Buffer): Iterable<readonly [number, SealedBlock]> {
  for (let index = 0; index < ENTRIES; index += 1) {
    const entry = section.subarray(
      (index % ENTRY_SECTORS) * SECTOR_BYTES + Math.floor(index / ENTRY_SECTORS) * ENTRY_BYTES,
    );
    const isUnused = entry.readInt32LE(4) === -1;
    if (isUnused) continue;
    const start = (index + 1) * blockBytes;
    const ciphertext = Buffer.from(section.subarray(start, start + blockBytes));
    for (let sector = 1; sector <= SECTORS_PER_BLOCK; sector += 1) {
      const displaced = entry.subarray(sector * MARK_BYTES, (sector + 1) * MARK_BYTES);
      ciphertext.set(displaced, sector * SECTOR_BYTES - MARK_BYTES);
    }
    const number = Number(entry.readBigUInt64LE(0) / BigInt(SECTORS_PER_BLOCK));
    yield [number, { ciphertext, tag: entry.subarray(TAG_OFFSET, ENTRY_BYTES) }];
  }
}
