/**
 * MRTD, which depends on the firmware image alone (Intel TDX Virtual Firmware Design Guide, TDVF
 * metadata; TDX module specification, TDH.MEM.PAGE.ADD and TDH.MR.EXTEND).
 */
import { toHex, utf8, type Crypto } from '@witan/core';
import { guidBytes, malformed, readGuidTable, viewOf } from '../../snp/launch/firmware.ts';
import { PAGE_BYTES } from '../../snp/launch-digest/running-digest.ts';

/** A range of guest memory that the host fills before the TD starts. */
export interface TdvfSection {
  /** Guest physical address, a multiple of 4096. */
  readonly address: bigint;
  /** Size in memory, a multiple of 4096. */
  readonly memoryBytes: number;
  /** Contents from the image; the rest of the range is zeros. */
  readonly data: Uint8Array;
  /** 0 code, 1 variables, 2 hand-off block, 3 scratch memory. */
  readonly type: number;
  /** Whether the pages are added before the start, which puts their addresses into MRTD. */
  readonly isAdded: boolean;
  /** Whether the contents go into MRTD. */
  readonly isExtended: boolean;
}

const METADATA_GUID = guidBytes('e47a6535-984a-4798-865e-4685a7bf8ec2');
/** "TDVF" as a little-endian number. */
const METADATA_MAGIC = 0x46564454;
const HEADER_BYTES = 16;
const DESCRIPTOR_BYTES = 32;
const SECTIONS_MAX = 256;
/** Memory of all measured sections, which bounds the work. OVMF has about 4 MiB. */
const MEASURED_BYTES_MAX = 64 * 1024 * 1024;
const MR_EXTEND = 1;
const PAGE_AUG = 2;
const RECORD_BYTES = 128;
const CHUNK_BYTES = 256;
const PAGE_RECORDS_BYTES = RECORD_BYTES + (PAGE_BYTES / CHUNK_BYTES) * (RECORD_BYTES + CHUNK_BYTES);

/**
 * Reads the sections of an image that is built for TDX.
 *
 * @throws AttestationError LAUNCH_FIRMWARE_MALFORMED
 */
export function parseTdvf(bytes: Uint8Array): readonly TdvfSection[] {
  const entry = readGuidTable(bytes).get(METADATA_GUID);
  if (entry === undefined) throw malformed('TDX metadata', 'none');
  const fromEnd = viewOf(entry, 4).getUint32(0, true);
  if (fromEnd > bytes.byteLength) throw malformed('metadata within the image', fromEnd);
  const metadata = viewOf(bytes.subarray(bytes.byteLength - fromEnd), HEADER_BYTES);
  const [magic = 0, length = 0, version = 0, count = 0] = [0, 4, 8, 12].map((at) =>
    metadata.getUint32(at, true),
  );
  if (magic !== METADATA_MAGIC) throw malformed('TDVF', magic);
  if (version !== 1) throw malformed('metadata version 1', version);
  const needed = HEADER_BYTES + count * DESCRIPTOR_BYTES;
  if (count === 0 || count > SECTIONS_MAX || needed > Math.min(length, metadata.byteLength)) {
    throw malformed(`1 to ${SECTIONS_MAX} sections within the metadata`, count);
  }
  const sections = Array.from({ length: count }, (_, index) =>
    readSection(bytes, metadata, HEADER_BYTES + index * DESCRIPTOR_BYTES),
  );
  const measured = sections.filter(isMeasured).reduce((sum, one) => sum + one.memoryBytes, 0);
  if (measured > MEASURED_BYTES_MAX) {
    throw malformed(`at most ${MEASURED_BYTES_MAX} measured bytes`, measured);
  }
  return sections;
}

function readSection(image: Uint8Array, metadata: DataView, at: number): TdvfSection {
  const offset = metadata.getUint32(at, true);
  const dataBytes = metadata.getUint32(at + 4, true);
  const address = metadata.getBigUint64(at + 8, true);
  const memoryBytes = metadata.getBigUint64(at + 16, true);
  const attributes = metadata.getUint32(at + 28, true);
  if ((address | memoryBytes) % BigInt(PAGE_BYTES) !== 0n || address + memoryBytes > 1n << 52n) {
    throw malformed('sections of whole pages in guest memory', `${address}+${memoryBytes}`);
  }
  if (offset + dataBytes > image.byteLength || dataBytes > memoryBytes) {
    throw malformed('section data within the image and the section', `${offset}+${dataBytes}`);
  }
  if (attributes > (MR_EXTEND | PAGE_AUG)) throw malformed('known attributes', attributes);
  return {
    address,
    memoryBytes: Number(memoryBytes),
    data: image.subarray(offset, offset + dataBytes),
    type: metadata.getUint32(at + 24, true),
    isAdded: (attributes & PAGE_AUG) === 0,
    isExtended: (attributes & MR_EXTEND) !== 0,
  };
}

function isMeasured({ isAdded, isExtended }: TdvfSection): boolean {
  return isAdded || isExtended;
}

/**
 * MRTD in lower-case hex.
 *
 * @param order `page`: each page is added and extended in turn, as Linux 6.16 and later do.
 *   `section`: all pages of a section are added first, as hosts of QEMU 8's time did.
 * @throws AttestationError LAUNCH_FIRMWARE_MALFORMED
 */
export function tdxMrTd(
  firmware: Uint8Array,
  crypto: Crypto,
  order: 'page' | 'section' = 'page',
): string {
  const streams = parseTdvf(firmware)
    .filter(isMeasured)
    .map((section) => recordsOf(section, order === 'page' ? PAGE_BYTES : section.memoryBytes));
  return toHex(crypto.hash('sha384', ...streams));
}

/** The bytes that the TDX module hashes for a section whose host works in steps of `stepBytes`. */
function recordsOf(section: TdvfSection, stepBytes: number): Uint8Array {
  const { address, memoryBytes, data, isAdded, isExtended } = section;
  const stream = new Uint8Array((memoryBytes / PAGE_BYTES) * PAGE_RECORDS_BYTES);
  const view = new DataView(stream.buffer);
  const [add, extend] = [utf8('MEM.PAGE.ADD'), utf8('MR.EXTEND')];
  let end = 0;
  const record = (name: Uint8Array, offset: number): void => {
    stream.set(name, end);
    view.setBigUint64(end + 16, address + BigInt(offset), true);
    end += RECORD_BYTES;
  };
  for (let start = 0; start < memoryBytes; start += stepBytes) {
    if (isAdded) for (let at = start; at < start + stepBytes; at += PAGE_BYTES) record(add, at);
    if (!isExtended) continue;
    for (let at = start; at < start + stepBytes; at += CHUNK_BYTES) {
      record(extend, at);
      stream.set(data.subarray(at, at + CHUNK_BYTES), end);
      end += CHUNK_BYTES;
    }
  }
  return stream.subarray(0, end);
}
