/**
 * The one thread of a simulated process. What it does takes simulated time, and whatever comes due
 * meanwhile waits behind it, in the order in which it came: ticks, messages, timers and the ends of
 * writes. Promises settle between any two of them, as in an event loop.
 */
import type { Timeline } from '../timeline.ts';

/** Others begin to wonder whether a process that is silent for so long still lives. */
const STALL_MS = 300;

export class Thread {
  readonly #timeline: Timeline;
  #busyUntilMs = 0;
  /** When it last let go of something that had held up everything else for long. */
  stalledUntilMs = 0;
  #due: (() => void)[] = [];
  #isAwaited = false;
  #isPaused = false;
  #isOver = false;

  constructor(timeline: Timeline) {
    this.#timeline = timeline;
  }

  /** When it has done what it does: this is the time that running code sees. */
  get freeAtMs(): number {
    return Math.max(this.#timeline.nowMs, this.#busyUntilMs);
  }

  get isPaused(): boolean {
    return this.#isPaused;
  }

  /** What runs at this moment takes so much longer. */
  spend(ms: number): void {
    this.#busyUntilMs = this.freeAtMs + ms;
    if (this.#busyUntilMs - this.#timeline.nowMs > STALL_MS) {
      this.stalledUntilMs = this.#busyUntilMs;
    }
  }

  /** Runs it at once, or behind whatever is due. */
  run(callback: () => void): void {
    if (this.#isOver) return;
    const isFree = this.#due.length === 0 && this.#busyUntilMs <= this.#timeline.nowMs;
    if (isFree && !this.#isPaused) {
      callback();
      return;
    }
    this.#due.push(callback);
    this.#goOn();
  }

  /** Nothing runs, but nothing is forgotten. */
  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    this.#goOn();
  }

  stop(): void {
    this.#isOver = true;
    this.#due = [];
  }

  #goOn(): void {
    if (this.#isAwaited || this.#isPaused || this.#due.length === 0) return;
    this.#isAwaited = true;
    this.#timeline.at(this.freeAtMs, () => {
      this.#isAwaited = false;
      if (!this.#isPaused) this.#due.shift()?.();
      this.#goOn();
    });
  }
}
