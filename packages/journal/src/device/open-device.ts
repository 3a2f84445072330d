/**
 * Opens the store on a device: loads the newest catalogue, or formats a blank device. A device with
 * foreign data is never written to.
 */
import { JournalError } from '../errors.ts';
import type { BlockDevice } from './block-device.ts';
import {
  CATALOGUE_BYTES_MAX,
  CATALOGUE_HEADER_BYTES,
  CATALOGUE_VERSION,
  UNIT_BYTES,
  encodeCatalogue,
  readCatalogueBody,
  readCatalogueHeader,
  type Catalogue,
  type CatalogueFault,
} from './catalogue.ts';
import { DeviceFs, type DeviceContents } from './device-fs.ts';

/**
 * File systems, partition tables, volume managers and disk encryption put their signatures within
 * this many bytes of the start or end of a device.
 */
const MARKS_AT_START_BYTES: number = 4 * CATALOGUE_BYTES_MAX;
const MARKS_AT_END_BYTES: number = CATALOGUE_BYTES_MAX;

/**
 * Opens the store on a device.
 *
 * @param path of the device: its files appear below it, and errors name it
 * @throws JournalError JOURNAL_DEVICE_FOREIGN, JOURNAL_DEVICE_DAMAGED, JOURNAL_VERSION_UNKNOWN,
 *   JOURNAL_DEVICE_UNUSABLE
 */
export async function openStore(device: BlockDevice, path: string): Promise<DeviceFs> {
  try {
    const contents = (await readContents(device, path)) ?? (await format(device, path));
    return new DeviceFs(device, path, contents);
  } catch (cause) {
    throw deviceFailure(path, cause);
  }
}

/** Wraps a system error in a JournalError. */
export function deviceFailure(path: string, cause: unknown): unknown {
  if (cause instanceof JournalError || !(cause instanceof Error) || !('code' in cause))
    return cause;
  const fields = { path, systemCode: String(cause.code) };
  return new JournalError('JOURNAL_DEVICE_UNUSABLE', { fields, cause });
}

/** @returns undefined if neither catalogue copy has our magic */
async function readContents(
  device: BlockDevice,
  path: string,
): Promise<DeviceContents | undefined> {
  const found = [await readPlace(device, 0), await readPlace(device, 1)] as const;
  const [first, second] = found;
  if (isCatalogue(first) && isCatalogue(second)) {
    return first.counter > second.counter
      ? { catalogue: first, place: 0 }
      : { catalogue: second, place: 1 };
  }
  if (isCatalogue(first)) return { catalogue: first, place: 0 };
  if (isCatalogue(second)) return { catalogue: second, place: 1 };
  const faults = [first, second].filter((fault) => fault.kind !== 'no-mark');
  const [fault] = faults.toSorted((left) => (left.kind === 'version' ? -1 : 1));
  if (fault === undefined) return undefined;
  if (fault.kind === 'version') {
    const fields = { path, expected: CATALOGUE_VERSION, found: fault.found };
    const message = 'the volume has an unknown format version';
    throw new JournalError('JOURNAL_VERSION_UNKNOWN', message, { fields });
  }
  const fields = { path, check: fault.check };
  throw new JournalError('JOURNAL_DEVICE_DAMAGED', { fields });
}

async function readPlace(device: BlockDevice, place: 0 | 1): Promise<Catalogue | CatalogueFault> {
  const at = place * CATALOGUE_BYTES_MAX;
  const header = new Uint8Array(CATALOGUE_HEADER_BYTES);
  await device.read(header, at);
  const byteLength = readCatalogueHeader(header);
  if (typeof byteLength !== 'number') return byteLength;
  const body = new Uint8Array(byteLength);
  await device.read(body, at + header.byteLength);
  return readCatalogueBody(header, body, Math.floor(device.byteLength / UNIT_BYTES));
}

function isCatalogue(found: Catalogue | CatalogueFault): found is Catalogue {
  return 'files' in found;
}

async function format(device: BlockDevice, path: string): Promise<DeviceContents> {
  const { byteLength } = device;
  const offset =
    (await firstByte(device, 0, Math.min(MARKS_AT_START_BYTES, byteLength))) ??
    (await firstByte(device, Math.max(0, byteLength - MARKS_AT_END_BYTES), byteLength));
  if (offset !== undefined) {
    throw new JournalError('JOURNAL_DEVICE_FOREIGN', { fields: { path, offset } });
  }
  const catalogue: Catalogue = { counter: 1, files: [] };
  await device.writeDurably(encodeCatalogue(catalogue), 0);
  return { catalogue, place: 0 };
}

/** Offset of the first byte that is not zero. */
async function firstByte(
  device: BlockDevice,
  start: number,
  end: number,
): Promise<number | undefined> {
  const piece = new Uint8Array(UNIT_BYTES);
  const zeros = new Uint8Array(UNIT_BYTES);
  for (let at = start; at < end; at += piece.byteLength) {
    const read = piece.subarray(0, Math.min(piece.byteLength, end - at));
    await device.read(read, at);
    const isBlank = Buffer.compare(read, zeros.subarray(0, read.byteLength)) === 0;
    if (!isBlank) return at + read.findIndex((byte) => byte !== 0);
  }
  return undefined;
}
