/**
 * Revoked certificates. When a manifest removes a workload or narrows its reference values, all of
 * its earlier certificates are revoked. Revocations are stored by workload and log index; the
 * serial numbers are derived from the certificate records.
 */
import {
  badValue,
  field,
  type CanonicalReader,
  type CanonicalWriter,
  type UnixMillis,
} from '@witan/core';
import * as limits from '../../limits.ts';
import type { IssuedIdentity } from '../results.ts';

/** Revokes one workload's certificates up to a log index. */
export interface Revocation {
  readonly workload: string;
  /** Certificates recorded below this log index are revoked. */
  readonly beforeIndex: number;
  /** The clock of the leader that set the manifest. */
  readonly timeMs: UnixMillis;
}

const REVOCATION = field.struct<Revocation>({
  workload: field.text(limits.WORKLOAD_NAME_BYTES_MAX),
  beforeIndex: field.u64,
  timeMs: field.time,
});

export class Revocations {
  readonly #byWorkload = new Map<string, Revocation>();
  #number = 0;

  /** The CRL number. Increases with every change. */
  get number(): number {
    return this.#number;
  }

  /** Counts a revocation that is stored elsewhere. */
  countChange(): void {
    this.#number += 1;
  }

  values(): Iterable<Revocation> {
    return this.#byWorkload.values();
  }

  of(record: Pick<IssuedIdentity, 'workload' | 'index'>): Revocation | undefined {
    const found = this.#byWorkload.get(record.workload);
    return found !== undefined && record.index < found.beforeIndex ? found : undefined;
  }

  /**
   * @param workloads the workloads that a manifest removed or narrowed
   * @param issued all certificate records; revocations that match none of them are dropped
   */
  revoke(
    workloads: readonly string[],
    at: { readonly index: number; readonly timeMs: UnixMillis },
    issued: Iterable<IssuedIdentity>,
  ): void {
    if (workloads.length === 0) return;
    for (const workload of workloads.toSorted()) {
      this.#byWorkload.delete(workload);
      this.#byWorkload.set(workload, { workload, beforeIndex: at.index, timeMs: at.timeMs });
    }
    const held = new Set<string>();
    for (const record of issued) {
      if (this.of(record) !== undefined) held.add(record.workload);
    }
    for (const workload of this.#byWorkload.keys()) {
      if (!held.has(workload)) this.#byWorkload.delete(workload);
    }
    this.#number += 1;
  }

  write(writer: CanonicalWriter): void {
    writer.u64(this.#number).list([...this.#byWorkload.values()], REVOCATION.write);
  }

  static read(reader: CanonicalReader): Revocations {
    const revocations = new Revocations();
    revocations.#number = reader.u64();
    for (const revocation of reader.list(limits.ISSUED_MAX, REVOCATION.read)) {
      const { workload } = revocation;
      if (revocations.#byWorkload.has(workload)) throw badValue('a workload revoked twice');
      revocations.#byWorkload.set(workload, revocation);
    }
    return revocations;
  }
}
