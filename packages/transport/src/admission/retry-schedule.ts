/** Gives deferred callers evenly spaced times to retry, so that they do not return together. */

const RETRY_AFTER_MS_MIN = 250;
/** Longest delay that a server may ask for. */
export const RETRY_AFTER_MS_MAX = 15_000;

export class RetrySchedule {
  readonly #spacingMs: number;
  #lastAtMs = 0;

  constructor(spacingMs: number) {
    this.#spacingMs = spacingMs;
  }

  /** Reserves the next time. @returns the delay until then, in whole milliseconds */
  next(nowMs: number = performance.now()): number {
    const freeInMs = Math.round(this.#lastAtMs + this.#spacingMs - nowMs);
    const delayMs = Math.min(Math.max(freeInMs, RETRY_AFTER_MS_MIN), RETRY_AFTER_MS_MAX);
    this.#lastAtMs = nowMs + delayMs;
    return delayMs;
  }
}
