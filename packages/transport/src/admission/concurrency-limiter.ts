/**
 * A concurrency limiter with a fair queue. Without a limit, all work would slow down until callers
 * time out and the work is wasted.
 *
 * The queue is FIFO, and switches to LIFO once its head has waited long: the newest caller is the
 * most likely to be still waiting. Sources are served round-robin, so a busy source delays only
 * itself. Cancelled entries cost nothing. Timeouts are the caller's, passed as its abort signal.
 */
import { CALL_OVER } from '../abortable.ts';

/** Wait after which the queue turns LIFO: half of the first release's connect timeout. */
const LONG_MS = 5_000;
/** A permit is released after this long even if its work continues, so no caller can hog it. */
const TURN_MS_MAX = 3_000;

interface Waiting {
  readonly sinceMs: number;
  readonly begin: () => void;
}

/** The number of entries that round-robin serves before a new one from this source. */
export function countAhead(
  queues: ReadonlyMap<string, readonly unknown[]>,
  source: string,
): number {
  const own = queues.get(source)?.length ?? 0;
  let ahead = 0;
  for (const { length } of queues.values()) ahead += Math.min(length, own + 1);
  return ahead;
}

export class ConcurrencyLimiter {
  readonly #atOnceMax: number;
  readonly #nowMs: () => number;
  readonly #turnMsMax: number;
  /** Non-empty queues by source, in round-robin order. */
  readonly #sources = new Map<string, Waiting[]>();
  #atWork = 0;
  /** A moving average of the time for which a permit is held. */
  #heldMs = 0;

  /**
   * @param nowMs a monotonic clock
   * @param turnMsMax Infinity if a permit is never released early
   */
  constructor(
    atOnceMax: number,
    nowMs: () => number = () => performance.now(),
    turnMsMax: number = TURN_MS_MAX,
  ) {
    this.#turnMsMax = turnMsMax;
    this.#atOnceMax = atOnceMax;
    this.#nowMs = nowMs;
  }

  /**
   * Runs `work` once a permit is available.
   *
   * @param source identifies the caller by something that it cannot choose freely
   * @param signal cancels the wait, not the work
   * @throws TransportError CALL_CANCELLED if aborted while queued; any error of `work`
   */
  async run<Value>(
    source: string,
    signal: AbortSignal,
    work: () => Promise<Value>,
  ): Promise<Value> {
    if (signal.aborted) throw CALL_OVER;
    if (this.#atWork < this.#atOnceMax) this.#atWork += 1;
    else await this.#wait(source, signal);
    let isOver = false;
    const beganMs = this.#nowMs();
    const passOn = (): void => {
      if (isOver) return;
      isOver = true;
      this.#heldMs += (this.#nowMs() - beganMs - this.#heldMs) / this.#atOnceMax;
      this.#next();
    };
    const timer = this.#turnMsMax === Infinity ? undefined : setTimeout(passOn, this.#turnMsMax);
    try {
      return await work();
    } finally {
      clearTimeout(timer);
      passOn();
    }
  }

  /** The recent interval at which permits become free while all are in use. */
  get spacingMs(): number {
    return this.#heldMs / this.#atOnceMax;
  }

  /** The number of queued callers that would start before a new one from this source. */
  aheadOf(source: string): number {
    return countAhead(this.#sources, source);
  }

  #wait(source: string, signal: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      const leave = (): void => {
        this.#remove(source, waiting);
        reject(CALL_OVER);
      };
      const begin = (): void => {
        signal.removeEventListener('abort', leave);
        resolve();
      };
      const waiting: Waiting = { sinceMs: this.#nowMs(), begin };
      signal.addEventListener('abort', leave, { once: true });
      const others = this.#sources.get(source);
      if (others === undefined) this.#sources.set(source, [waiting]);
      else others.push(waiting);
    });
  }

  #remove(source: string, waiting: Waiting): void {
    const all = this.#sources.get(source) ?? [];
    all.splice(all.indexOf(waiting), 1);
    if (all.length === 0) this.#sources.delete(source);
  }

  /** Passes the permit to the next waiter. */
  #next(): void {
    const [first] = this.#sources;
    if (first === undefined) {
      this.#atWork -= 1;
      return;
    }
    const [source, all] = first;
    const isLong = this.#nowMs() - (all[0]?.sinceMs ?? 0) > LONG_MS;
    const next = isLong ? all.pop() : all.shift();
    this.#sources.delete(source);
    if (all.length > 0) this.#sources.set(source, all);
    next?.begin();
  }
}
