/** Calls of this process and those that measured programs print, in one history. */
import { open } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { SuiteError } from '../errors.ts';
import { clockMs, type Operation } from '../operation.ts';
import { parseOperation } from './program.ts';

const POLL_MS = 100;

/** The part of a growing file that was not read yet, in whole lines. */
class Tail {
  readonly #path: string;
  #offset = 0;

  constructor(path: string) {
    this.#path = path;
  }

  async lines(): Promise<readonly string[]> {
    const file = await open(this.#path).catch(() => undefined);
    if (file === undefined) return [];
    try {
      const { size } = await file.stat();
      const bytes = Buffer.alloc(size - this.#offset);
      const { bytesRead } = await file.read(bytes, 0, bytes.byteLength, this.#offset);
      // The last line may not be finished yet.
      const whole = bytes.subarray(0, bytes.subarray(0, bytesRead).lastIndexOf(10) + 1);
      this.#offset += whole.byteLength;
      return whole.toString('utf8').split('\n').slice(0, -1);
    } finally {
      await file.close();
    }
  }
}

/** See above. */
export class Recording {
  readonly #operations: Operation[] = [];
  readonly #tails: Tail[] = [];
  #reading: Promise<void> = Promise.resolve();
  /** Of certificates that were acknowledged, the newest last. */
  readonly serials: string[] = [];
  /** Calls that have succeeded. */
  #succeeded = 0;

  readonly add = (operation: Operation): void => {
    this.#operations.push(operation);
    const { outcome } = operation;
    if (outcome.kind !== 'ok') return;
    this.#succeeded += 1;
    if ('serial' in outcome.answer) this.serials.push(outcome.answer.serial);
  };

  /** @param path what a measured program prints; need not be there yet */
  follow(path: string): void {
    this.#tails.push(new Tail(path));
  }

  /** Takes over what was printed meanwhile. */
  async refresh(): Promise<void> {
    // One after the other: two readers of a tail would take the same lines twice.
    this.#reading = this.#reading.then(() => this.#read());
    await this.#reading;
  }

  /** Waits until so many more calls have succeeded. @throws SuiteError SUITE_STEP_LATE */
  async more(count: number, withinMs: number): Promise<void> {
    await this.refresh();
    const before = this.#succeeded;
    const untilMs = clockMs() + withinMs;
    while (this.#succeeded < before + count) {
      if (clockMs() > untilMs) {
        const found = `${this.#succeeded - before} in ${withinMs / 1000} s`;
        const fields = { expected: `${count} more calls that succeed`, found };
        throw new SuiteError('SUITE_STEP_LATE', 'the clients make no progress', { fields });
      }
      await sleep(POLL_MS);
      await this.refresh();
    }
  }

  /** All calls that have ended, by the time at which they did. */
  async all(): Promise<readonly Operation[]> {
    await this.refresh();
    return this.#operations.toSorted((a, b) => a.endedMs - b.endedMs);
  }

  async #read(): Promise<void> {
    for (const tail of this.#tails) {
      for (const line of await tail.lines()) {
        const operation = parseOperation(line);
        if (operation !== undefined) this.add(operation);
      }
    }
  }
}
