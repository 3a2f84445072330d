/**
 * Caches signed CRLs. A state may have a hundred CAs with valid certificates, but a change affects
 * few of them, so only their CRLs are signed again.
 */
import { hash } from 'node:crypto';
import { unixMillis, type UnixMillis } from '@witan/core';
import { createRevocationList, type CertificateSigner } from '@witan/keys';

/** A day longer than any leaf lives, so that the oldest list here outlives a new certificate. */
const LIST_LIFETIME_MS = 31 * 24 * 3_600_000;
/** A replica keeps an unchanged list this long, and so does a pod. */
export const REUSED_MS_MAX: number = 12 * 3_600_000;
/** CRLs are backdated for verifiers whose clocks are behind. */
export const CLOCK_SKEW_MS: number = 5 * 60_000;

/** A revoked certificate, with its serial number in hex. */
export interface ListEntry {
  readonly serial: string;
  readonly revokedAt: UnixMillis;
}

/** The contents of a requested CRL. */
export interface WantedList {
  /** Identifies the CA within the cluster, and `unlistedUntilMs`. */
  readonly name: string;
  readonly revoked: readonly ListEntry[];
  /** Revoked certificates that expire up to this time may be missing. */
  readonly unlistedUntilMs?: number;
  /** The CRL number, which never decreases. */
  readonly number: number;
  readonly now: number;
  /** Gives the CA; called only where a new list is signed. */
  readonly issuer: () => CertificateSigner;
}

interface SignedList {
  readonly content: string;
  readonly atMs: number;
  readonly der: Uint8Array;
}

/** The revocation lists that one replica has signed for one cluster. */
export class SignedLists {
  #lists = new Map<string, SignedList>();

  /** Returns the CRL, signing a new one if its contents changed or it is half a day old. */
  get({ name, revoked, number, now, issuer, unlistedUntilMs = 0 }: WantedList): Uint8Array {
    const content = contentOf(revoked);
    const known = this.#lists.get(name);
    const ageMs = now - (known?.atMs ?? 0);
    if (known?.content === content && ageMs >= 0 && ageMs < REUSED_MS_MAX) return known.der;
    // Certificates count in seconds.
    const completeFrom = unixMillis((Math.floor(unlistedUntilMs / 1000) + 1) * 1000);
    const der = createRevocationList({
      issuer: issuer(),
      number,
      // A list is never valid at a time at which a certificate that it lacks is valid.
      thisUpdate: unixMillis(Math.max(now - CLOCK_SKEW_MS, completeFrom)),
      nextUpdate: unixMillis(Math.max(now, completeFrom) + LIST_LIFETIME_MS),
      ...(unlistedUntilMs > 0 && { completeFrom }),
      revoked: revoked.map(({ serial, revokedAt }) => ({
        serial: Buffer.from(serial, 'hex'),
        revokedAt,
      })),
    });
    this.#lists.set(name, { content, atMs: now, der });
    return der;
  }

  /** Forgets the lists of CAs that are not among these. */
  keep(names: ReadonlySet<string>): void {
    this.#lists = new Map([...this.#lists].filter(([name]) => names.has(name)));
  }
}

function contentOf(revoked: readonly ListEntry[]): string {
  return hash('sha256', revoked.map(({ serial, revokedAt }) => `${serial}/${revokedAt}`).join());
}
