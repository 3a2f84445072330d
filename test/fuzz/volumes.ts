/** The parser of a volume's label slots and superblock, for `npm run fuzz`. */
import { bytesEqual, utf8 } from '@witan/core';
import { encodeVolumeSlot, parseVolumeHead, VOLUME_LAYOUT } from '@witan/keys';
import type { Target } from './client/targets.ts';

const { slotBytes, superblockOffset, headBytes } = VOLUME_LAYOUT;
const LABELS = [utf8('the first label'), utf8('another one')];
const SUPERBLOCK = '696e746567727400040f30007c000000986d03000000000008000000030c0000';
const PART_BYTES = 64;

/** An input has the start of both slots and of the superblock, so that mutations hit them. */
export function volumeTargets(): readonly Target[] {
  const starts = LABELS.map((label) => encodeVolumeSlot(label).subarray(0, PART_BYTES));
  const run = (bytes: Uint8Array): string | undefined => {
    const head = new Uint8Array(headBytes);
    for (const [index, offset] of [0, slotBytes, superblockOffset].entries()) {
      head.set(bytes.subarray(index * PART_BYTES, (index + 1) * PART_BYTES), offset);
    }
    const { slots, isBlank } = parseVolumeHead(head);
    const labels = slots.filter((label) => label !== undefined);
    if (!labels.every((label) => LABELS.some((known) => bytesEqual(known, label)))) {
      return 'accepted a changed label';
    }
    const isUsed = labels.length > 0 || bytes.subarray(PART_BYTES, 3 * PART_BYTES).some(Boolean);
    return isBlank && isUsed ? 'took a used disk for blank' : undefined;
  };
  const seeds = [Buffer.concat([...starts, Buffer.from(SUPERBLOCK, 'hex')]), ...starts];
  return [{ name: 'parseVolumeHead', seeds, errors: [], run }];
}
