/** The server's side of admission: decides whether a caller may attest now, or when to return. */
import type { Socket } from 'node:net';
import { setImmediate } from 'node:timers/promises';
import type { ServerLimits } from '../limits.ts';
import { REQUEST, ANSWER_BYTES, read } from './admission.ts';
import { RetrySchedule } from './retry-schedule.ts';
import { watchSaturation } from './saturation.ts';
import { ConcurrencyLimiter, countAhead } from './concurrency-limiter.ts';

/**
 * Deferred clients return as fast as handshakes end, which slow reports limit, and at most at 100
 * per second, a little less than one core can attest.
 */
const RETRY_SPACING_MS = 10;
/** A stream of new connections delays a handshake by at most this many event loop iterations. */
const YIELDS_MAX = 16;

export type AdmissionLimits = Pick<
  ServerLimits,
  'queuedMax' | 'admittedMax' | 'admittedSaturatedMax'
>;

export class AdmissionControl {
  readonly #handshakes: ConcurrencyLimiter;
  readonly #limits: AdmissionLimits;
  readonly #isSaturated = watchSaturation();
  /** The sources of the admitted workloads that are still in their handshake. */
  readonly #admitted = new Map<Socket, string>();
  readonly #starts = new ConcurrencyLimiter(1);
  readonly #retries: RetrySchedule;
  #accepted = 0;

  /** @param handshakes the limiter for the expensive phase of workloads' handshakes */
  constructor(handshakes: ConcurrencyLimiter, limits: AdmissionLimits) {
    this.#handshakes = handshakes;
    this.#limits = limits;
    this.#retries = new RetrySchedule(RETRY_SPACING_MS, handshakes);
  }

  /**
   * Reads the start of a new connection. An admitted one waits here until TLS may start.
   *
   * @param signal aborts when the socket closes
   * @throws TransportError CALL_CANCELLED if it does so in the queue
   */
  async admit(
    raw: Socket,
    source: string,
    signal: AbortSignal,
  ): Promise<'admitted' | 'deferred' | 'closed'> {
    this.#accepted += 1;
    const first = await read(raw, REQUEST.byteLength);
    if (first === undefined) return 'closed';
    if (!first.equals(REQUEST)) {
      raw.unshift(first);
      return 'admitted';
    }
    const retryAfterMs = this.#hasRoom(source) ? 0 : this.#retries.next();
    const answer = Buffer.alloc(ANSWER_BYTES);
    answer.writeUInt32BE(retryAfterMs);
    raw.write(answer);
    if (retryAfterMs > 0) return 'deferred';
    if (!signal.aborted) this.#admitted.set(raw, source);
    await this.#starts.run(source, signal, () => this.#untilNoneAccepted());
    return signal.aborted ? 'closed' : 'admitted';
  }

  /** Reports that a connection is established or closed. */
  release(raw: Socket): void {
    this.#admitted.delete(raw);
  }

  #hasRoom(source: string): boolean {
    const { queuedMax, admittedMax, admittedSaturatedMax } = this.#limits;
    const queued = this.#starts.aheadOf(source) + this.#handshakes.aheadOf(source);
    if (queued >= queuedMax) return false;
    const bySource = Map.groupBy(this.#admitted.values(), (one) => one);
    // Without idle time, more handshakes add no throughput, and delay all other requests.
    const limit = this.#isSaturated() ? admittedSaturatedMax : admittedMax;
    return countAhead(bySource, source) < limit;
  }

  /**
   * Node accepts one connection per event loop iteration. Accepting takes priority over starting
   * handshakes, or replicas and owners would wait behind workloads in the kernel's queue.
   */
  async #untilNoneAccepted(): Promise<void> {
    for (let yields = 0; yields < YIELDS_MAX; yields += 1) {
      const before = this.#accepted;
      await setImmediate();
      if (this.#accepted === before) return;
    }
  }
}
