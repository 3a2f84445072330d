/**
 * Certificate revocation lists (CRLs, RFC 5280 section 5), one per CA. Any replica can sign one on
 * demand. Two CRLs of the same state differ only in time and in the randomness of their signatures.
 *
 * A workload controls how many certificates it has, so encoding is linear in the number of entries
 * and cheap per entry (I10).
 */
import { derTime, type Der, type UnixMillis } from '@witan/core';
import { authorityKeyId, crlNumber, expiredCertsOnCrl } from './issuer-parts.ts';
import type { CertificateSigner } from './sign-certificate.ts';
import { checkSerial, checkValidity, dateOf } from './certificate-fields.ts';
import { ECDSA_WITH_SHA256, integer, sequence, signedObject, tagged } from './certificate-parts.ts';

/** One entry. */
export interface RevokedCertificate {
  /** 8 to 20 bytes, positive. */
  readonly serial: Uint8Array;
  readonly revokedAt: UnixMillis;
}

/** Fields of a CRL. */
export interface RevocationListRequest {
  readonly issuer: CertificateSigner;
  /** CRL number: a non-negative integer that never decreases (RFC 5280 section 5.2.3). */
  readonly number: number;
  readonly thisUpdate: UnixMillis;
  readonly nextUpdate: UnixMillis;
  /** Revoked certificates that expire before this time may be missing. */
  readonly completeFrom?: UnixMillis;
  readonly revoked: readonly RevokedCertificate[];
}

/**
 * Creates a CA's CRL.
 *
 * @returns DER: about 35 bytes for each entry
 * @throws KeysError KEYS_CERTIFICATE_FIELD_INVALID for a serial, KEYS_CERTIFICATE_VALIDITY if
 *   nextUpdate is not later than thisUpdate
 */
export function createRevocationList(request: RevocationListRequest): Der {
  const { issuer, number, thisUpdate, nextUpdate, completeFrom, revoked } = request;
  const scope = completeFrom === undefined ? [] : [expiredCertsOnCrl(dateOf(completeFrom))];
  checkValidity({ notBefore: thisUpdate, notAfter: nextUpdate }, undefined);
  return signedObject(
    sequence(
      VERSION,
      ECDSA_WITH_SHA256,
      issuer.name,
      derTime(dateOf(thisUpdate)),
      derTime(dateOf(nextUpdate)),
      // Absent where nothing is revoked (RFC 5280 section 5.1.2.6).
      ...(revoked.length === 0 ? [] : [entriesOf(revoked)]),
      tagged(0, sequence(authorityKeyId(issuer.keyId), crlNumber(number), ...scope)),
    ),
    issuer.key,
  );
}

/** CRL version 2, encoded as 1 (RFC 5280 section 5.1.2.1). */
const VERSION: Der = integer(1);

function entriesOf(revoked: readonly RevokedCertificate[]): Der {
  // Entries usually share their revocation time and serial length, so the common bytes are encoded
  // once.
  const common = new Map<string, { readonly head: Uint8Array; readonly time: Uint8Array }>();
  const parts: Uint8Array[] = [];
  for (const { serial, revokedAt } of revoked) {
    checkSerial(serial);
    const date = dateOf(revokedAt);
    const name = `${serial.byteLength} ${date.getTime()}`;
    const { head, time } = common.get(name) ?? aroundSerial(serial, date);
    common.set(name, { head, time });
    parts.push(head, serial, time);
  }
  // Concatenate first: there can be more parts than a call can take arguments.
  return sequence(new Uint8Array(Buffer.concat(parts)));
}

/** The bytes before and after the serial in an entry. */
function aroundSerial(
  serial: Uint8Array,
  date: Date,
): { readonly head: Uint8Array; readonly time: Uint8Array } {
  const revokedAt = derTime(date);
  const entry = sequence(integer(serial), revokedAt);
  const headBytes = entry.byteLength - serial.byteLength - revokedAt.byteLength;
  return { head: entry.subarray(0, headBytes), time: revokedAt };
}
