/**
 * DER (X.690) encoding helpers for the packages that build certificates. Nothing here parses input.
 */
import { byteLengthOf, concatBytes, utf8 } from './bytes.ts';

/** Bytes in DER. */
export type Der = Uint8Array<ArrayBuffer>;

const OBJECT_IDENTIFIER = 0x06;
const UTC_TIME = 0x17;
const GENERALIZED_TIME = 0x18;

/**
 * Encodes tag, minimal length and value (X.690 section 10.1).
 *
 * @param parts contents, concatenated
 */
export function tlv(tag: number, ...parts: readonly Uint8Array[]): Der {
  const byteLength = byteLengthOf(parts);
  return concatBytes(Uint8Array.of(tag, ...lengthOctets(byteLength)), ...parts);
}

/** Encodes an OBJECT IDENTIFIER, given in dotted form (X.690 section 8.19). */
export function objectIdentifier(dotted: string): Der {
  const [first = 0n, second = 0n, ...rest] = dotted.split('.').map(BigInt);
  const octets = [first * 40n + second, ...rest].flatMap((arc) => {
    const groups = [Number(arc & 0x7fn)];
    for (let left = arc >> 7n; left > 0n; left >>= 7n) groups.unshift(Number(left & 0x7fn) | 0x80);
    return groups;
  });
  return tlv(OBJECT_IDENTIFIER, Uint8Array.from(octets));
}

/** Encodes UTCTime or GeneralizedTime, depending on the year (RFC 5280 section 4.1.2.5). */
export function derTime(date: Date): Der {
  const text = date.toISOString().replace(/[-:T]|\.\d+/g, '');
  return date.getUTCFullYear() < 2050
    ? tlv(UTC_TIME, utf8(text.slice(2)))
    : tlv(GENERALIZED_TIME, utf8(text));
}

function lengthOctets(byteLength: number): readonly number[] {
  if (byteLength < 0x80) return [byteLength];
  const octets: number[] = [];
  for (let rest = byteLength; rest > 0; rest = Math.floor(rest / 256)) octets.unshift(rest % 256);
  return [0x80 | octets.length, ...octets];
}
