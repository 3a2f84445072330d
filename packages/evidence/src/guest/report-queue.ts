/**
 * Keeps one report in flight, and lets all waiting callers share the next one. Hardware makes
 * reports one at a time and can take seconds for each. A request that waited in the kernel could
 * not be cancelled, and would hold one of the four I/O threads that the journal needs too.
 *
 * Callers that cannot share wait in one queue per group. The queues take turns.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { BATCH_MEMBERS_MAX, batchMember, batchReportData } from '@witan/attestation';
import { nodeCrypto } from '@witan/keys';
import { AttesterError } from './errors.ts';
import type { CollectOptions } from './provider.ts';
import { requireReportDataSize } from './report-data.ts';
import { throwIfAborted } from './retry.ts';

/** If a report took this long, the next one waits for handshakes that are about to join it. */
const SLOW_MS = 500;
const GATHER_MS = 100;
const SHARED: unique symbol = Symbol('shared');

/**
 * Makes one report for the first caller's report data and the other members of its batch.
 *
 * @param signal aborts when all of them have left
 */
export type MakeReport<Report> = (
  first: Uint8Array,
  others: readonly string[],
  signal: AbortSignal,
) => Promise<Report>;

/** A report, with the other members if it is shared. */
export type Shared<Report> = Report & { readonly others?: readonly string[] };

interface Caller<Report> extends PromiseWithResolvers<Shared<Report>> {
  readonly reportData: Uint8Array;
}

/** The callers that wait for one source of reports. */
export class ReportQueue<Report extends object> {
  readonly #make: MakeReport<Report>;
  /** In the order of their next turns. */
  readonly #queues = new Map<string | typeof SHARED, Set<Caller<Report>>>();
  #isServing = false;
  #isSlow = false;

  constructor(make: MakeReport<Report>) {
    this.#make = make;
  }

  /** @throws AttesterError ATTESTER_BUSY if the queue is full, ATTESTER_ABORTED, or the report's */
  async collect(reportData: Uint8Array, options: CollectOptions = {}): Promise<Shared<Report>> {
    const { signal, mayShare = false, group = '' } = options;
    requireReportDataSize(reportData);
    throwIfAborted(signal);
    const key = mayShare ? SHARED : group;
    const queue = this.#queues.get(key) ?? new Set();
    if (queue.size >= BATCH_MEMBERS_MAX) {
      const fields = { expected: `at most ${BATCH_MEMBERS_MAX} waiting handshakes`, found: 'more' };
      throw new AttesterError('ATTESTER_BUSY', { fields });
    }
    const caller: Caller<Report> = {
      reportData: Uint8Array.from(reportData),
      ...Promise.withResolvers<Shared<Report>>(),
    };
    // Otherwise a stranger could fill the queue by opening and closing connections.
    const leave = (): void => {
      queue.delete(caller);
      caller.reject(new AttesterError('ATTESTER_ABORTED', { cause: signal?.reason }));
    };
    signal?.addEventListener('abort', leave);
    this.#queues.set(key, queue.add(caller));
    if (!this.#isServing) void this.#serve();
    return await caller.promise.finally(() => signal?.removeEventListener('abort', leave));
  }

  async #serve(): Promise<void> {
    this.#isServing = true;
    // The loop also visits the queues that are added, or moved to the end, while it runs.
    for (const [key, queue] of this.#queues) {
      const gathers = key === SHARED && this.#isSlow && queue.size > 0;
      await (gathers ? sleep(GATHER_MS) : Promise.resolve());
      const batch = [...queue].slice(0, key === SHARED ? undefined : 1);
      for (const caller of batch) queue.delete(caller);
      await this.#report(batch);
      this.#queues.delete(key);
      if (queue.size > 0) this.#queues.set(key, queue);
    }
    this.#isServing = false;
  }

  async #report(batch: readonly Caller<Report>[]): Promise<void> {
    const [first] = batch;
    if (first === undefined) return;
    const members = batch.map(({ reportData }) => batchMember(reportData, nodeCrypto));
    const abandoned = new AbortController();
    Promise.any(batch.map(({ promise }) => promise)).catch(() => abandoned.abort());
    const startedMs = performance.now();
    try {
      const report = await this.#make(first.reportData, members.slice(1), abandoned.signal);
      for (const [at, { resolve }] of batch.entries()) {
        resolve(batch.length === 1 ? report : { ...report, others: members.toSpliced(at, 1) });
      }
    } catch (error) {
      for (const { reject } of batch) reject(error);
    }
    this.#isSlow = performance.now() - startedMs > SLOW_MS;
  }
}

/** Puts a queue in front of hardware that signs 64 bytes, and returns the provider's `collect`. */
export function queued<Report extends object>(
  sign: (reportData: Uint8Array, signal: AbortSignal) => Promise<Report>,
): (reportData: Uint8Array, options?: CollectOptions) => Promise<Report> {
  const queue = new ReportQueue((first, others, signal) =>
    sign(batchReportData(first, others, nodeCrypto), signal),
  );
  return (reportData, options) => queue.collect(reportData, options);
}
