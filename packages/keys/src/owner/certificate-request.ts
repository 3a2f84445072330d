/** Encodes a certificate signing request (RFC 2986). */
import { sign, type KeyObject } from 'node:crypto';
import { DER_TAG, toPem } from '@witan/attestation';
import { objectIdentifier, tlv, utf8 } from '@witan/core';
import { spkiOf } from '../p256.ts';
import {
  ECDSA_WITH_SHA256,
  extension,
  integer,
  plainName,
  sequence,
  tagged,
} from '../x509/certificate-parts.ts';

const EXTENSION_REQUEST = '1.2.840.113549.1.9.14';
const SHA256_WITH_RSA = '1.2.840.113549.1.1.11';
const SUBJECT_ALT_NAME = 17;
const DNS_NAME_TAG = 0x82;
const NULL_TAG = 0x05;
const COMMON_NAME_CHARS_MAX = 64;

/** @param key an EC or RSA private key @param names valid DNS names */
export function certificateRequestPem(key: KeyObject, names: readonly string[]): string {
  const commonName = names.find((name) => name.length <= COMMON_NAME_CHARS_MAX);
  const alternatives = sequence(...names.map((name) => tlv(DNS_NAME_TAG, utf8(name))));
  const extensions = sequence(
    extension(SUBJECT_ALT_NAME, alternatives, commonName ? undefined : 'critical'),
  );
  const contents = sequence(
    integer(0),
    commonName === undefined ? sequence() : plainName(commonName),
    spkiOf(key),
    tagged(0, sequence(objectIdentifier(EXTENSION_REQUEST), tlv(DER_TAG.set, extensions))),
  );
  const algorithm =
    key.asymmetricKeyType === 'rsa'
      ? sequence(objectIdentifier(SHA256_WITH_RSA), tlv(NULL_TAG))
      : ECDSA_WITH_SHA256;
  const signature = tlv(DER_TAG.bitString, Uint8Array.of(0), sign('sha256', contents, key));
  return toPem('CERTIFICATE REQUEST', sequence(contents, algorithm, signature));
}
