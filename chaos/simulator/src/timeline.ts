/** Simulated time, with a hash of everything that ran. */
import { EventQueue } from '@witan/testkit';

/** Turns that promises get after each callback: enough for the driver's longest chains. */
const SETTLE_TURNS = 12;

export class Timeline extends EventQueue {
  #events = 0;
  #hashA = 0x811c9dc5;
  #hashB = 0x1b873593;

  /** Callbacks that ran so far. */
  get events(): number {
    return this.#events;
  }

  /** Hash of everything that was noted so far, 16 hexadecimal digits. */
  get hash(): string {
    const part = (value: number): string => (value >>> 0).toString(16).padStart(8, '0');
    return part(this.#hashA) + part(this.#hashB);
  }

  /** Adds to the hash of the trace. */
  note(value: number): void {
    this.#hashA = Math.imul(this.#hashA ^ (value | 0), 0x01000193);
    this.#hashB = Math.imul(this.#hashB + (value | 0), 0x85ebca6b) ^ (this.#hashB >>> 13);
  }

  /** Runs until `isOver`, which is asked after every event, or until nothing is left to run. */
  async run(isOver: () => boolean): Promise<void> {
    while (!isOver()) {
      const timer = this.advance();
      if (timer === undefined) return;
      this.#events += 1;
      this.note(timer.sequence);
      this.note(this.nowMs * 1024);
      timer.callback();
      for (let turn = 0; turn < SETTLE_TURNS; turn += 1) await Promise.resolve();
    }
  }
}
