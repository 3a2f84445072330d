/**
 * A replica's own stop reservation and its expiry. It is held in memory only, so it ends with the
 * process. The leader queries it before allowing another replica to stop. The expiry only affects
 * how long others wait; no read or vote depends on it (I5).
 */
import type { Scheduler } from '../scheduler.ts';

/** Lifetime of a stop reservation in milliseconds, unless the process exits earlier. */
export const STOP_HELD_MS = 30_000;

/** A time-limited reservation that allows this replica to stop. */
export class StopMark {
  readonly #scheduler: Scheduler;
  #untilMs = -Infinity;
  #isLeaving = false;

  constructor(scheduler: Scheduler) {
    this.#scheduler = scheduler;
  }

  /** Remaining milliseconds of the reservation; 0 if there is none. */
  get leftMs(): number {
    return Math.max(0, Math.ceil(this.#untilMs - this.#scheduler.monotonicMs()));
  }

  /** Whether the process has been told to shut down. */
  get isLeaving(): boolean {
    return this.#isLeaving;
  }

  /**
   * Records that the process is shutting down. An operator can no longer release the reservation,
   * because that would let another replica stop at the same time.
   */
  leave(): void {
    this.#isLeaving = true;
  }

  /**
   * Extends the reservation to at least this duration. 0 only queries it; `release` ends it unless
   * the process is shutting down.
   *
   * @returns the previous `leftMs`
   */
  hold(forMs: number | 'release'): number {
    const { leftMs } = this;
    if (forMs === 'release') {
      if (!this.#isLeaving) this.#untilMs = -Infinity;
      return leftMs;
    }
    const wantedMs = Math.min(forMs, STOP_HELD_MS);
    if (wantedMs > leftMs) this.#untilMs = this.#scheduler.monotonicMs() + wantedMs;
    return leftMs;
  }
}
