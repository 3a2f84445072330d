/** A state that takes longer to write than followers wait for a leader. */
import { expect, it } from 'vitest';
import { utf8, type Slices } from '@witan/core';
import type { RaftEngine, Scheduler, StateSubscriber } from '@witan/replica';
import { VirtualScheduler } from '@witan/testkit';
import { startEngines, STATE, type EnginePart } from './engines.ts';

const IDS = [1, 2, 3, 4, 5];
const SLICE_MS = 5;
/** Together two seconds, once something is in the state. */
const SLICES = 400;
const LARGE_FROM = 20;

/** A node's only thread: whatever it does holds up everything else there. */
class Thread implements Scheduler {
  readonly #shared: VirtualScheduler;
  #busyUntilMs = 0;
  readonly #due: (() => void)[] = [];
  #turnMs = 0;
  /** Longest time for which everything else had to wait. */
  longestMs = 0;

  constructor(shared: VirtualScheduler) {
    this.#shared = shared;
  }

  monotonicMs(): number {
    return Math.max(this.#shared.monotonicMs(), this.#busyUntilMs);
  }

  spend(ms: number): void {
    this.#busyUntilMs = this.monotonicMs() + ms;
    this.#turnMs += ms;
    this.longestMs = Math.max(this.longestMs, this.#turnMs);
  }

  after(delayMs: number, callback: () => void): () => void {
    let isCancelled = false;
    this.#shared.after(delayMs, () => {
      this.#due.push(() => {
        if (!isCancelled) callback();
      });
      if (this.#due.length === 1) this.#run();
    });
    return () => {
      isCancelled = true;
    };
  }

  soon(callback: () => void): void {
    this.after(0, callback);
  }

  /** One after the other, in the order in which they came due. */
  #run(): void {
    this.#shared.after(this.#busyUntilMs - this.#shared.monotonicMs(), () => {
      this.#turnMs = 0;
      this.#due[0]?.();
      this.#due.shift();
      if (this.#due.length > 0) this.#run();
    });
  }
}

/** Small when it is founded, as every state. */
class LargeState implements StateSubscriber {
  readonly #thread: Thread;
  readonly snapshotSlices?: () => Slices<readonly Uint8Array[]>;
  readonly prepare?: () => Slices;
  snapshots = 0;
  restored = 0;
  #applied = 0;

  constructor(thread: Thread, isSliced: boolean, isReadSliced: boolean) {
    this.#thread = thread;
    if (isSliced) this.snapshotSlices = () => this.#slices();
    if (isReadSliced) this.prepare = () => this.#read();
  }

  apply(): void {
    this.#applied += 1;
  }

  advance(): void {}
  applyMembership(): void {}

  restore(): void {
    if (this.prepare === undefined) for (const slices = this.#read(); slices.next().done !== true;);
    this.restored += 1;
  }

  snapshot(): Uint8Array {
    for (const slices = this.#slices(); slices.next().done !== true;);
    return STATE;
  }

  *#read(): Slices {
    for (let slice = 0; slice < SLICES; slice += 1) {
      this.#thread.spend(SLICE_MS);
      yield;
    }
  }

  *#slices(): Slices<readonly Uint8Array[]> {
    this.snapshots += 1;
    for (let slice = 0; slice < SLICES && this.#applied > LARGE_FROM; slice += 1) {
      this.#thread.spend(SLICE_MS);
      yield;
    }
    return [STATE];
  }
}

class Cluster {
  readonly scheduler: VirtualScheduler = new VirtualScheduler();
  readonly engines: ReadonlyMap<number, RaftEngine>;
  readonly states = new Map<number, LargeState>();
  readonly threads = new Map<number, Thread>();
  readonly cut = new Set<number>();
  /** How long the slowest write took. */
  slowestMs = 0;

  constructor(isSliced: boolean, isReadSliced: boolean = isSliced) {
    const partOf = (id: number): EnginePart => {
      const scheduler = new Thread(this.scheduler);
      const subscriber = new LargeState(scheduler, isSliced, isReadSliced);
      this.threads.set(id, scheduler);
      this.states.set(id, subscriber);
      return { scheduler, subscriber };
    };
    const tuning = { snapshotEntries: 150, keepEntries: 50 };
    this.engines = startEngines(IDS, partOf, { tuning, cut: this.cut });
  }

  get terms(): readonly number[] {
    return [...this.engines.values()].map((engine) => engine.status().term);
  }

  /** @returns how many were acknowledged */
  async write(count: number): Promise<number> {
    let acknowledged = 0;
    for (let written = 0; written < count; written += 1) {
      const leader = [...this.engines.values()].find((engine) => engine.status().role === 'leader');
      const answer = leader?.propose(utf8('x'), { opensJournal: true, timeoutMs: 10_000 });
      const sentMs = this.scheduler.monotonicMs();
      answer?.then(
        () => {
          acknowledged += 1;
          this.slowestMs = Math.max(this.slowestMs, this.scheduler.monotonicMs() - sentMs);
        },
        () => undefined,
      );
      await this.scheduler.run(10);
    }
    await this.scheduler.run(10_000);
    return acknowledged;
  }
}

it('is written for journals without an election, and holds up no write', async () => {
  const cluster = new Cluster(true);
  await cluster.scheduler.run(1_000);
  const terms = cluster.terms;
  expect(await cluster.write(400)).toBe(400);
  expect(cluster.terms).toEqual(terms);
  expect(cluster.slowestMs).toBeLessThan(100);
  for (const { snapshots } of cluster.states.values()) expect(snapshots).toBeGreaterThan(1);
});

/** @returns the cluster once replica 5 has come back and was sent the state */
async function returned(isReadSliced: boolean): Promise<Cluster> {
  const cluster = new Cluster(true, isReadSliced);
  await cluster.scheduler.run(1_000);
  cluster.cut.add(5);
  await cluster.write(140);
  cluster.cut.clear();
  await cluster.scheduler.run(20_000);
  const status = (id: number) => cluster.engines.get(id)?.status();
  expect(status(5)?.appliedIndex).toBe(status(1)?.appliedIndex);
  expect(cluster.states.get(5)?.restored).toBe(1);
  return cluster;
}

it('is sent to a replica that comes back without an election, and holds up nobody', async () => {
  const cluster = await returned(true);
  expect(cluster.terms).toEqual([1, 1, 1, 1, 1].map((term) => term + 1));
  const longest = [...cluster.threads.values()].map(({ longestMs }) => longestMs);
  expect(Math.max(...longest)).toBeLessThan(50);
});

it('holds up whoever reads it in one go, or this test could not fail', async () => {
  const cluster = await returned(false);
  expect(cluster.threads.get(5)?.longestMs).toBeGreaterThan(1_000);
});

it('costs elections where it is written in one go, or this test could not fail', async () => {
  const cluster = new Cluster(false);
  await cluster.scheduler.run(1_000);
  const [term = 0] = cluster.terms;
  await cluster.write(400);
  expect(Math.max(...cluster.terms)).toBeGreaterThan(term);
});
