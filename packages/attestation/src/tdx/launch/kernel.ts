/**
 * The digest that UEFI firmware measures of a kernel: Authenticode (Microsoft PE format; edk2
 * SecurityPkg, MeasurePeImageAndExtend).
 */
import type { Crypto } from '@witan/core';
import { AttestationError } from '../../errors.ts';

const DOS_MAGIC = 0x5a4d;
const PE_MAGIC = 0x4550;
const PE32_PLUS = 0x20b;
/** The PE format's own limit. */
const SECTIONS_MAX = 96;
const SECTION_HEADER_BYTES = 40;
/** Offsets in the optional header. */
const AT = { headerBytes: 60, checksum: 64, directories: 108, certificates: 144 } as const;
/** Index of the certificate table among the data directories. */
const CERTIFICATES = 4;

type Range = readonly [from: number, to: number];

/** One entry of the section table. */
interface PeSection {
  readonly name: string;
  readonly offset: number;
  readonly fileBytes: number;
  readonly memoryBytes: number;
}

/**
 * The section table, and the offset of the optional header.
 *
 * @throws AttestationError LAUNCH_KERNEL_MALFORMED
 */
export function peHeaders(file: Uint8Array): {
  readonly optional: number;
  readonly sections: readonly PeSection[];
} {
  const number = numbersOf(file);
  demand(number(0, 2) === DOS_MAGIC, 'the signature MZ', number(0, 2));
  const pe = number(0x3c, 4);
  demand(number(pe, 4) === PE_MAGIC, 'the signature PE', number(pe, 4));
  const optional = pe + 24;
  demand(number(optional, 2) === PE32_PLUS, 'PE32+', number(optional, 2));
  const count = number(pe + 6, 2);
  demand(count <= SECTIONS_MAX, `at most ${SECTIONS_MAX} sections`, count);
  const table = optional + number(pe + 20, 2);
  const sections = Array.from({ length: count }, (_, index): PeSection => {
    const at = table + index * SECTION_HEADER_BYTES;
    return {
      name: String.fromCharCode(...file.subarray(at, at + 8)).split('\0')[0] ?? '',
      memoryBytes: number(at + 8, 4),
      fileBytes: number(at + 16, 4),
      offset: number(at + 20, 4),
    };
  });
  return { optional, sections };
}

/**
 * Hashes the file without its checksum and signatures.
 *
 * @throws AttestationError LAUNCH_KERNEL_MALFORMED
 */
export function kernelImageDigest(
  kernel: Uint8Array,
  crypto: Crypto,
  algorithm: 'sha256' | 'sha384' = 'sha384',
): Uint8Array {
  const number = numbersOf(kernel);
  const { optional, sections: table } = peHeaders(kernel);
  const headerBytes = number(optional + AT.headerBytes, 4);
  const [checksum, entry] = [optional + AT.checksum, optional + AT.certificates];
  const hasEntry = number(optional + AT.directories, 4) > CERTIFICATES;
  const headers: readonly Range[] = hasEntry
    ? [
        [0, checksum],
        [checksum + 4, entry],
        [entry + 8, headerBytes],
      ]
    : [
        [0, checksum],
        [checksum + 4, headerBytes],
      ];
  const sections = table
    .map(({ offset, fileBytes }): Range => [offset, offset + fileBytes])
    .filter(([from, to]) => to > from)
    .toSorted(([left], [right]) => left - right);
  const hashed = sections.reduce((sum, [from, to]) => sum + to - from, headerBytes);
  const signatureBytes = hasEntry && hashed < kernel.byteLength ? number(entry + 4, 4) : 0;
  const ranges = [...headers, ...sections, [hashed, kernel.byteLength - signatureBytes] as const];
  const parts = ranges.map(([from, to]) => {
    demand(from <= to && to <= kernel.byteLength, 'parts within the file', `${from} to ${to}`);
    return kernel.subarray(from, to);
  });
  return crypto.hash(algorithm, ...parts);
}

function numbersOf(file: Uint8Array): (at: number, bytes: 2 | 4) => number {
  const view = new DataView(file.buffer, file.byteOffset, file.byteLength);
  return (at, bytes) => {
    demand(at + bytes <= file.byteLength, 'headers within the file', at);
    return bytes === 2 ? view.getUint16(at, true) : view.getUint32(at, true);
  };
}

function demand(isMet: boolean, expected: string, found: number | string): void {
  if (!isMet) throw new AttestationError('LAUNCH_KERNEL_MALFORMED', { expected, found });
}
