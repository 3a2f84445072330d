/**
 * The identity in a workload certificate. All pods of a workload share one SPIFFE ID; a StatefulSet
 * member also has its ordinal in the subject, as `OU=ordinal-N`.
 */
import type { X509Certificate } from 'node:crypto';

/** Who holds a workload certificate. */
export interface WorkloadIdentity {
  /** `spiffe://TRUST-DOMAIN/workload/NAME`. */
  readonly spiffeId: string;
  readonly workload: string;
  /** Undefined if the certificate was issued without an ordinal. */
  readonly ordinal: number | undefined;
}

const URI_NAME = /^URI:(spiffe:\/\/[a-z0-9._-]+\/workload\/([A-Za-z0-9._-]+))$/;
const ORDINAL_UNIT = /^OU=ordinal-(0|[1-9][0-9]{0,9})$/m;

/**
 * Reads the identity without verifying the certificate.
 *
 * @returns undefined unless the certificate has exactly one URI, which is a workload's SPIFFE ID
 */
export function workloadIdentityOf(certificate: X509Certificate): WorkloadIdentity | undefined {
  // Node escapes commas inside names, and line breaks inside the subject's attributes.
  const uris = (certificate.subjectAltName ?? '').split(', ').filter((n) => n.startsWith('URI:'));
  const [, spiffeId, workload] = URI_NAME.exec(uris.length === 1 ? (uris[0] ?? '') : '') ?? [];
  if (spiffeId === undefined || workload === undefined) return undefined;
  const digits = ORDINAL_UNIT.exec(certificate.subject)?.[1];
  return { spiffeId, workload, ordinal: digits === undefined ? undefined : Number(digits) };
}
