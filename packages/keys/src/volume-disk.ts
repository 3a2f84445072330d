/**
 * The disk format of an encrypted volume; docs/reference/volume-format.md describes it. Every
 * parameter is a constant. Bytes from the disk are compared with the constants and never select
 * one.
 *
 *     label slot 0 | label slot 1 | dm-integrity superblock | journal | (tags | data) ...
 */
import { createHash } from 'node:crypto';

const KIB = 1024;
const MIB = 1024 * KIB;
const SLOT_BYTES = 512 * KIB;
const BLOCK_BYTES = 4 * KIB;
const TAG_BYTES = 48;
const AREA_DATA_BYTES = 16 * MIB;
const AREA_TAG_BYTES = (AREA_DATA_BYTES / BLOCK_BYTES) * TAG_BYTES;
const JOURNAL_SECTIONS = 124;
const SECTION_BYTES = 132 * KIB;
const JOURNAL_OFFSET = 2 * SLOT_BYTES + BLOCK_BYTES;

/** Offsets and sizes in bytes. All but the slots follow from the dm-integrity table. */
export const VOLUME_LAYOUT: Readonly<
  Record<
    | 'slotBytes'
    | 'superblockOffset'
    | 'headBytes'
    | 'journalSections'
    | 'sectionBytes'
    | 'areasOffset'
    | 'areaTagBytes'
    | 'areaDataBytes'
    | 'blockBytes'
    | 'tagBytes'
    | 'diskBytesMin',
    number
  >
> = {
  slotBytes: SLOT_BYTES,
  superblockOffset: 2 * SLOT_BYTES,
  /** Both slots and the superblock. The journal follows. */
  headBytes: JOURNAL_OFFSET,
  journalSections: JOURNAL_SECTIONS,
  sectionBytes: SECTION_BYTES,
  areasOffset: JOURNAL_OFFSET + JOURNAL_SECTIONS * SECTION_BYTES,
  areaTagBytes: AREA_TAG_BYTES,
  areaDataBytes: AREA_DATA_BYTES,
  blockBytes: BLOCK_BYTES,
  tagBytes: TAG_BYTES,
  diskBytesMin: 128 * MIB,
};

/** Capacities are multiples of this, so that ext4 never drops a short last block group. */
const CAPACITY_STEP_BYTES = 4 * MIB;

/** Size of the decrypted device on a disk of the given size. */
export function volumeCapacityOf(diskBytes: number): number {
  const available = Math.max(0, diskBytes - VOLUME_LAYOUT.areasOffset);
  const areaBytes = AREA_TAG_BYTES + AREA_DATA_BYTES;
  const inLastArea = Math.max(0, (available % areaBytes) - AREA_TAG_BYTES);
  const bytes = Math.floor(available / areaBytes) * AREA_DATA_BYTES + inLastArea;
  return bytes - (bytes % CAPACITY_STEP_BYTES);
}

/** Offsets on the disk of a 4 KiB block of the decrypted device, and of its tag. */
export function volumeBlockAt(block: number): { readonly data: number; readonly tag: number } {
  const blocksPerArea = AREA_DATA_BYTES / BLOCK_BYTES;
  const area =
    VOLUME_LAYOUT.areasOffset +
    Math.floor(block / blocksPerArea) * (AREA_TAG_BYTES + AREA_DATA_BYTES);
  const index = block % blocksPerArea;
  return { data: area + AREA_TAG_BYTES + index * BLOCK_BYTES, tag: area + index * TAG_BYTES };
}

/** The last byte is the format version. */
const MAGIC = Buffer.from('WITANVOL\0\0\0\x01', 'latin1');
const CHECKSUM_OFFSET = MAGIC.length + 4;
const LABEL_OFFSET = CHECKSUM_OFFSET + 32;

/**
 * Frames a label for a slot, padded to whole blocks. The checksum only detects a torn write: the
 * Coordinators authenticate the label.
 */
export function encodeVolumeSlot(label: Uint8Array): Uint8Array {
  const length = Math.ceil((LABEL_OFFSET + label.length) / BLOCK_BYTES) * BLOCK_BYTES;
  if (length > SLOT_BYTES) throw new RangeError('the label does not fit into a slot');
  const slot = Buffer.alloc(length);
  slot.set(MAGIC);
  slot.writeUInt32BE(label.length, MAGIC.length);
  slot.set(sha256(label), CHECKSUM_OFFSET);
  slot.set(label, LABEL_OFFSET);
  return slot;
}

/** What the start of a disk contains. Nothing in it is authenticated. */
export interface VolumeHead {
  /** The label in each slot, or undefined if the slot is empty, torn or foreign. */
  readonly slots: readonly [Uint8Array | undefined, Uint8Array | undefined];
  /** Whether the disk has only zeros here, apart from an interrupted write of its first label. */
  readonly isBlank: boolean;
  /** Whether dm-integrity's superblock describes the geometry of `VOLUME_LAYOUT`. */
  readonly hasSuperblock: boolean;
}

/** @param bytes the first `VOLUME_LAYOUT.headBytes` of the disk; any input is safe */
export function parseVolumeHead(bytes: Uint8Array): VolumeHead {
  const head = Buffer.alloc(JOURNAL_OFFSET);
  head.set(bytes.subarray(0, JOURNAL_OFFSET));
  const first = head.subarray(0, SLOT_BYTES);
  const slots = [labelIn(first), labelIn(head.subarray(SLOT_BYTES, 2 * SLOT_BYTES))] as const;
  const isUnused = isZero(first) || (hasMagic(first) && slots[0] === undefined);
  return {
    slots,
    isBlank: isUnused && isZero(head.subarray(SLOT_BYTES)),
    hasSuperblock: isExpectedSuperblock(head.subarray(2 * SLOT_BYTES)),
  };
}

function labelIn(slot: Buffer): Uint8Array | undefined {
  const length = slot.readUInt32BE(MAGIC.length);
  if (!hasMagic(slot) || length === 0 || length > SLOT_BYTES - LABEL_OFFSET) return undefined;
  const label = slot.subarray(LABEL_OFFSET, LABEL_OFFSET + length);
  const isIntact = sha256(label).equals(slot.subarray(CHECKSUM_OFFSET, LABEL_OFFSET));
  return isIntact ? Uint8Array.from(label) : undefined;
}

/** See `struct superblock` in Linux's drivers/md/dm-integrity.c. The kernel updates the size. */
function isExpectedSuperblock(superblock: Buffer): boolean {
  const fixedPaddingFlag = 0x8;
  return (
    superblock.toString('latin1', 0, 8) === 'integrt\0' &&
    superblock.readUInt8(8) === 4 && // the version that has fixed padding
    2 ** superblock.readUInt8(9) * 512 === AREA_DATA_BYTES &&
    superblock.readUInt16LE(10) === TAG_BYTES &&
    superblock.readUInt32LE(12) === JOURNAL_SECTIONS &&
    superblock.readUInt32LE(24) === fixedPaddingFlag &&
    2 ** superblock.readUInt8(28) * 512 === BLOCK_BYTES
  );
}

function hasMagic(slot: Buffer): boolean {
  return slot.subarray(0, MAGIC.length).equals(MAGIC);
}

function isZero(bytes: Buffer): boolean {
  return bytes.equals(Buffer.alloc(bytes.length));
}

function sha256(bytes: Uint8Array): Buffer {
  return createHash('sha256').update(bytes).digest();
}
