/** Closes attested connections to peers that the current rules no longer accept. */
import { describeError } from '@witan/core';
import type { EventLog, Metrics } from '@witan/telemetry';
import { nodeScheduler } from '../scheduler.ts';

/** Interval at which peers are appraised again even if no rule has changed, in milliseconds. */
const REVERIFY_MS = 10 * 60_000;

/** Where closed connections are reported. */
interface Reports {
  readonly log: EventLog;
  readonly counters: Metrics;
}

/** Periodic rounds notice new endorsements, so they skip no peer. */
type Cause = 'manifest' | 'period';

/** Appraises connected peers again, on request and periodically. */
export class Reverification {
  readonly #reports: Reports;
  readonly #ends: readonly ((cause: Cause) => Promise<number>)[];
  #cancel: () => void = () => undefined;

  /** @param ends each appraises one kind of connection and returns how many it closed */
  constructor(reports: Reports, ends: readonly ((cause: Cause) => Promise<number>)[]) {
    this.#reports = reports;
    this.#ends = ends;
  }

  start(): void {
    this.#cancel = nodeScheduler.after(REVERIFY_MS, () => {
      this.now('period');
      this.start();
    });
  }

  stop(): void {
    this.#cancel();
  }

  now(cause: Cause): void {
    const { log, counters } = this.#reports;
    Promise.all(this.#ends.map((judge) => judge(cause))).then(
      (counts) => {
        const closed = counts.reduce((sum, count) => sum + count, 0);
        if (closed === 0) return;
        counters.count('connections_dropped', closed);
        log.warn('closed connections that failed reverification', { closed });
      },
      (error: unknown) => {
        log.warn('connection reverification failed', {
          error: describeError(error),
        });
      },
    );
  }
}
