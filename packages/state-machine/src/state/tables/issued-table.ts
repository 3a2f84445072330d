/**
 * Records of issued certificates, by serial number. The table has two bounds. A record is pruned
 * when the timestamps of the latest 1,024 commands all show that it expired over a day ago, and no
 * record is added above a fixed count.
 *
 * One timestamp is not enough: a host could briefly set its clock forward and make the cluster
 * forget revoked certificates (I5). A single timestamp is used only when the table is full.
 */
import {
  assert,
  badValue,
  readList,
  writeList,
  type CanonicalReader,
  type CanonicalWriter,
  type Slices,
} from '@witan/core';
import { ExpiryQueue } from './expiry-queue.ts';
import { ISSUED_IDENTITY } from './issued-record.ts';
import * as limits from '../../limits.ts';
import { writeIssued, type IssuedIdentity } from '../results.ts';

export class IssuedTable {
  /** Sorted by log index. */
  readonly #records: Map<string, IssuedIdentity> = new Map();
  readonly #recordsMax: number;
  readonly #witnessesMax: number;
  /** Ring buffer of the latest certificates' start times. `#next` is the write position. */
  readonly #witnesses: number[] = [];
  #next = 0;
  /** The same records by expiry, so that no command scans the table. */
  #expiries: ExpiryQueue<IssuedIdentity> = new ExpiryQueue((record) => record.notAfterMs);
  #newestIndex = 0;

  constructor(
    recordsMax: number = limits.ISSUED_MAX,
    witnessesMax: number = limits.ISSUED_WITNESSES,
  ) {
    this.#recordsMax = recordsMax;
    this.#witnessesMax = witnessesMax;
  }

  get size(): number {
    return this.#records.size;
  }

  get(serial: string): IssuedIdentity | undefined {
    return this.#records.get(serial);
  }

  values(): Iterable<IssuedIdentity> {
    return this.#records.values();
  }

  /** Returns true if the table would still be full after pruning at this time. */
  isFullAt(notBeforeMs: number): boolean {
    return this.#records.size >= this.#recordsMax && !this.#hasPrunable(notBeforeMs);
  }

  /** Infinity if the table is empty. */
  get firstExpiryMs(): number {
    for (;;) {
      const first = this.#expiries.peek();
      if (first === undefined) return Infinity;
      if (this.#records.get(first.serial) === first) return first.notAfterMs;
      this.#expiries.take();
    }
  }

  /** Removes a record ahead of its expiry. The queue drops it later. */
  remove(serial: string): void {
    if (!this.#records.delete(serial) || this.#expiries.size <= 2 * this.size) return;
    this.#expiries = new ExpiryQueue((record) => record.notAfterMs);
    for (const record of this.values()) this.#expiries.add(record);
  }

  /** Returns true if the earliest expiry, plus the grace period, has passed at this time. */
  #hasPrunable(timeMs: number): boolean {
    return this.firstExpiryMs < timeMs - limits.ISSUED_GRACE_MS;
  }

  /** Returns the earliest of the recent timestamps, or undefined if there are too few. */
  #witnessed(): number | undefined {
    const isEnough = this.#witnesses.length === this.#witnessesMax;
    return isEnough ? Math.min(...this.#witnesses) : undefined;
  }

  /**
   * Adds a record.
   *
   * @param witnessedMs replaces the table's own timestamps, which `read` cannot restore once
   *   `remove` is in use
   * @returns the expired records that were pruned
   */
  add(record: IssuedIdentity, witnessedMs?: number): readonly IssuedIdentity[] {
    assert(!this.#records.has(record.serial), 'a serial is issued once');
    assert(record.index > this.#newestIndex, 'certificates are recorded in the order of the log');
    const pruned = this.#pruneAt(record.notBeforeMs, witnessedMs);
    assert(this.#records.size < this.#recordsMax, 'the certificate table has room');
    this.#insert(record);
    return pruned;
  }

  #insert(record: IssuedIdentity): void {
    this.#newestIndex = record.index;
    this.#expiries.add(record);
    this.#witnesses[this.#next] = record.notBeforeMs;
    this.#next = (this.#next + 1) % this.#witnessesMax;
    this.#records.set(record.serial, record);
  }

  #pruneAt(notBeforeMs: number, givenMs: number | undefined): readonly IssuedIdentity[] {
    // Fast path: most commands prune nothing and can skip the scan of recent timestamps.
    if (!this.#hasPrunable(notBeforeMs)) return [];
    const witnessedMs = givenMs ?? this.#witnessed();
    const pruned = witnessedMs === undefined ? [] : this.#prune(Math.min(notBeforeMs, witnessedMs));
    const isFull = this.#records.size >= this.#recordsMax;
    return isFull ? [...pruned, ...this.#prune(notBeforeMs)] : pruned;
  }

  /** @returns the pruned records, in log order */
  #prune(timeMs: number): readonly IssuedIdentity[] {
    const pruned: IssuedIdentity[] = [];
    while (this.#hasPrunable(timeMs)) {
      const record = this.#expiries.take();
      assert(record !== undefined, 'what can be pruned is there');
      this.#records.delete(record.serial);
      pruned.push(record);
    }
    return pruned.sort((one, other) => one.index - other.index);
  }

  /** Writes the records as they are at the time of the call. */
  write(writer: CanonicalWriter): Slices {
    return writeList(writer, [...this.#records.values()], writeIssued);
  }

  /**
   * A replica restored from a snapshot must prune at the same commands as the others. The
   * timestamps of the remaining records are enough for that: recent records are pruned only when
   * the table is full, and in that case everything that their timestamps could prune is already
   * gone.
   *
   * @param indexMax the applied index of the snapshot
   * @param table an empty table to fill
   */
  static *read(
    reader: CanonicalReader,
    indexMax: number,
    table: IssuedTable = new IssuedTable(),
  ): Slices<IssuedTable> {
    yield* readList(reader, limits.ISSUED_MAX, (from) => {
      const record = ISSUED_IDENTITY.read(from);
      const ascends = record.index > table.#newestIndex && record.index <= indexMax;
      if (!ascends || table.#records.has(record.serial)) {
        throw badValue('certificate records out of order');
      }
      table.#insert(record);
    });
    return table;
  }
}
