/** DER encoding of certificate names and extensions, with the criticality of RFC 5280. */
import { sign, type KeyObject } from 'node:crypto';
import { DER_TAG, contextTag } from '@witan/attestation';
import { fromHex, objectIdentifier, tlv, utf8, type Der } from '@witan/core';
import { COMMENT_OID } from './marker-names.ts';

/** A SEQUENCE of already encoded parts. */
export function sequence(...parts: readonly Uint8Array[]): Der {
  return tlv(DER_TAG.sequence, ...parts);
}

/** A part under an explicit context-specific tag. */
export function tagged(tagNumber: number, part: Uint8Array): Der {
  return tlv(contextTag(tagNumber), part);
}

/** @param value a whole number from 0, or the DER content bytes of a positive integer */
export function integer(value: number | Uint8Array): Der {
  if (typeof value !== 'number') return tlv(DER_TAG.integer, value);
  const hex = value.toString(16);
  const whole = hex.length % 2 === 0 ? hex : `0${hex}`;
  return tlv(DER_TAG.integer, fromHex(whole >= '8' ? `00${whole}` : whole));
}

/** ECDSA with SHA-256 (RFC 5758 section 3.2), the only signature in use. */
export const ECDSA_WITH_SHA256: Der = sequence(objectIdentifier('1.2.840.10045.4.3.2'));

/** Attribute types, by the last arc of their OID 2.5.4.x (RFC 5280 appendix A.1). */
export const COMMON_NAME = 3;
const KEY_USAGE = 15;
const BASIC_CONSTRAINTS = 19;
const EXTENDED_KEY_USAGE = 37;

const TRUE = tlv(DER_TAG.boolean, Uint8Array.of(0xff));
/** Key usages as BIT STRING contents: the number of unused bits, then the bits. */
const DIGITAL_SIGNATURE = Uint8Array.of(7, 0b1000_0000);
const CERTIFICATE_AND_CRL_SIGNING = Uint8Array.of(1, 0b0000_0110);
const SERVER_AUTH = objectIdentifier('1.3.6.1.5.5.7.3.1');
const CLIENT_AUTH = objectIdentifier('1.3.6.1.5.5.7.3.2');

/** Extensions of a certificate for TLS clients and servers that may sign nothing else. */
export const TLS_EXTENSIONS: readonly Der[] = leafExtensions(SERVER_AUTH, CLIENT_AUTH);

/** The same for a TLS server only. */
export const TLS_SERVER_EXTENSIONS: readonly Der[] = leafExtensions(SERVER_AUTH);

function leafExtensions(...purposes: readonly Der[]): readonly Der[] {
  return [
    extension(BASIC_CONSTRAINTS, sequence(), 'critical'),
    extension(KEY_USAGE, tlv(DER_TAG.bitString, DIGITAL_SIGNATURE), 'critical'),
    extension(EXTENDED_KEY_USAGE, sequence(...purposes)),
  ];
}

/** The marker of a simulated cluster (I11). */
export const SIMULATED_EXTENSION: Der = sequence(
  objectIdentifier(COMMENT_OID),
  tlv(
    DER_TAG.octetString,
    tlv(DER_TAG.ia5String, utf8('simulated TEE: no hardware protects this cluster')),
  ),
);

/**
 * Extensions of a CA certificate.
 *
 * @param pathLength CAs that may follow below; undefined sets no limit
 */
export function caExtensions(pathLength: number | undefined): readonly Der[] {
  const limit = pathLength === undefined ? [] : [integer(pathLength)];
  return [
    extension(BASIC_CONSTRAINTS, sequence(TRUE, ...limit), 'critical'),
    extension(KEY_USAGE, tlv(DER_TAG.bitString, CERTIFICATE_AND_CRL_SIGNING), 'critical'),
  ];
}

export function extension(last: number, value: Der, critical?: 'critical'): Der {
  const id = tlv(DER_TAG.oid, Uint8Array.of(0x55, 0x1d, last));
  return sequence(id, ...(critical === undefined ? [] : [TRUE]), tlv(DER_TAG.octetString, value));
}

/** A name without an organization, for certificates that carry no trust. */
export function plainName(commonName: string): Der {
  return sequence(attribute(COMMON_NAME, commonName));
}

const PRINTABLE = /^[A-Za-z0-9 '()+,\-./:=?]*$/;

/** Uses the narrowest string type that can hold the text (RFC 5280 section 4.1.2.4). */
export function attribute(last: number, text: string): Der {
  const type = tlv(DER_TAG.oid, Uint8Array.of(0x55, 0x04, last));
  const form = PRINTABLE.test(text) ? DER_TAG.printableString : DER_TAG.utf8String;
  return tlv(DER_TAG.set, sequence(type, tlv(form, utf8(text))));
}

/** First byte of a BIT STRING of whole bytes. */
const NO_UNUSED_BITS: Uint8Array = Uint8Array.of(0);

/**
 * Signs a TBSCertificate or TBSCertList with ECDSA and SHA-256 (RFC 5280 sections 4.1.1 and 5.1.1).
 */
export function signedObject(contents: Uint8Array, key: KeyObject): Der {
  const signature = sign('sha256', contents, { key, dsaEncoding: 'der' });
  const bits = tlv(DER_TAG.bitString, NO_UNUSED_BITS, signature);
  return sequence(contents, ECDSA_WITH_SHA256, bits);
}
