/** A scheduler whose time moves only when a test says so. */
import type { Scheduler } from '@witan/replica';
import { EventQueue } from './event-queue.ts';

/** Virtual time. `run` fires timers in order and lets promises settle between them. */
export class VirtualScheduler extends EventQueue implements Scheduler {
  monotonicMs(): number {
    return this.nowMs;
  }

  soon(callback: () => void): void {
    this.after(0, callback);
  }

  async run(forMs: number, until: () => boolean = () => false): Promise<boolean> {
    const endMs = this.nowMs + forMs;
    for (;;) {
      await settle();
      if (until()) return true;
      const timer = this.advance(endMs);
      if (timer === undefined) return until();
      timer.callback();
    }
  }
}

/** Lets promises that are ready run their continuations. */
async function settle(): Promise<void> {
  for (let turn = 0; turn < 32; turn += 1) await Promise.resolve();
}
