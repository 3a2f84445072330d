/** The hash chain of a launch digest (SEV-SNP firmware ABI, SNP_LAUNCH_UPDATE and PAGE_INFO). */
import type { Crypto } from '@witan/core';

export const PAGE_BYTES = 4096;
export const PAGE_TYPE = {
  normal: 1,
  vmsa: 2,
  zero: 3,
  unmeasured: 4,
  secrets: 5,
  cpuid: 6,
} as const;
const DIGEST_BYTES = 48;
const PAGE_INFO_BYTES = 0x70;
export const VMSA_GPA = 0xffff_ffff_f000n;
export const ZERO_DIGEST: Uint8Array = new Uint8Array(DIGEST_BYTES);

/** A running launch digest, extended page by page. */
export class LaunchDigest {
  #value: Uint8Array;
  readonly #crypto: Crypto;

  constructor(value: Uint8Array, crypto: Crypto) {
    this.#value = value;
    this.#crypto = crypto;
  }

  get value(): Uint8Array {
    return this.#value;
  }

  page(type: number, gpa: bigint, contents?: Uint8Array): void {
    const hash = contents === undefined ? ZERO_DIGEST : this.#crypto.hash('sha384', contents);
    this.hashed(type, gpa, hash);
  }

  /** Pages whose contents are not measured, or are zeros by their type. */
  range(type: number, gpa: number, byteLength: number): void {
    for (let at = 0; at < byteLength; at += PAGE_BYTES) this.page(type, BigInt(gpa + at));
  }

  hashed(type: number, gpa: bigint, contentsHash: Uint8Array): void {
    const info = new Uint8Array(PAGE_INFO_BYTES);
    info.set(this.#value);
    info.set(contentsHash, DIGEST_BYTES);
    const view = new DataView(info.buffer);
    view.setUint16(0x60, PAGE_INFO_BYTES, true);
    view.setUint8(0x62, type);
    view.setBigUint64(0x68, gpa, true);
    this.#value = this.#crypto.hash('sha384', info);
  }
}
