/** Decides which mesh CAs get a CRL, and what each one lists. */
import type { Slices, UnixMillis } from '@witan/core';
import {
  mergedInto,
  type CertificatesView,
  type IssuedIdentity,
  type MeshCa,
  type StateView,
} from '@witan/state-machine';
import { CLOCK_SKEW_MS, type ListEntry } from './signed-lists.ts';

/** Size of one CRL entry: a 16-byte serial number, a time, and DER overhead. */
const ENTRY_BYTES = 37;
/** Size of an empty CRL. */
export const LIST_BYTES: number = 400;
/** Expired entries leave together, so that the lists change rarely, and alike on all replicas. */
const EXPIRY_STEP_MS = 3_600_000;
/** Pods may not have loaded the successors of these latest CAs' certificates yet. */
const RECENT_CAS = 8;
/** A list with more than this part of the budget does not displace smaller ones. */
const LARGE_SHARE = 1 / 16;

/** Far more entries than all lists hold. Beyond them, the CAs concerned get no list (I10). */
const MERGED_MAX = 400_000;
/** Records and merged certificates in one slice. */
const SLICE = 4096;

/** A revoked certificate. */
export interface RevokedIdentity extends IssuedIdentity {
  /** The leader's clock at the revocation. */
  readonly revokedAt: UnixMillis;
}

/** A mesh CA whose certificates may still be in use. */
export interface Issuer {
  readonly ca: MeshCa;
  /** Whether it is the active or the next CA. */
  readonly isCurrent: boolean;
  readonly entries: ListEntry[];
  /** The latest expiry of an unrevoked certificate that has a record of its own. */
  neededUntilMs: number;
  /** The latest expiry of a certificate that may be revoked, but has left `entries`. */
  unlistedUntilMs: number;
  /** Whether `entries` may lack a revoked certificate. */
  isOmitted: boolean;
}

/** The result is void if the manifest, the CAs or the revocations change between two slices. */
export function* revokedByIssuer(
  view: StateView,
  table: CertificatesView,
  nowMs: number,
  mergedMax: number = MERGED_MAX,
): Slices<{ readonly issuers: readonly Issuer[]; readonly revoked: readonly RevokedIdentity[] }> {
  const { cas, prepared } = table;
  const issuers = [...cas, ...(prepared ? [prepared] : [])].map((ca, at): Issuer => {
    const neededUntilMs = at >= cas.length - RECENT_CAS ? Number.MAX_SAFE_INTEGER : 0;
    return {
      ca,
      isCurrent: at >= cas.length - 1,
      entries: [],
      neededUntilMs,
      unlistedUntilMs: ca.unlistedUntilMs,
      isOmitted: ca.records === 'distrusted',
    };
  });
  const records = [...view.issued()];
  let [mergedLeft, omittedFrom] = [mergedMax, Infinity];
  // One replica's clock is not enough to take an entry off a list (I5).
  const agreedMs = Math.min(nowMs - CLOCK_SKEW_MS, table.witnessedMs);
  const cutMs = Math.floor(agreedMs / EXPIRY_STEP_MS) * EXPIRY_STEP_MS;
  const list = (issuer: Issuer | undefined, entry: ListEntry, notAfterMs: number): void => {
    if (issuer === undefined) return;
    if (notAfterMs >= cutMs) issuer.entries.push(entry);
    else issuer.unlistedUntilMs = Math.max(issuer.unlistedUntilMs, notAfterMs);
  };
  const revoked: RevokedIdentity[] = [];
  let steps = 0;
  for (const record of records) {
    if (++steps % SLICE === 0) yield;
    const issuer = issuers[table.issuerOf(record)];
    if (issuer === undefined) continue;
    const revokedAt = view.revocationOf(record)?.timeMs ?? table.lostNames.get(record.serial);
    if (revokedAt === undefined) {
      issuer.neededUntilMs = Math.max(issuer.neededUntilMs, record.notAfterMs);
      continue;
    }
    if (record.notAfterMs > nowMs) revoked.push({ ...record, revokedAt });
    list(issuer, { serial: record.serial, revokedAt }, record.notAfterMs);
    if (mergedLeft <= 0) {
      omittedFrom = Math.min(omittedFrom, table.mergedFrom.get(record.serial) ?? Infinity);
      continue;
    }
    for (const { issuer: at, serial, notAfterMs } of mergedInto(table, record)) {
      if (++steps % SLICE === 0) yield;
      list(issuers[at], { serial, revokedAt }, notAfterMs);
      if (notAfterMs >= cutMs) mergedLeft -= 1;
    }
  }
  for (const [at, one] of issuers.entries()) {
    // A full table may have given up a revoked record during the scan.
    one.isOmitted ||= table.cas[at]?.records === 'distrusted';
    one.isOmitted ||= !one.isCurrent && one.ca.generation >= omittedFrom;
  }
  const inUse = issuers.filter(({ ca, isCurrent }) => isCurrent || ca.lastNotAfterMs > nowMs);
  return { issuers: inUse, revoked };
}

/** In the order of revocation, so that an update changes a list in few places. */
export function entriesOf({ entries }: Issuer): readonly ListEntry[] {
  return entries.toSorted((one, other) => one.revokedAt - other.revokedAt);
}

/** Prefers the current CAs, then those that are needed longest, and takes large lists last. */
export function withinBudget(issuers: readonly Issuer[], bytesMax: number): readonly Issuer[] {
  const sizeOf = ({ entries }: Issuer): number => LIST_BYTES + entries.length * ENTRY_BYTES;
  const excessOf = (issuer: Issuer): number => Math.max(0, sizeOf(issuer) - bytesMax * LARGE_SHARE);
  const ranked = issuers.toSorted(
    (one, other) =>
      Number(other.isCurrent) - Number(one.isCurrent) ||
      excessOf(one) - excessOf(other) ||
      other.neededUntilMs - one.neededUntilMs ||
      other.ca.sinceIndex - one.ca.sinceIndex,
  );
  let left = bytesMax;
  const kept = new Set<Issuer>();
  for (const issuer of ranked) {
    if (issuer.isOmitted || sizeOf(issuer) > left) continue;
    left -= sizeOf(issuer);
    kept.add(issuer);
  }
  return issuers.filter((issuer) => kept.has(issuer));
}
