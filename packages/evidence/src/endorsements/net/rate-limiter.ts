/**
 * Limits concurrent requests and the request rate per host.
 *
 * AMD's service allows about one request per client address every ten seconds and returns 429
 * beyond that. Chip ids come from evidence that cannot be verified until the certificate is
 * fetched, so without these limits an unauthenticated peer could use up a whole site's quota.
 */
import { EndorsementsError } from '../errors.ts';
import { systemTimer, type Timer } from './timer.ts';

/** Concurrency and rate limits. */
export interface RateLimiterOptions {
  /** Maximum concurrent requests across all hosts. Default 4. */
  readonly concurrentMax?: number;
  /** Maximum queued requests. Default 64. */
  readonly waitingMax?: number;
  /** Burst size per host. Default 6. */
  readonly burst?: number;
  /** Interval between requests after the burst, in milliseconds. Default 5000. */
  readonly intervalMs?: number;
}

interface Host {
  tokens: number;
  refilledAtMs: number;
  blockedUntilMs: number;
}

/** Hosts come from three configured URLs; more than these would be a mistake. */
const HOSTS_MAX = 16;

/** A token bucket per host with a global concurrency limit. Times use the monotonic clock. */
export class RateLimiter {
  readonly #options: Required<RateLimiterOptions>;
  readonly #timer: Timer;
  readonly #hosts: Map<string, Host> = new Map();
  readonly #waiting: (() => void)[] = [];
  #running = 0;
  #queued = 0;

  constructor(options: RateLimiterOptions = {}, timer: Timer = systemTimer) {
    this.#timer = timer;
    this.#options = {
      concurrentMax: Math.max(1, options.concurrentMax ?? 4),
      waitingMax: Math.max(0, options.waitingMax ?? 64),
      burst: Math.max(1, options.burst ?? 6),
      intervalMs: Math.max(0, options.intervalMs ?? 5000),
    };
  }

  /** Blocks requests to a host for the duration of its Retry-After. */
  block(host: string, durationMs: number): void {
    const state = this.#hostOf(host);
    state.blockedUntilMs = Math.max(state.blockedUntilMs, this.#timer.nowMs() + durationMs);
  }

  /**
   * Runs a request once the rate and concurrency limits allow.
   *
   * @param deadlineMs latest start time, by the timer's clock
   * @throws EndorsementsError ENDORSEMENTS_BUSY or ENDORSEMENTS_RATE_LIMITED immediately if it
   *   could not start before the deadline; ENDORSEMENTS_CLOSED; any error of `task`
   */
  async run<Result>(
    host: string,
    deadlineMs: number,
    signal: AbortSignal,
    task: () => Promise<Result>,
  ): Promise<Result> {
    const { waitingMax, concurrentMax } = this.#options;
    if (this.#queued >= waitingMax + concurrentMax) {
      const fields = { expected: `at most ${waitingMax} waiting` };
      throw new EndorsementsError('ENDORSEMENTS_BUSY', { fields });
    }
    this.#queued += 1;
    try {
      await this.#waitForHost(host, deadlineMs, signal);
      await this.#enter();
      try {
        if (signal.aborted) throw new EndorsementsError('ENDORSEMENTS_CLOSED');
        return await task();
      } finally {
        this.#leave();
      }
    } finally {
      this.#queued -= 1;
    }
  }

  async #waitForHost(host: string, deadlineMs: number, signal: AbortSignal): Promise<void> {
    const state = this.#hostOf(host);
    let nowMs = this.#timer.nowMs();
    this.#refill(state, nowMs);
    let startAtMs = nowMs + Math.max(0, 1 - state.tokens) * this.#options.intervalMs;
    requireInTime(host, Math.max(startAtMs, state.blockedUntilMs), nowMs, deadlineMs);
    // Reserve the token now, so that later requests queue behind this one.
    state.tokens -= 1;
    // An earlier request may have received a Retry-After in the meantime.
    for (;;) {
      startAtMs = Math.max(startAtMs, state.blockedUntilMs);
      if (startAtMs <= nowMs) return;
      requireInTime(host, startAtMs, nowMs, deadlineMs);
      await pause(startAtMs - nowMs, signal, this.#timer);
      nowMs = Math.max(this.#timer.nowMs(), startAtMs);
    }
  }

  #refill(state: Host, nowMs: number): void {
    const { burst, intervalMs } = this.#options;
    const gained = intervalMs === 0 ? burst : (nowMs - state.refilledAtMs) / intervalMs;
    state.tokens = Math.min(burst, state.tokens + gained);
    state.refilledAtMs = nowMs;
  }

  #hostOf(host: string): Host {
    const known = this.#hosts.get(host);
    if (known !== undefined) return known;
    if (this.#hosts.size >= HOSTS_MAX) this.#hosts.clear();
    const { burst } = this.#options;
    const fresh: Host = { tokens: burst, refilledAtMs: this.#timer.nowMs(), blockedUntilMs: 0 };
    this.#hosts.set(host, fresh);
    return fresh;
  }

  async #enter(): Promise<void> {
    if (this.#running >= this.#options.concurrentMax) {
      // A finishing request passes its permit on, so the count does not change.
      await new Promise<void>((resolve) => this.#waiting.push(resolve));
      return;
    }
    this.#running += 1;
  }

  #leave(): void {
    const next = this.#waiting.shift();
    if (next === undefined) this.#running -= 1;
    else next();
  }
}

/** @throws EndorsementsError ENDORSEMENTS_RATE_LIMITED if the start is after the deadline */
function requireInTime(host: string, startAtMs: number, nowMs: number, deadlineMs: number): void {
  if (startAtMs <= deadlineMs) return;
  const fields = { host, retryInMs: Math.ceil(startAtMs - nowMs) };
  throw new EndorsementsError('ENDORSEMENTS_RATE_LIMITED', { fields });
}

/** @throws EndorsementsError ENDORSEMENTS_CLOSED when `signal` fires first */
export async function pause(durationMs: number, signal: AbortSignal, timer: Timer): Promise<void> {
  if (signal.aborted) throw new EndorsementsError('ENDORSEMENTS_CLOSED');
  if (durationMs <= 0) return;
  try {
    await timer.wait(durationMs, signal);
  } catch (error) {
    throw new EndorsementsError('ENDORSEMENTS_CLOSED', { cause: error });
  }
}
