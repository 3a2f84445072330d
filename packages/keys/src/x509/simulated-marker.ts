/**
 * Marks the certificates of a cluster that uses the simulated TEE (I11), with an organization name
 * that every certificate viewer shows and a non-critical extension for programs.
 *
 * The extension is a comment with a fixed text. The first release used a custom OID instead, whose
 * 128-bit last arc makes Go unable to parse the certificate.
 */
import { DerReader } from '@witan/attestation';
import { bytesEqual, objectIdentifier } from '@witan/core';
import { SIMULATED_EXTENSION } from './certificate-parts.ts';
import { SIMULATED_ORGANIZATION, SIMULATED_TEE_OID } from './marker-names.ts';
import { readCertificate, type ReadCertificate } from './read-certificate.ts';

const FORMER_MARK = objectIdentifier(SIMULATED_TEE_OID);

/**
 * Whether a certificate says that its cluster uses the simulated TEE, by either mark.
 *
 * @throws KeysError KEYS_CERTIFICATE_UNREADABLE
 */
export function isSimulatedCertificate(certificateDer: Uint8Array): boolean {
  return marks(readCertificate(certificateDer));
}

/** Whether a parsed certificate has either marker. */
export function marks({ certificate, extensions }: ReadCertificate): boolean {
  // Node.js gives no subject for an empty name.
  const attributes = (certificate.subject as string | undefined)?.split(/\n| \+ /) ?? [];
  return extensions.some(isMark) || attributes.includes(`O=${SIMULATED_ORGANIZATION}`);
}

function isMark(extension: Uint8Array): boolean {
  const oid = new DerReader(extension).sequence().any().raw;
  return bytesEqual(oid, FORMER_MARK) || bytesEqual(extension, SIMULATED_EXTENSION);
}
