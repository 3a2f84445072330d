/** Gives deferred callers evenly spaced times to retry, so that they do not return together. */
import { RETRY_AFTER_MS_MAX } from './admission.ts';

const RETRY_AFTER_MS_MIN = 250;

/** The interval at which callers are being served. */
interface Served {
  readonly spacingMs: number;
}

export class RetrySchedule {
  readonly #spacingMs: number;
  readonly #served: Served | undefined;
  #lastAtMs = 0;

  /** @param served widens the spacing: callers that return too soon only cost another refusal */
  constructor(spacingMs: number, served?: Served) {
    this.#served = served;
    this.#spacingMs = spacingMs;
  }

  /** Reserves the next time. @returns the delay until then, in whole milliseconds */
  next(nowMs: number = performance.now()): number {
    const spacingMs = Math.max(this.#spacingMs, this.#served?.spacingMs ?? 0);
    const freeInMs = Math.round(this.#lastAtMs + spacingMs - nowMs);
    const delayMs = Math.min(Math.max(freeInMs, RETRY_AFTER_MS_MIN), RETRY_AFTER_MS_MAX);
    this.#lastAtMs = nowMs + delayMs;
    return delayMs;
  }
}
