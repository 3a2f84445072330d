/**
 * Holds workloads' trust requests until there is something new to tell them, so that a change
 * reaches every pod at once without polling.
 */
import type { StateView } from '@witan/state-machine';
import { trustVersion } from './revocations.ts';

/** Maximum held requests: half of the connection limit. Further workloads are told to poll. */
const WAITING_MAX = 2048;
/** Longest wait, after which the workload is sent the unchanged bundle. */
const WAIT_MS_MAX = 60_000;

type Watched = Pick<StateView, 'head' | 'generation' | 'rotations' | 'revocationNumber'>;

/** Identifies the contents of the trust bundle. It is the same on every replica. */
export function trustTag(view: Watched): string {
  return `${view.head}/${trustVersion(view)}/${view.revocationNumber}`;
}

export class TrustWatch {
  readonly #waiting = new Set<() => void>();
  readonly #waitingMax: number;
  #state = '';
  #isStopped = false;

  constructor(waitingMax: number = WAITING_MAX) {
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
      const timer = setTimeout(release, Math.min(timeoutMs, WAIT_MS_MAX));
      signal.addEventListener('abort', release);
      this.#waiting.add(release);
    });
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
