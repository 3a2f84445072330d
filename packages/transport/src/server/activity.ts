/** Tracks the calls of one connection and reports an idle timeout. */
export class Activity {
  readonly #timer: NodeJS.Timeout | undefined;
  #running = 0;
  #lastMs = performance.now();

  /** @param idleMs undefined for no limit */
  constructor(idleMs: number | undefined, onIdle: () => void) {
    if (idleMs === undefined) return;
    this.#timer = setTimeout(() => {
      if (this.#running === 0) onIdle();
    }, idleMs);
  }

  /** Monotonic time at which the last call ended; the current time while a call runs. */
  lastActiveMs(nowMs: number): number {
    return this.#running > 0 ? nowMs : this.#lastMs;
  }

  /** Tracks a call until it ends. A rejection is an invariant violation and stays unhandled. */
  track(call: Promise<void>): void {
    this.#running += 1;
    void call.finally(() => {
      this.#running -= 1;
      this.#lastMs = performance.now();
      this.#timer?.refresh();
    });
  }

  stop(): void {
    clearTimeout(this.#timer);
  }
}
