/**
 * DER encoding of certificate names and extensions, with the criticality that RFC 5280 requires.
 * Constant parts are encoded once with @peculiar/asn1-x509. Variable parts are encoded here,
 * because building schema objects takes longer than signing the certificate.
 */
import { createHash, sign, type KeyObject } from 'node:crypto';
import { isIPv6 } from 'node:net';
import { AsnConvert, OctetString } from '@peculiar/asn1-schema';
import {
  AlgorithmIdentifier,
  AttributeValue,
  BasicConstraints,
  CRLNumber,
  ExtendedKeyUsage,
  Extension,
  GeneralName,
  KeyUsage,
  KeyUsageFlags,
  id_ce_basicConstraints,
  id_ce_cRLNumber,
  id_ce_extKeyUsage,
  id_ce_keyUsage,
  id_kp_clientAuth,
  id_kp_serverAuth,
} from '@peculiar/asn1-x509';
import { tlv, utf8, type Der } from '@witan/core';
import { COMMENT_OID, ORGANIZATION, SIMULATED_ORGANIZATION } from './marker-names.ts';

/** @param value an object with an ASN.1 schema */
export function encode(value: object): Der {
  return new Uint8Array(AsnConvert.serialize(value));
}

/** Identifier octets (X.690 section 8.1.2). */
const TAGS = {
  integer: 0x02,
  bitString: 0x03,
  octetString: 0x04,
  objectIdentifier: 0x06,
  utf8String: 0x0c,
  printableString: 0x13,
  sequence: 0x30,
  set: 0x31,
  /** Base of context-specific tags; add the tag number. */
  plain: 0x80,
  constructed: 0xa0,
} as const;

/** A SEQUENCE of already encoded parts. */
export function sequence(...parts: readonly Uint8Array[]): Der {
  return tlv(TAGS.sequence, ...parts);
}

/** A part under an explicit context-specific tag. */
export function tagged(tagNumber: number, part: Uint8Array): Der {
  return tlv(TAGS.constructed + tagNumber, part);
}

/** @param value a number from 0 to 127, or the DER content bytes of a positive integer */
export function integer(value: number | Uint8Array): Der {
  return tlv(TAGS.integer, typeof value === 'number' ? Uint8Array.of(value) : value);
}

/** ECDSA with SHA-256 (RFC 5758 section 3.2), the only signature in use. */
export const ECDSA_WITH_SHA256: Der = encode(
  new AlgorithmIdentifier({ algorithm: '1.2.840.10045.4.3.2' }),
);

/** Attribute type of an organization's name. */
export const ORGANIZATION_OID = '2.5.4.10';
/** Attribute types, by the last arc of their OID 2.5.4.x (RFC 5280 appendix A.1). */
const COMMON_NAME = 3;
const ORGANIZATION_NAME = 10;
const ORGANIZATIONAL_UNIT = 11;
/** Extensions, by the last arc of their OID 2.5.29.x (RFC 5280 section 4.2.1). */
const SUBJECT_KEY_ID = 14;
const ALTERNATIVE_NAMES = 17;
const AUTHORITY_KEY_ID = 35;

/** @param value an object with an ASN.1 schema */
export function extension(extnID: string, critical: boolean, value: object): Der {
  const extnValue = new OctetString(AsnConvert.serialize(value));
  return encode(new Extension({ extnID, critical, extnValue }));
}

/** Extensions of a certificate for TLS clients and servers that may sign nothing else. */
export const TLS_EXTENSIONS: readonly Der[] = leafExtensions([id_kp_serverAuth, id_kp_clientAuth]);

/** The same for a TLS server only. */
export const TLS_SERVER_EXTENSIONS: readonly Der[] = leafExtensions([id_kp_serverAuth]);

function leafExtensions(purposes: readonly string[]): readonly Der[] {
  return [
    extension(id_ce_basicConstraints, true, new BasicConstraints({ cA: false })),
    extension(id_ce_keyUsage, true, new KeyUsage(KeyUsageFlags.digitalSignature)),
    extension(id_ce_extKeyUsage, false, new ExtendedKeyUsage([...purposes])),
  ];
}

