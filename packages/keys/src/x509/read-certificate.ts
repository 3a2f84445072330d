/** Parses certificates with OpenSSL, and finds the parts that it does not expose as DER. */
import { X509Certificate } from 'node:crypto';
import { DER_TAG, DerReader, contextTag } from '@witan/attestation';
import { KeysError } from '../errors.ts';

/** Largest certificate that is read, in bytes. */
const CERTIFICATE_BYTES_MAX = 64 * 1024;
/** Serial number, signature algorithm, issuer and validity. */
const FIELDS_BEFORE_SUBJECT = 4;

/** A certificate with the DER of its subject and of each extension. */
export interface ReadCertificate {
  readonly certificate: X509Certificate;
  readonly subject: Uint8Array;
  readonly extensions: readonly Uint8Array[];
}

/** @throws KeysError KEYS_CERTIFICATE_UNREADABLE */
export function readCertificate(certificateDer: Uint8Array): ReadCertificate {
  try {
    if (certificateDer.byteLength > CERTIFICATE_BYTES_MAX) {
      throw new TypeError('too long');
    }
    const der = Uint8Array.from(certificateDer);
    return { ...partsOf(der), certificate: new X509Certificate(der) };
  } catch (cause) {
    throw new KeysError('KEYS_CERTIFICATE_UNREADABLE', {
      fields: { byteLength: certificateDer.byteLength },
      cause,
    });
  }
}

/** Not `parseCertificate`, which refuses the OID of the first release's simulation marker. */
function partsOf(der: Uint8Array): Omit<ReadCertificate, 'certificate'> {
  const fields = new DerReader(der).sequence().sequence();
  fields.optional(contextTag(0));
  for (let count = 0; count < FIELDS_BEFORE_SUBJECT; count += 1) fields.any();
  const subject = fields.value(DER_TAG.sequence).raw;
  while (!fields.atEnd && fields.peek() !== contextTag(3)) fields.any();
  const list = fields.optionalInside(contextTag(3))?.sequence();
  const extensions: Uint8Array[] = [];
  while (list?.atEnd === false) extensions.push(list.value(DER_TAG.sequence).raw);
  return { subject, extensions };
}

/** A certificate's DER SubjectPublicKeyInfo, with the point encoded as in the certificate. */
export function spkiOfCertificate({ publicKey }: X509Certificate): Uint8Array<ArrayBuffer> {
  return Uint8Array.from(publicKey.export({ format: 'der', type: 'spki' }));
}
