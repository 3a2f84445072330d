/** Rules of RFC 5280 that apply to both AMD's and Intel's certificate chains. */
import type { Certificate } from './certificate.ts';
import { EXTENSION_OID, KEY_USAGE, unknownCritical } from './extension.ts';

/** Extensions whose meaning is checked, or that restrict nothing which matters in these chains. */
const KNOWN_EXTENSIONS: readonly string[] = [
  EXTENSION_OID.basicConstraints,
  EXTENSION_OID.keyUsage,
  EXTENSION_OID.subjectKeyIdentifier,
  EXTENSION_OID.authorityKeyIdentifier,
  EXTENSION_OID.crlDistributionPoints,
];

/** Whether a certificate is that of a CA which may have `following` CAs below it. */
export function mayIssue(certificate: Certificate, following: number): boolean {
  const constraints = certificate.basicConstraints;
  if (constraints === undefined || !constraints.ca) return false;
  if ((constraints.pathLength ?? following) < following) return false;
  return certificate.keyUsage === undefined || (certificate.keyUsage & KEY_USAGE.keyCertSign) !== 0;
}

/** The object identifier of the first critical extension that the verifiers do not know. */
export function unknownExtensionIn(certificates: readonly Certificate[]): string | undefined {
  return certificates
    .map(({ extensions }) => unknownCritical(extensions, KNOWN_EXTENSIONS))
    .find((oid) => oid !== undefined);
}
