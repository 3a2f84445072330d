/** Who waits, in which order, and that nobody can keep a turn from others (I10). */
import { afterEach, describe, expect, it, vi } from 'vitest';
import { ConcurrencyLimiter } from '../src/admission/concurrency-limiter.ts';

afterEach(() => void vi.useRealTimers());

const NEVER = new AbortController().signal;

/** Turns whose work ends when a test says so. */
class Bench {
  nowMs = 0;
  readonly turns: ConcurrencyLimiter;
  /** Work that was begun, by name, in this order. */
  readonly begun: string[] = [];
  readonly #ends = new Map<string, (error?: Error) => void>();

  constructor(atOnceMax: number) {
    this.turns = new ConcurrencyLimiter(atOnceMax, () => this.nowMs);
  }

  ask(name: string, source = 'one', signal: AbortSignal = NEVER): Promise<string> {
    return this.turns.run(source, signal, () => {
      this.begun.push(name);
      return new Promise((resolve, reject) => {
        this.#ends.set(name, (error) => (error === undefined ? resolve(name) : reject(error)));
      });
    });
  }

  async end(name: string, error?: Error): Promise<void> {
    this.#ends.get(name)?.(error);
    await settle();
  }
}

/** Lets everything run that waits for nothing but promises. */
async function settle(): Promise<void> {
  for (let turn = 0; turn < 20; turn += 1) await Promise.resolve();
}

describe('turns', () => {
  it('are so many at once, first come, first served', async () => {
    const bench = new Bench(2);
    const all = ['a', 'b', 'c', 'd'].map((name) => bench.ask(name));
    expect(bench.begun).toEqual(['a', 'b']);
    await bench.end('b');
    expect(bench.begun).toEqual(['a', 'b', 'c']);
    for (const name of ['a', 'c', 'd']) await bench.end(name);
    expect(await Promise.all(all)).toEqual(['a', 'b', 'c', 'd']);
    void bench.ask('e');
    void bench.ask('f');
    expect(bench.begun.slice(4)).toEqual(['e', 'f']);
  });

  it('go to the last once the first has waited long: its caller surely still waits', async () => {
    const bench = new Bench(1);
    for (const name of ['a', 'b', 'c']) void bench.ask(name);
    bench.nowMs = 4_000;
    void bench.ask('d');
    await bench.end('a');
    bench.nowMs = 6_000;
    await bench.end('b');
    await bench.end('d');
    expect(bench.begun).toEqual(['a', 'b', 'd', 'c']);
  });

  it('alternate between sources, so that one that asks often waits for itself', async () => {
    const bench = new Bench(1);
    for (const name of ['a', 'b', 'c', 'd']) void bench.ask(name, 'greedy');
    void bench.ask('x', 'modest');
    for (const name of ['a', 'b', 'x', 'c']) await bench.end(name);
    expect(bench.begun).toEqual(['a', 'b', 'x', 'c', 'd']);
  });

  it('are not spent on callers that have gone', async () => {
    const bench = new Bench(1);
    const gone = new AbortController();
    void bench.ask('a');
    const second = bench.ask('b', 'one', gone.signal);
    void bench.ask('c');
    gone.abort();
    await expect(second).rejects.toMatchObject({ code: 'CALL_CANCELLED' });
    await expect(bench.ask('d', 'one', gone.signal)).rejects.toMatchObject({
      code: 'CALL_CANCELLED',
    });
    await bench.end('a');
    expect(bench.begun).toEqual(['a', 'c']);
  });

  it('pass on after a failure, and once only', async () => {
    const bench = new Bench(1);
    const failed = bench.ask('a');
    for (const name of ['b', 'c']) void bench.ask(name);
    void bench.end('a', new Error('broken'));
    await expect(failed).rejects.toThrow('broken');
    expect(bench.begun).toEqual(['a', 'b']);
  });

  it('pass on from work that does not end, whose own end then passes on nothing', async () => {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    const bench = new Bench(1);
    for (const name of ['a', 'b', 'c']) void bench.ask(name);
    await vi.advanceTimersByTimeAsync(3_000);
    expect(bench.begun).toEqual(['a', 'b']);
    await bench.end('a');
    expect(bench.begun).toEqual(['a', 'b']);
    await bench.end('b');
    expect(bench.begun).toEqual(['a', 'b', 'c']);
  });
});
