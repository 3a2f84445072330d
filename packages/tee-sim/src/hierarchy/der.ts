/**
 * Writes the little DER (X.690) that the development hierarchy needs. Writing only: nothing here
 * reads input. AMD's certificates carry chip ids as raw extension values and PSS parameters that
 * are not DER-minimal, which certificate libraries do not write.
 */
import { derTime, tlv, type Der } from '@witan/core';

export { objectIdentifier, type Der } from '@witan/core';

export function sequence(...parts: readonly Uint8Array[]): Der {
  return tlv(0x30, ...parts);
}

/** A SET of one value, which needs no sorting. */
export function setOf(part: Uint8Array): Der {
  return tlv(0x31, part);
}

/** A non-negative INTEGER with as few octets as DER allows. */
export function integer(value: number): Der {
  const octets: number[] = [];
  for (let rest = value; rest > 0; rest = Math.floor(rest / 256)) octets.unshift(rest % 256);
  if ((octets[0] ?? 0x80) >= 0x80) octets.unshift(0);
  return tlv(0x02, Uint8Array.from(octets));
}

const ascii = (text: string): Uint8Array => new TextEncoder().encode(text);

export const NULL: Der = tlv(0x05);
export const TRUE: Der = tlv(0x01, Uint8Array.of(0xff));
export const utf8String = (text: string): Der => tlv(0x0c, ascii(text));
export const printableString = (text: string): Der => tlv(0x13, ascii(text));
export const ia5String = (text: string): Der => tlv(0x16, ascii(text));
export const octetString = (bytes: Uint8Array): Der => tlv(0x04, bytes);
/** @param unusedBits how many bits at the end do not count */
export const bitString = (bytes: Uint8Array, unusedBits = 0): Der =>
  tlv(0x03, Uint8Array.of(unusedBits), bytes);
/** A constructed context-specific tag. */
export const explicit = (tag: number, ...parts: readonly Uint8Array[]): Der =>
  tlv(0xa0 | tag, ...parts);
/** A primitive context-specific tag. */
export const implicit = (tag: number, bytes: Uint8Array): Der => tlv(0x80 | tag, bytes);

export const time = (unixMs: number): Der => derTime(new Date(unixMs));
