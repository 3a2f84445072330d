/** A device's report: an SPDM 1.1 GET_MEASUREMENTS request and its signed response (DSP0274). */
import { toHex, ByteReader } from '@witan/core';
import { AttestationError } from '../errors.ts';

/** Types of NVIDIA's opaque fields. */
export const GPU_FIELD = {
  driver: 3,
  vbios: 6,
  nvdec0: 11,
  chipSku: 15,
  project: 17,
  projectSku: 18,
  fwid: 20,
  protectedPcie: 21,
  switchIds: 22,
  gpuIds: 26,
  chip: 35,
  mode: 36,
} as const;

/** A parsed report. Byte strings are views of the input. */
export interface GpuReport {
  /** The verifier's nonce, 32 bytes. */
  readonly nonce: Uint8Array;
  /** Values by the index that reference manifests use, which is the block number minus 1. */
  readonly measurements: ReadonlyMap<number, Uint8Array>;
  /** Opaque fields by type. */
  readonly fields: ReadonlyMap<number, Uint8Array>;
  /** Empty on an NVSwitch. */
  readonly driver: string;
  readonly vbios: string;
  /** Whether the GPU sends plaintext over NVLink, and so trusts the NVSwitches. */
  readonly isProtectedPcie: boolean;
  readonly signed: Uint8Array;
  /** ECDSA P-384, r and s. */
  readonly signature: Uint8Array;
  /** Number of unsigned bytes after the signature. Some drivers append one. */
  readonly trailingBytes: number;
}

const NONCE_BYTES = 32;
const SIGNATURE_BYTES = 96;
const DMTF_FORMAT = 1;
const MODE_PROTECTED_PCIE = 2;
const FIELDS_MAX = 256;
/** Newer firmware starts its opaque data with this text, followed by another encoding. */
const OTHER_ENCODING = 'NVDAOD';

/** Reads consecutive parts, with little-endian numbers. */
class Cursor extends ByteReader {
  number(length: number): number {
    return littleEndian(this.take(length));
  }

  /** The bytes after a length of `lengthBytes` bytes. */
  sized(lengthBytes: number): Uint8Array {
    return this.take(this.number(lengthBytes));
  }

  expect(hex: string, what: string): void {
    const found = toHex(this.take(hex.length / 2));
    if (found !== hex) throw malformed(`${what} ${hex}`, found);
  }

  protected truncated(length: number): Error {
    return malformed(`${length} more bytes`, this.bytesLeft);
  }
}

/** @throws AttestationError GPU_REPORT_MALFORMED or GPU_REPORT_ENCODING */
export function parseGpuReport(bytes: Uint8Array): GpuReport {
  const cursor = new Cursor(bytes);
  cursor.expect('11e001ff', 'request header');
  const nonce = cursor.take(NONCE_BYTES);
  cursor.take(1); // Certificate slot.
  cursor.expect('1160', 'response header');
  cursor.take(2); // Parameters.
  const count = cursor.number(1);
  const measurements = readBlocks(new Cursor(cursor.sized(3)), count);
  cursor.take(NONCE_BYTES); // The device's own nonce.
  const fields = readFields(cursor.sized(2));
  const signed = bytes.subarray(0, cursor.offset);
  const signature = cursor.take(SIGNATURE_BYTES);
  const field = (type: number): Uint8Array => fields.get(type) ?? new Uint8Array();
  return {
    nonce,
    measurements,
    fields,
    driver: gpuText(field(GPU_FIELD.driver)),
    vbios: vbiosOf(field(GPU_FIELD.vbios)),
    isProtectedPcie:
      field(GPU_FIELD.protectedPcie)[0] === 0xaa ||
      littleEndian(field(GPU_FIELD.mode)) === MODE_PROTECTED_PCIE,
    signed,
    signature,
    trailingBytes: cursor.bytesLeft,
  };
}

/** A text field without its padding, safe to print. */
export function gpuText(bytes: Uint8Array = new Uint8Array()): string {
  const [text = ''] = String.fromCodePoint(...bytes.subarray(0, 64)).split('\0');
  return text.replaceAll(/[^ -~]/g, '?');
}

function readBlocks(blocks: Cursor, count: number): ReadonlyMap<number, Uint8Array> {
  const measurements = new Map<number, Uint8Array>();
  while (blocks.bytesLeft > 0) {
    const index = blocks.number(1) - 1;
    const format = blocks.number(1);
    const block = new Cursor(blocks.sized(2));
    block.take(1); // Type of the value.
    const value = block.sized(2);
    if (index < 0 || measurements.has(index) || format !== DMTF_FORMAT || block.bytesLeft > 0) {
      throw malformed('distinct DMTF measurement blocks', `block ${index + 1}`);
    }
    measurements.set(index, value);
  }
  if (measurements.size !== count) throw malformed(`${count} blocks`, measurements.size);
  return measurements;
}

function readFields(bytes: Uint8Array): ReadonlyMap<number, Uint8Array> {
  if (gpuText(bytes).startsWith(OTHER_ENCODING)) throw new AttestationError('GPU_REPORT_ENCODING');
  const cursor = new Cursor(bytes);
  const fields = new Map<number, Uint8Array>();
  while (cursor.bytesLeft > 0) {
    const type = cursor.number(2);
    if (fields.has(type) || fields.size === FIELDS_MAX) {
      throw malformed(`at most ${FIELDS_MAX} distinct fields`, `field ${type}`);
    }
    fields.set(type, cursor.sized(2));
  }
  return fields;
}

/** A GPU has the version in 8 bytes, and an NVSwitch as text. */
function vbiosOf(bytes: Uint8Array): string {
  if (bytes.byteLength !== 8) return gpuText(bytes);
  return [3, 2, 1, 0, 4].map((at) => toHex(bytes.subarray(at, at + 1)).toUpperCase()).join('.');
}

function littleEndian(bytes: Uint8Array): number {
  return bytes.reduceRight((value, byte) => value * 256 + byte, 0);
}

function malformed(expected: string, found: string | number): AttestationError {
  return new AttestationError('GPU_REPORT_MALFORMED', { expected, found });
}
