/**
 * Holds workloads' trust requests until there is something new to tell them, so that a change
 * reaches every pod at once without polling.
 */
import { setImmediate, setTimeout as sleep } from 'node:timers/promises';
import type { StateView } from '@witan/state-machine';
import { trustVersion } from './revocations.ts';

/** Longest wait, after which the workload is sent the unchanged bundle. */
const WAIT_MS_MAX = 60_000;
/** Long waits end together at this interval, so that their responses share a ReadIndex round. */
const EXPIRY_INTERVAL_MS = 1_000;
/** Responses per event loop iteration. Thousands at once would delay Raft's heartbeats. */
const RESPONSES_PER_TURN = 8;
/** Rate at which CRLs are sent to released requests: 50 MB/s. */
const BYTES_PER_MS = 50_000;

type Watched = Pick<
  StateView,
  'head' | 'generation' | 'rotations' | 'secrets' | 'revocationNumber' | 'recoveries' | 'versions'
>;

/** Identifies the contents of the trust bundle. It is the same on every replica. */
export function trustTag(view: Watched): string {
  return `${view.head}/${trustVersion(view)}/${view.revocationNumber}`;
}

export class TrustWatch {
  readonly #waiting = new Set<() => void>();
  readonly #waitingMax: number;
  #state = '';
  #isStopped = false;
  /** When the responses that have had their turn are sent, on the monotonic clock. */
  #sentAtMs = 0;
  #turn: Promise<void> = Promise.resolve();
  #paced = 0;

  /** @param waitingMax maximum held requests; further workloads poll */
  constructor(waitingMax: number = Infinity) {
    this.#waitingMax = waitingMax;
  }

  /** Whether another request can be held. */
  get hasRoom(): boolean {
    return !this.#isStopped && this.#waiting.size < this.#waitingMax;
  }

  /**
   * Call after each change of the replica. Losing the leader also releases the requests: an
   * isolated replica would miss changes, and its next read fails, which sends workloads elsewhere.
   */
  changed(view: Watched | undefined, hasLeader: boolean): void {
    const state = `${view === undefined ? '' : trustTag(view)} ${hasLeader}`;
    if (state === this.#state) return;
    this.#state = state;
    this.#release();
  }

  /** Resolves on the next change, after the timeout, or when the caller has gone. */
  wait(timeoutMs: number, signal: AbortSignal): Promise<void> {
    if (!this.hasRoom || signal.aborted) return Promise.resolve();
    return new Promise((resolve) => {
      const release = (): void => {
        clearTimeout(timer);
        signal.removeEventListener('abort', release);
        this.#waiting.delete(release);
        resolve();
      };
      const timer = setTimeout(release, aligned(Math.min(timeoutMs, WAIT_MS_MAX)));
      signal.addEventListener('abort', release);
      this.#waiting.add(release);
    });
  }

  /**
   * Waits for a released request's turn. CRLs can have megabytes, and a copy for every workload at
   * once would exhaust the memory (I10).
   */
  async pace(bytes: number): Promise<void> {
    const delayMs = this.#sentAtMs - performance.now();
    this.#sentAtMs = performance.now() + Math.max(0, delayMs) + bytes / BYTES_PER_MS;
    if (delayMs >= 1) await sleep(delayMs, undefined, { ref: false });
    this.#paced = (this.#paced + 1) % RESPONSES_PER_TURN;
    if (this.#paced === 0) this.#turn = this.#turn.then(() => setImmediate());
    await this.#turn;
  }

  /** Releases all requests and holds no more. */
  stop(): void {
    this.#isStopped = true;
    this.#release();
  }

  #release(): void {
    for (const release of this.#waiting) release();
  }
}

function aligned(waitMs: number): number {
  if (waitMs < 10 * EXPIRY_INTERVAL_MS) return waitMs;
  return waitMs - ((performance.now() + waitMs) % EXPIRY_INTERVAL_MS);
}
