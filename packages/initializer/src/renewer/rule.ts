/** Decides whether and when a pod renews its certificate. It reads no clock and sets no timer. */
import { X509Certificate } from 'node:crypto';
import type { Trust } from '@witan/client';
import { bytesEqual } from '@witan/core';

/** A certificate of seven days therefore always has six left when the Coordinators fail. */
const AGE_MS_MAX = 86_400_000;
const AGE_MS_MIN = 500;
/** To a pod whose clock is ahead, every new certificate can look almost expired. */
const LIFETIME_SHARE_MIN = 0.001;

/** The validity period of a certificate, in Unix milliseconds. */
export interface Validity {
  readonly notBefore: number;
  readonly notAfter: number;
}

/** What a pod knows about its certificate. */
export interface Held {
  /** Unknown if another process obtained the certificate. */
  readonly generation: number | undefined;
  /** `keeps.tag` of the bundle that came with the certificate. */
  readonly issuedTag: string | undefined;
  /** Whether the newest bundle revokes it. */
  readonly isRevoked: boolean;
}

type Bundle = Pick<Trust, 'version' | 'keeps' | 'meshCas'>;

export function isValidAt({ notBefore, notAfter }: Validity, now: number): boolean {
  return notBefore <= now && now < notAfter;
}

/** How long to keep a new certificate: two thirds of its remaining time, and at most a day. */
export function renewAfterMs({ notBefore, notAfter }: Validity, receivedAt: number): number {
  const leastMs = Math.max(AGE_MS_MIN, (notAfter - notBefore) * LIFETIME_SHARE_MIN);
  return Math.min(AGE_MS_MAX, Math.max(leastMs, ((notAfter - receivedAt) * 2) / 3));
}

/** Whether the wall clock calls for a renewal, also after it has jumped either way. */
export function isDueAt(validity: Validity, receivedAt: number, now: number): boolean {
  return now < validity.notBefore || now >= receivedAt + renewAfterMs(validity, receivedAt);
}

/** Whether the bundle's change from `before` to `after` requires a new certificate. */
export function mustRenew(held: Held, before: Bundle, after: Bundle): boolean {
  // After a restore, a cluster can reach the same version again with another CA.
  const isNew =
    after.version !== before.version ||
    after.keeps?.tag !== before.keeps?.tag ||
    !isSame(after.meshCas, before.meshCas);
  return isNew && !mayKeep(held, after);
}

function mayKeep({ generation, issuedTag, isRevoked }: Held, { keeps }: Bundle): boolean {
  if (keeps === undefined || generation === undefined) return false;
  return keeps.tag === issuedTag && generation >= keeps.generation && !isRevoked;
}

/** Whether a CRL contains the certificate's serial number, which is too long to occur by chance. */
export function isListed(certificate: Uint8Array, lists: readonly Uint8Array[]): boolean {
  const serial = Buffer.from(new X509Certificate(certificate).serialNumber, 'hex');
  return lists.some((list) => Buffer.from(list).includes(serial));
}

function isSame(one: readonly Uint8Array[], other: readonly Uint8Array[]): boolean {
  const pairs = one.map((bytes, at) => [bytes, other[at]] as const);
  return (
    one.length === other.length &&
    pairs.every(([left, right]) => right !== undefined && bytesEqual(left, right))
  );
}
