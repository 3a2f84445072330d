/**
 * DER (X.690) encoding helpers for the packages that build certificates and keys. Nothing here
 * parses input.
 */
import { byteLengthOf, concatBytes, fromHex, utf8 } from './bytes.ts';

/** Bytes in DER. */
export type Der = Uint8Array<ArrayBuffer>;

const INTEGER = 0x02;
const BIT_STRING = 0x03;
const OBJECT_IDENTIFIER = 0x06;
const UTC_TIME = 0x17;
const GENERALIZED_TIME = 0x18;
const SEQUENCE = 0x30;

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

/** SubjectPublicKeyInfo of an uncompressed point, up to its coordinates (RFC 5480 section 2). */
export const EC_SPKI_HEAD: Readonly<Record<'p256' | 'p384', Uint8Array>> = {
  p256: fromHex('3059301306072a8648ce3d020106082a8648ce3d03010703420004'),
  p384: fromHex('3076301006072a8648ce3d020106052b8104002203620004'),
};

/** SubjectPublicKeyInfo of an Ed25519 key, up to its point (RFC 8410 section 4). */
export const ED25519_SPKI_HEAD: Uint8Array = fromHex('302a300506032b6570032100');

/** AlgorithmIdentifier: rsaEncryption with NULL (RFC 3279 section 2.3.1). */
export const RSA_ALGORITHM: Uint8Array = fromHex('300d06092a864886f70d0101010500');

/** INTEGER 65537, with which an RSA key ends. */
export const RSA_EXPONENT: Uint8Array = fromHex('0203010001');

/**
 * Encodes the SubjectPublicKeyInfo of an RSA key with the exponent 65537 (RFC 8017 appendix A.1).
 *
 * @param modulus big-endian, without leading zeros
 */
export function rsaSpki(modulus: Uint8Array): Der {
  const sign = (modulus[0] ?? 0) >= 0x80 ? [0] : [];
  const key = tlv(SEQUENCE, tlv(INTEGER, Uint8Array.from(sign), modulus), RSA_EXPONENT);
  return tlv(SEQUENCE, RSA_ALGORITHM, tlv(BIT_STRING, Uint8Array.of(0), key));
}

function lengthOctets(byteLength: number): readonly number[] {
  if (byteLength < 0x80) return [byteLength];
  const octets: number[] = [];
  for (let rest = byteLength; rest > 0; rest = Math.floor(rest / 256)) octets.unshift(rest % 256);
  return [0x80 | octets.length, ...octets];
}
