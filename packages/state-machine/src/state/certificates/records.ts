/**
 * Adds and removes certificate records. With a CA for each update, every pod renews at every
 * update. A crowded table then derives serial numbers from the key and the generation, so that one
 * record can stand for all the certificates of a key, and they can still be revoked (I17).
 */
import { workloadSerial } from '@witan/manifest';
import type { MutableState } from '../command-type.ts';
import type { IssuedIdentity } from '../results.ts';
import type { PodInstance } from '../tables/volume-table.ts';
import type { StateView } from '../view.ts';
import { CERTIFICATES, incomplete, type CertificatesView, type MeshCa } from './table.ts';

/** A pod that has missed more updates than this begins a new record. */
const GENERATIONS_SKIPPED_MAX = 32;
/** More than the clocks of a healthy cluster differ by. */
const POSTDATED_MS = 3_600_000;

/** Whether an eighth of the records is used. Smaller tables keep a record of each certificate. */
export function isCrowded(view: StateView): boolean {
  return view.issuedCount >= view.certificateLimits.records / 8;
}

/** Whether a certificate was issued while the clock was ahead of this time. */
export function isPostdated(record: IssuedIdentity, nowMs: number): boolean {
  return record.notBeforeMs > nowMs + POSTDATED_MS;
}

/** The records that a full table gives up, because they may take years to expire. */
export function expendableRecords(view: StateView, nowMs: number): readonly IssuedIdentity[] {
  const { cas, mergedFrom } = view.certificates;
  if (!cas.some(({ lastNotBeforeMs }) => lastNotBeforeMs > nowMs + POSTDATED_MS)) return [];
  const activeSince = cas.at(-1)?.sinceIndex ?? 0;
  return [...view.issued()].filter(
    (record) =>
      isPostdated(record, nowMs) &&
      !mergedFrom.has(record.serial) &&
      (view.revocationOf(record) === undefined || record.index < activeSince) &&
      view.volumes.certificateOf(record.serial)?.tokenSha256 === undefined,
  );
}

/** A generation has at most one such CA, so a derived serial number identifies its issuer. */
function isPerUpdate({ isStable, rotation }: MeshCa): boolean {
  return !isStable && rotation === 0;
}

/** The serial number that replaces the leader's random one, if any. */
export function derivedSerial(view: StateView, spkiSha256: string): string | undefined {
  const active = view.certificates.cas.at(-1);
  if (active === undefined || !isPerUpdate(active) || !isCrowded(view)) return undefined;
  const serial = workloadSerial(spkiSha256, view.generation);
  const isUnused = active.prunedUntilMs === 0 && active.records === 'complete';
  return isUnused && view.issuedBySerial(serial) === undefined ? serial : undefined;
}

const lifetimeOf = (record: IssuedIdentity): number => record.notAfterMs - record.notBeforeMs;

/** The key's previous record, if whatever revokes that one would also revoke the new one. */
function predecessorOf(
  view: StateView,
  record: IssuedIdentity,
  instance: PodInstance | undefined,
): IssuedIdentity | undefined {
  const { spkiSha256, generation } = record;
  if (record.serial !== workloadSerial(spkiSha256, generation)) return undefined;
  for (let back = 1; back <= GENERATIONS_SKIPPED_MAX && back < generation; back += 1) {
    const earlier = view.issuedBySerial(workloadSerial(spkiSha256, generation - back));
    if (earlier === undefined) continue;
    const pod = view.volumes.certificateOf(earlier.serial);
    const isAlike =
      earlier.spkiSha256 === spkiSha256 &&
      earlier.workload === record.workload &&
      pod?.ordinal === instance?.ordinal &&
      pod?.tokenSha256 === instance?.tokenSha256 &&
      lifetimeOf(earlier) === lifetimeOf(record) &&
      earlier.notAfterMs <= record.notAfterMs;
    return isAlike && view.revocationOf(earlier) === undefined ? earlier : undefined;
  }
  return undefined;
}

/** A certificate that a later record stands for. The pod may have skipped its generation. */
interface Merged {
  /** The position of its issuer in `cas`. */
  readonly issuer: number;
  readonly serial: string;
  /** An upper bound. */
  readonly notAfterMs: number;
}

export function* mergedInto(table: CertificatesView, record: IssuedIdentity): Iterable<Merged> {
  const first = table.mergedFrom.get(record.serial);
  if (first === undefined) return;
  for (let issuer = table.issuerOf(record) - 1; ; issuer -= 1) {
    const ca = table.cas[issuer];
    if (ca === undefined || ca.generation < first) return;
    if (!isPerUpdate(ca)) continue;
    const serial = workloadSerial(record.spkiSha256, ca.generation);
    yield { issuer, serial, notAfterMs: ca.lastNotBeforeMs + lifetimeOf(record) };
  }
}

/** @param expendable from `expendableRecords`, if the table is full */
export function addRecord(
  { issued, unrenewed, volumes, sections }: MutableState,
  view: StateView,
  record: IssuedIdentity,
  {
    instance,
    expendable,
  }: { instance?: PodInstance | undefined; expendable: readonly IssuedIdentity[] },
): void {
  const table = sections.table(CERTIFICATES);
  const forget = ({ serial }: IssuedIdentity): void => {
    issued.remove(serial);
    volumes.pruneCertificate(serial);
    table.lostNames.delete(serial);
    table.mergedFrom.delete(serial);
  };
  for (const one of expendable) {
    const isRevoked = view.revocationOf(one) !== undefined;
    table.updateIssuer(one, (ca) =>
      isRevoked ? { ...ca, records: 'distrusted' } : incomplete(ca),
    );
    forget(one);
  }
  const earlier = table.isEmpty ? undefined : predecessorOf(view, record, instance);
  if (earlier !== undefined) {
    table.mergedFrom.set(record.serial, table.mergedFrom.get(earlier.serial) ?? earlier.generation);
    forget(earlier);
  }
  if (earlier !== undefined || expendable.length > 0) unrenewed.forget();
  for (const one of unrenewed.add(record, issued, table.isEmpty ? undefined : table.witnessedMs)) {
    table.pruned(one, view.revocationOf(one) !== undefined);
    forget(one);
  }
  const { serial, workload } = record;
  if (instance) volumes.addCertificate({ serial, workload, ...instance, revokedAtMs: undefined });
  if (table.isEmpty) return;
  table.signed(record);
  table.witness(record.notBeforeMs, view.certificateLimits.witnesses);
}