/** The marker of a simulated cluster (I11). */
export const SIMULATED_EXTENSION: Der = extension(
  COMMENT_OID,
  false,
  new AttributeValue({ ia5String: 'simulated TEE: no hardware protects this cluster' }),
);

/**
 * Extensions of a CA certificate.
 *
 * @param pathLength CAs that may follow below; undefined sets no limit
 */
export function caExtensions(pathLength: number | undefined): readonly Der[] {
  const limit = pathLength === undefined ? {} : { pathLenConstraint: pathLength };
  const usages = KeyUsageFlags.keyCertSign | KeyUsageFlags.cRLSign;
  return [
    extension(id_ce_basicConstraints, true, new BasicConstraints({ cA: true, ...limit })),
    extension(id_ce_keyUsage, true, new KeyUsage(usages)),
  ];
}

/** An extension that is not critical. */
function usualExtension(last: number, value: Der): Der {
  const id = tlv(TAGS.objectIdentifier, Uint8Array.of(0x55, 0x1d, last));
  return sequence(id, tlv(TAGS.octetString, value));
}

/** Key identifiers of subject and issuer. */
export function keyIdentifiers(subjectKeyId: Uint8Array, issuerKeyId: Uint8Array): readonly Der[] {
  const subject = tlv(TAGS.octetString, subjectKeyId);
  return [usualExtension(SUBJECT_KEY_ID, subject), authorityKeyId(issuerKeyId)];
}

/** The authority key identifier extension. */
export function authorityKeyId(issuerKeyId: Uint8Array): Der {
  return usualExtension(AUTHORITY_KEY_ID, sequence(tlv(TAGS.plain, issuerKeyId)));
}

/** @param number a whole number from 0 */
export function crlNumber(number: number): Der {
  return extension(id_ce_cRLNumber, false, new CRLNumber(number));
}

/** The subject alternative name (SAN) extension of a workload (RFC 5280 section 4.2.1.6). */
export function alternativeNames(
  uri: string | undefined,
  dnsNames: readonly string[],
  ipAddresses: readonly string[],
): Der {
  const names = [
    ...(uri === undefined ? [] : [tlv(TAGS.plain + 6, utf8(uri))]),
    ...dnsNames.map((name) => tlv(TAGS.plain + 2, utf8(name))),
    ...ipAddresses.map((address) => encode(new GeneralName({ iPAddress: plainAddress(address) }))),
  ];
  return usualExtension(ALTERNATIVE_NAMES, sequence(...names));
}

/** Rewrites an IPv6 address without an embedded IPv4 part, which the library misparses. */
function plainAddress(address: string): string {
  return isIPv6(address) ? new URL(`http://[${address}]`).hostname.slice(1, -1) : address;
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

/** A name without an organization, for certificates that carry no trust. */
export function plainName(commonName: string): Der {
  return sequence(attribute(COMMON_NAME, commonName));
}

const PRINTABLE = /^[A-Za-z0-9 '()+,\-./:=?]*$/;

/** Uses the narrowest string type that can hold the text (RFC 5280 section 4.1.2.4). */
function attribute(last: number, text: string): Der {
  const type = tlv(TAGS.objectIdentifier, Uint8Array.of(0x55, 0x04, last));
  const form = PRINTABLE.test(text) ? TAGS.printableString : TAGS.utf8String;
  return tlv(TAGS.set, sequence(type, tlv(form, utf8(text))));
}

/** First byte of a BIT STRING of whole bytes. */
const NO_UNUSED_BITS: Uint8Array = Uint8Array.of(0);

/**
 * Signs a TBSCertificate or TBSCertList with ECDSA and SHA-256 (RFC 5280 sections 4.1.1 and 5.1.1).
 */
export function signedObject(contents: Uint8Array, key: KeyObject): Der {
  const signature = sign('sha256', contents, { key, dsaEncoding: 'der' });
  const bits = tlv(TAGS.bitString, NO_UNUSED_BITS, signature);
  return sequence(contents, ECDSA_WITH_SHA256, bits);
}
