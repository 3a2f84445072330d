/**
 * A cache of the workloads that still hold a certificate issued before a rotation step. Clients
 * poll for this, so it is updated incrementally. It is derived from the certificate records and is
 * not part of snapshots. Commands never depend on it: they scan all records (`unrenewedSince`).
 */
import type { IssuedTable } from './issued-table.ts';
import type { IssuedIdentity } from '../results.ts';
import type { StateView } from '../view.ts';

/** The keys whose latest valid certificate was issued before a rotation step. */
export interface HoldersLeft {
  readonly count: number;
  /** The workloads that own these keys, sorted by name. */
  readonly workloads: readonly string[];
}

/** Read access to the cache. */
export interface UnrenewedView {
  /**
   * Returns the keys whose latest valid, unrevoked certificate was issued before a rotation step.
   *
   * @param sinceIndex log index of the step
   */
  holdersLeft(sinceIndex: number, nowMs: number): HoldersLeft;
}

type Source = Pick<StateView, 'issued' | 'revocationOf'>;

/** Tracks the remaining holders for each rotation step as certificates are issued. */
export class UnrenewedCertificates implements UnrenewedView {
  readonly #source: Source;
  #left: LeftOf | undefined;

  constructor(source: Source) {
    this.#source = source;
  }

  /** Adds a certificate to `table` and updates the cache. @returns the pruned records */
  add(record: IssuedIdentity, table: IssuedTable, witnessedMs?: number): readonly IssuedIdentity[] {
    const pruned = table.add(record, witnessedMs);
    if (this.#left?.changed(record, pruned) === false) this.#left = undefined;
    return pruned;
  }

  /**
   * Invalidates the cache after a rotation step, or after a command that may revoke certificates.
   */
  forget(): void {
    this.#left = undefined;
  }

  holdersLeft(sinceIndex: number, nowMs: number): HoldersLeft {
    const known = this.#left;
    // If the clock went backwards, expired certificates may be valid again.
    const isFit = known !== undefined && known.sinceIndex === sinceIndex && known.atMs <= nowMs;
    this.#left = isFit ? known : new LeftOf(this.#source, sinceIndex, nowMs);
    return this.#left.at(nowMs);
  }
}

/** The holders that block one rotation step. The set shrinks as certificates renew or expire. */
class LeftOf {
  readonly sinceIndex: number;
  /** The latest time that was queried. */
  atMs: number;
  readonly #byKey = new Map<string, IssuedIdentity>();
  /** Sorted by expiry, latest first. */
  readonly #byExpiry: IssuedIdentity[];
  readonly #countOf = new Map<string, number>();
  /** For every key, including those that block nothing: its latest record and number of records. */
  readonly #ofKey = new Map<string, { readonly newest: number; readonly count: number }>();

  constructor(source: Source, sinceIndex: number, nowMs: number) {
    this.sinceIndex = sinceIndex;
    this.atMs = nowMs;
    for (const record of source.issued()) {
      this.#byKey.set(record.spkiSha256, record);
      this.#came(record);
    }
    for (const [key, record] of this.#byKey) {
      const isValid = record.notAfterMs > nowMs && source.revocationOf(record) === undefined;
      if (isValid && record.index < sinceIndex) this.#count(record, 1);
      else this.#byKey.delete(key);
    }
    this.#byExpiry = [...this.#byKey.values()].toSorted((a, b) => b.notAfterMs - a.notAfterMs);
  }

  at(nowMs: number): HoldersLeft {
    this.atMs = nowMs;
    for (;;) {
      const next = this.#byExpiry.at(-1);
      if (next === undefined || next.notAfterMs > nowMs) break;
      this.#byExpiry.pop();
      this.#drop(next);
    }
    return { count: this.#byKey.size, workloads: [...this.#countOf.keys()].toSorted() };
  }

  /** @returns false if the set must be rebuilt from all records */
  changed(record: IssuedIdentity, pruned: readonly IssuedIdentity[]): boolean {
    let isBack = false;
    for (const one of pruned) {
      this.#drop(one);
      isBack = this.#went(one) || isBack;
    }
    const renewed = this.#byKey.get(record.spkiSha256);
    if (renewed !== undefined) this.#drop(renewed);
    this.#came(record);
    return !isBack;
  }

  #came({ spkiSha256, index }: IssuedIdentity): void {
    const count = (this.#ofKey.get(spkiSha256)?.count ?? 0) + 1;
    this.#ofKey.set(spkiSha256, { newest: index, count });
  }

  /** @returns true if a key's latest record was pruned while an older, longer-lived one remains */
  #went({ spkiSha256, index }: IssuedIdentity): boolean {
    const { newest = 0, count = 0 } = this.#ofKey.get(spkiSha256) ?? {};
    if (count > 1) this.#ofKey.set(spkiSha256, { newest, count: count - 1 });
    else this.#ofKey.delete(spkiSha256);
    return count > 1 && index === newest;
  }

  #drop(record: IssuedIdentity): void {
    if (this.#byKey.get(record.spkiSha256) !== record) return;
    this.#byKey.delete(record.spkiSha256);
    this.#count(record, -1);
  }

  #count({ workload }: IssuedIdentity, by: 1 | -1): void {
    const count = (this.#countOf.get(workload) ?? 0) + by;
    if (count === 0) this.#countOf.delete(workload);
    else this.#countOf.set(workload, count);
  }
}
