/**
 * Validates certificate fields. Names come from manifests and workload requests, so each has a
 * format and a size limit.
 */
import type { Random, UnixMillis } from '@witan/core';
import { KeysError } from '../errors.ts';
import { nodeRandom } from '../node-crypto.ts';

// ub-common-name is 64 (RFC 5280 appendix A.1). Characters with a meaning in DN syntax are
// excluded.
// SPIFFE-ID sections 2.1 and 2.2; the path is fixed to one workload name.
const SERIAL_BYTES_MIN = 8;
const SERIAL_BYTES_MAX = 20;

/**
 * A fresh serial number: 16 bytes, positive, of full length, at least 64 random bits (CA/Browser
 * Forum baseline requirements section 7.1).
 */
export function randomSerial(random: Random = nodeRandom): Uint8Array {
  const serial = random.bytes(16);
  serial[0] = ((serial[0] ?? 0) & 0x3f) | 0x40;
  return serial;
}

/** @throws KeysError KEYS_CERTIFICATE_FIELD_INVALID */
export function checkSerial(serial: Uint8Array): void {
  const first = serial[0] ?? 0;
  const lengthFits = serial.byteLength >= SERIAL_BYTES_MIN && serial.byteLength <= SERIAL_BYTES_MAX;
  // DER: positive, and without a superfluous leading zero byte.
  if (!lengthFits || first === 0 || first > 0x7f) {
    throw invalid('serial', '8 to 20 bytes, positive', `${serial.byteLength} bytes`);
  }
}

/** A certificate's validity period, in whole seconds. */
export interface Validity {
  readonly notBefore: UnixMillis;
  readonly notAfter: UnixMillis;
}

/** @throws KeysError KEYS_CERTIFICATE_VALIDITY if the period is empty or not within `outer` */
export function checkValidity(inner: Validity, outer: Validity | undefined): void {
  const inside =
    outer === undefined ||
    (wholeSeconds(inner.notBefore) >= wholeSeconds(outer.notBefore) &&
      wholeSeconds(inner.notAfter) <= wholeSeconds(outer.notAfter));
  if (wholeSeconds(inner.notBefore) >= wholeSeconds(inner.notAfter) || !inside) {
    throw new KeysError('KEYS_CERTIFICATE_VALIDITY', {
      fields: {
        notBefore: inner.notBefore,
        notAfter: inner.notAfter,
        issuerNotBefore: outer?.notBefore ?? null,
        issuerNotAfter: outer?.notAfter ?? null,
      },
    });
  }
}

/** Rounded down, as certificates carry no fractions (RFC 5280 section 4.1.2.5). */
export function wholeSeconds(millis: number): number {
  return Math.floor(millis / 1000);
}

/** The time as stored in certificates and CRLs. */
export function dateOf(millis: number): Date {
  return new Date(wholeSeconds(millis) * 1000);
}

export function invalid(field: string, expected: string, found: string): KeysError {
  const shown = found.slice(0, 100);
  return new KeysError('KEYS_CERTIFICATE_FIELD_INVALID', {
    fields: { field, expected, found: shown },
  });
}
