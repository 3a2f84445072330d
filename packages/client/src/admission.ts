/**
 * Decides when a deferred workload skips admission and joins the server's fair queue. Otherwise a
 * few unattested peers could keep it out for good (I10).
 */
import { backoffMs, type Random } from '@witan/core';

const DEFERRED_MS = 60_000;
/**
 * After an outage, all pods are deferred at once. They must skip admission no faster than replicas
 * attest, or they evict each other from the queue. For 5,000 pods, this gives 21 per second.
 */
const SPREAD_MS = 240_000;
/** One endpoint may be a Service, and a client near its deadline wastes a skip. */
const SKIPS_MIN = 3;

export class Admission {
  readonly #leftMs: () => number;
  #asksUntilMs = Infinity;
  /** Handshakes that may still fail after skipping admission. */
  #skipsLeft = 0;

  /** @param leftMs returns how long the caller will keep trying; may be Infinity */
  constructor(leftMs: () => number) {
    this.#leftMs = leftMs;
  }

  /** When to skip admission. Set by the first deferral since the last connection. */
  get asksUntilMs(): number {
    return this.#asksUntilMs;
  }

  connected(): void {
    this.#asksUntilMs = Infinity;
  }

  /** Records a deferral by one of this many endpoints. */
  deferred(endpoints: number, random: Random): void {
    if (this.#asksUntilMs !== Infinity) return;
    const halfMs = this.#leftMs() / 2;
    const spreadMs = halfMs < DEFERRED_MS + SPREAD_MS ? DEFERRED_MS / 2 : SPREAD_MS;
    const jitterMs = backoffMs(1, { minMs: spreadMs, maxMs: spreadMs }, random);
    this.#asksUntilMs =
      performance.now() + (halfMs < DEFERRED_MS ? halfMs : DEFERRED_MS + jitterMs);
    this.#skipsLeft = Math.max(endpoints, SKIPS_MIN);
  }

  /** Records a failed handshake that skipped admission. */
  skipFailed(): void {
    this.#skipsLeft -= 1;
    if (this.#skipsLeft === 0) this.#asksUntilMs = Infinity;
  }
}
