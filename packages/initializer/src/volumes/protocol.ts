/**
 * The sidecar's side of the volume protocol. The Coordinators issue and verify labels, and decide
 * whether a disk is formatted, opened or refused. This file orders the writes so that the true disk
 * opens after a crash at any step, and so that nothing is written to a disk that is refused.
 */
import type { PodClient, IssuedLabel, VolumeRef } from '@witan/client';
import type { Secret } from '@witan/core';
import {
  encodeVolumeSlot,
  parseVolumeHead,
  VOLUME_LAYOUT,
  volumeCapacityOf,
  type VolumeHead,
} from '@witan/keys';
import { InitializerError } from '../errors.ts';
import type { Disk } from './disk.ts';

/** The Coordinator calls that the sidecar makes. */
export type VolumeCoordinator = Pick<
  PodClient,
  'openVolume' | 'markVolumeReady' | 'advanceVolume' | 'confirmVolume'
>;

/** The kernel's encryption layer and file system on one disk. Sizes are of the decrypted device. */
export interface VolumeKernel {
  /** Creates an empty file system, flushes it and unloads the tables. */
  format(dataKey: Secret, sizeBytes: number): Promise<void>;
  /** Loads the tables. This writes to the disk, because dm-integrity replays its journal. */
  attach(dataKey: Secret, sizeBytes: number): Promise<void>;
  /** Initializes the blocks between two sizes that ext4 reads when it grows, and flushes. */
  prepareGrowth(fromBytes: number, toBytes: number): Promise<void>;
}

/** Everything that the protocol acts on. */
export interface VolumePorts {
  readonly ref: VolumeRef;
  readonly disk: Disk;
  readonly kernel: VolumeKernel;
  readonly coordinator: VolumeCoordinator;
}

type LabelPorts = Omit<VolumePorts, 'kernel'>;

const { slotBytes, headBytes, diskBytesMin } = VOLUME_LAYOUT;

/**
 * Makes this pod the volume's holder and attaches the decrypted device. Formats the disk on first
 * use. May be called again after any failure.
 *
 * @returns the size of the decrypted device, which the file system may now be grown to
 * @throws InitializerError INITIALIZER_VOLUME_DISK_…, ClientError
 */
export async function openVolume(ports: VolumePorts): Promise<number> {
  const { ref, disk, kernel, coordinator } = ports;
  const diskBytes = await disk.size();
  if (diskBytes < diskBytesMin) throw tooSmall(ref, diskBytesMin, diskBytes);
  const sizeBytes = volumeCapacityOf(diskBytes);
  for (;;) {
    const head = await readHead(disk);
    const labels = head.slots.filter((label) => label !== undefined);
    if (labels.length === 0 && !head.isBlank) throw unknownContents(ref);
    const opened = await coordinator.openVolume({ ...ref, labels });
    try {
      if (opened.kind === 'format') {
        await writeFirstLabel(disk, opened.label);
        await kernel.format(opened.dataKey, sizeBytes);
        await coordinator.markVolumeReady({ ...ref, id: opened.id, sizeBytes });
        continue;
      }
      if (sizeBytes < opened.sizeBytes) throw tooSmall(ref, opened.sizeBytes, sizeBytes);
      if (!head.hasSuperblock) throw damaged(ref);
      // Only the slot that the Coordinators accepted is known to open, so it is overwritten last.
      await commitLabel(ports, opened, head.slots.indexOf(labels[opened.found]) === 0 ? 1 : 0);
      await kernel.attach(opened.dataKey, sizeBytes);
    } finally {
      opened.dataKey.wipe();
    }
    if (sizeBytes > opened.sizeBytes) {
      // The old size is the authenticated one. A size from the file system could be a replayed
      // one, and live data would be overwritten.
      await kernel.prepareGrowth(opened.sizeBytes, sizeBytes);
      await advanceVolume(ports, sizeBytes, () => Promise.resolve());
    }
    return sizeBytes;
  }
}

/**
 * Advances the counter, so that earlier copies of the disk no longer open. Fails with the refusal
 * VOLUME_NOT_HOLDER, before any write, if this pod was displaced.
 *
 * @param flush makes everything written so far durable, before the new label is
 */
export async function advanceVolume(
  ports: LabelPorts,
  sizeBytes: number,
  flush: () => Promise<void>,
): Promise<void> {
  const issued = await ports.coordinator.advanceVolume({ ...ports.ref, sizeBytes });
  await flush();
  // Every intact label opens until the next confirmation, so a torn slot is overwritten first.
  const { slots } = await readHead(ports.disk);
  await commitLabel(ports, issued, slots[1] === undefined ? 1 : 0);
}

/** Writes both slots in turn, so that one is always intact, then confirms the counter. */
async function commitLabel(
  { ref, disk, coordinator }: LabelPorts,
  { label, counter }: IssuedLabel,
  firstSlot: 0 | 1,
): Promise<void> {
  const bytes = encodeVolumeSlot(label);
  for (const slot of [firstSlot, 1 - firstSlot]) await disk.write(slot * slotBytes, bytes);
  await coordinator.confirmVolume({ ...ref, counter });
}

/** After a crash in any of these writes, the disk has an intact label or counts as blank. */
async function writeFirstLabel(disk: Disk, label: Uint8Array): Promise<void> {
  // Clears an earlier attempt's superblock, which also makes the kernel start a new journal.
  await disk.write(slotBytes, new Uint8Array(headBytes - slotBytes));
  // The magic goes first, because the sectors of a longer write can reach the disk in any order.
  await disk.write(0, encodeVolumeSlot(new Uint8Array()));
  await disk.write(0, encodeVolumeSlot(label));
}

async function readHead(disk: Disk): Promise<VolumeHead> {
  return parseVolumeHead(await disk.read(0, headBytes));
}

function unknownContents({ volume }: VolumeRef): InitializerError {
  const fields = { volume, expected: 'a Witan label, or zeros', found: 'other contents' };
  return new InitializerError('INITIALIZER_VOLUME_DISK_UNKNOWN', { fields });
}

function tooSmall({ volume }: VolumeRef, bytesMin: number, bytes: number): InitializerError {
  const fields = { volume, expected: `at least ${bytesMin} bytes`, found: `${bytes} bytes` };
  return new InitializerError('INITIALIZER_VOLUME_DISK_TOO_SMALL', {
    fields,
  });
}

function damaged({ volume }: VolumeRef): InitializerError {
  const fields = { volume, expected: 'the superblock of a Witan volume', found: 'other contents' };
  return new InitializerError('INITIALIZER_VOLUME_DISK_DAMAGED', { fields });
}
