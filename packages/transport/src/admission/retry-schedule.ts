/** Gives deferred callers evenly spaced times to retry, so that they do not return together. */
import { RETRY_AFTER_MS_MAX } from './admission.ts';

const RETRY_AFTER_MS_MIN = 250;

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
