/** MRTD and the kernel's digest. Known answers are among the vectors of `measure`. */
import { concatBytes } from '@witan/core';
import { describe, expect, it } from 'vitest';
import { kernelImageDigest, parseTdvf, tdxMrTd } from '../../src/index.ts';
import { sampleFirmware, sampleKernel, testCrypto } from '../../testing/index.ts';

const METADATA = 2.5 * 4096;

function changed(bytes: Uint8Array, at: number, value: number): Uint8Array {
  const copy = bytes.slice();
  new DataView(copy.buffer).setUint32(at, value, true);
  return copy;
}

describe('MRTD', () => {
  const mrTd = tdxMrTd(sampleFirmware(), testCrypto);

  it('covers the code, not the variables, and depends on the host’s order', () => {
    expect(tdxMrTd(changed(sampleFirmware(), 4096, 0), testCrypto)).not.toBe(mrTd);
    expect(tdxMrTd(changed(sampleFirmware(), 0, 0), testCrypto)).toBe(mrTd);
    expect(tdxMrTd(sampleFirmware(), testCrypto, 'section')).not.toBe(mrTd);
  });

  it.each([
    ['another magic', 0, 0],
    ['version 2', 8, 2],
    ['no section', 12, 0],
    ['more sections than the metadata has', 12, 5],
    ['data outside the file', 16, 0x2000],
    ['an address within a page', 24, 1],
    ['4 GiB to measure', 36, 1],
    ['unknown attributes', 44, 4],
  ])('is refused for %s', (_, at, value) => {
    expect(() => parseTdvf(changed(sampleFirmware(), METADATA + at, value))).toThrow(
      expect.objectContaining({ code: 'LAUNCH_FIRMWARE_MALFORMED' }),
    );
  });
});

describe('the kernel’s digest', () => {
  const digest = kernelImageDigest(sampleKernel(), testCrypto);

  it('leaves out checksum and signature, and covers data behind the sections', () => {
    const signed = changed(concatBytes(sampleKernel(), new Uint8Array(8)), 0x58 + 148, 8);
    expect(kernelImageDigest(changed(signed, 0x58 + 64, 7), testCrypto)).toEqual(digest);
    expect(kernelImageDigest(changed(sampleKernel(), 1596, 0), testCrypto)).not.toEqual(digest);
  });

  it.each([
    ['an ELF file', 0, 0x464c457f],
    ['a header outside the file', 0x3c, 0xffffff],
    ['PE32', 0x58, 0x10b],
    ['a section outside the file', 0x58 + 176, 4096],
    ['a signature larger than the rest', 0x58 + 148, 65],
  ])('is refused for %s', (_, at, value) => {
    expect(() => kernelImageDigest(changed(sampleKernel(), at, value), testCrypto)).toThrow(
      expect.objectContaining({ code: 'LAUNCH_KERNEL_MALFORMED' }),
    );
  });
});
