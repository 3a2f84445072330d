/**
 * Groups concurrent requests, so that they share one Raft round: its messages and disk syncs cost
 * far more than an entry. A request that overlaps with no other is never delayed.
 */
import { sleep, type Scheduler } from '@witan/replica';

/** Minimum interval between batches under load, and so the longest delay. */
const BATCH_INTERVAL_MS = 50;

export class BatchWindow {
  readonly #scheduler: Scheduler;
  #open: Promise<void> | undefined;
  #startedAtMs = Number.NEGATIVE_INFINITY;
  #running = 0;
  /** Whether the last batch started with more than one request in progress. */
  #isBusy = false;

  constructor(scheduler: Scheduler) {
    this.#scheduler = scheduler;
  }

  /** Starts `work` in the same event loop iteration as the rest of its batch. */
  async run<Value>(work: () => Promise<Value>): Promise<Value> {
    this.#running += 1;
    try {
      await (this.#open ??= this.#collect());
      return await work();
    } finally {
      this.#running -= 1;
    }
  }

  async #collect(): Promise<void> {
    const waitMs = this.#startedAtMs + BATCH_INTERVAL_MS - this.#scheduler.monotonicMs();
    const isDelayed = waitMs > 0 && (this.#isBusy || this.#running > 1);
    await (isDelayed ? sleep(this.#scheduler, waitMs) : Promise.resolve());
    this.#open = undefined;
    this.#startedAtMs = this.#scheduler.monotonicMs();
    this.#isBusy = this.#running > 1;
  }
}
