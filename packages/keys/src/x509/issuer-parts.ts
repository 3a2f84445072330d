/** Encodes the names and extensions that only a CA writes. */
import { createHash } from 'node:crypto';
import { isIPv6 } from 'node:net';
import { DER_TAG } from '@witan/attestation';
import { fromHex, tlv, utf8, type Der } from '@witan/core';
import { sequence, integer, COMMON_NAME, extension, attribute } from './certificate-parts.ts';
import { ORGANIZATION, SIMULATED_ORGANIZATION } from './marker-names.ts';

/** Base of primitive context-specific tags; add the tag number. */
const PRIMITIVE_CONTEXT = 0x80;
const ORGANIZATION_NAME = 10;
const ORGANIZATIONAL_UNIT = 11;
/** Extensions, by the last arc of their OID 2.5.29.x (RFC 5280 section 4.2.1). */
const SUBJECT_KEY_ID = 14;
const ALTERNATIVE_NAMES = 17;
const CRL_NUMBER = 20;
const AUTHORITY_KEY_ID = 35;
const EXPIRED_CERTS_ON_CRL = 60;

/** Key identifiers of subject and issuer. */
export function keyIdentifiers(subjectKeyId: Uint8Array, issuerKeyId: Uint8Array): readonly Der[] {
  const subject = tlv(DER_TAG.octetString, subjectKeyId);
  return [extension(SUBJECT_KEY_ID, subject), authorityKeyId(issuerKeyId)];
}

/** The authority key identifier extension. */
export function authorityKeyId(issuerKeyId: Uint8Array): Der {
  return extension(AUTHORITY_KEY_ID, sequence(tlv(PRIMITIVE_CONTEXT, issuerKeyId)));
}

/** @param number a whole number from 0 */
export function crlNumber(number: number): Der {
  return extension(CRL_NUMBER, integer(number));
}

/** The X.509 extension that says from which expiry on a CRL retains revoked certificates. */
export function expiredCertsOnCrl(from: Date): Der {
  const text = from.toISOString().replace(/[-:T]|\.\d+/g, '');
  return extension(EXPIRED_CERTS_ON_CRL, tlv(DER_TAG.generalizedTime, utf8(text)));
}

/** The subject alternative name (SAN) extension of a workload (RFC 5280 section 4.2.1.6). */
export function alternativeNames(
  uri: string | undefined,
  dnsNames: readonly string[],
  ipAddresses: readonly string[],
): Der {
  const names = [
    ...(uri === undefined ? [] : [tlv(PRIMITIVE_CONTEXT + 6, utf8(uri))]),
    ...dnsNames.map((name) => tlv(PRIMITIVE_CONTEXT + 2, utf8(name))),
    ...ipAddresses.map((address) => tlv(PRIMITIVE_CONTEXT + 7, addressBytes(address))),
  ];
  return extension(ALTERNATIVE_NAMES, sequence(...names));
}

function addressBytes(address: string): Uint8Array {
  if (!isIPv6(address)) return Uint8Array.from(address.split('.'), Number);
  // The URL parser rewrites an embedded IPv4 address as hexadecimal groups.
  const [head = [], tail = []] = new URL(`http://[${address}]`).hostname
    .slice(1, -1)
    .split('::')
    .map((half) => half.split(':').filter(Boolean));
  const groups = [...head, ...Array<string>(8 - head.length - tail.length).fill(''), ...tail];
  return fromHex(groups.map((group) => group.padStart(4, '0')).join(''));
}

/** The leftmost 160 bits of SHA-256 of the public key bits (RFC 7093 section 2, method 1). */
export function keyIdOf(p256Spki: Uint8Array): Uint8Array {
  const point = p256Spki.subarray(-65);
  return Uint8Array.from(createHash('sha256').update(point).digest().subarray(0, 20));
}

/** A subject, with the organization that tells whether the cluster is simulated (I11). */
export function subjectName(commonName: string, simulated: boolean, unit?: string): Der {
  const organization = simulated ? SIMULATED_ORGANIZATION : ORGANIZATION;
  return sequence(
    attribute(ORGANIZATION_NAME, organization),
    ...(unit === undefined ? [] : [attribute(ORGANIZATIONAL_UNIT, unit)]),
    attribute(COMMON_NAME, commonName),
  );
}
