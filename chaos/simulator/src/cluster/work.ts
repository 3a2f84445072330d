/**
 * What a replica does with its state takes time of its thread. The simulated state is tiny, so that
 * the time is charged for the state that it stands for: in some runs one that takes seconds to
 * write. Nothing here changes what is applied or read.
 */
import type { Slices } from '@witan/core';
import type { StateSubscriber } from '@witan/replica';
import { SimRandom } from '../random.ts';
import type { Register } from './register.ts';
import type { Thread } from './thread.ts';

/** What work costs in a run, in simulated milliseconds. */
export interface Costs {
  /** Applying one command. */
  readonly applyMs: number;
  /** Writing a snapshot, once the state has grown. */
  readonly snapshotMs: number;
  readonly isLarge: boolean;
  /** Whether many commands come at once, now and then, so that replicas are behind with them. */
  readonly isBursty: boolean;
  /** Off is a negative control: a snapshot is written in one go. */
  readonly inSlices: boolean;
}

/** One message, encoded or decoded. */
export const MESSAGE_MS = 0.02;
/** In the first byte of a snapshot, which is in the clear; see `replica`, cluster-state.ts. */
const HOLDS_MANIFEST = 1;
const SMALL_SNAPSHOT_MS = 0.2;
/** From so many commands on a state has its size: every cluster begins with a small one. */
const GROWN_FROM = 8;
/** Reading a snapshot checks it too, and takes so many times as long as writing it. */
const READING = 2;
/** Writing gives way after so long. */
const SLICE_MS = 10;
/** Beside the messages, a snapshot travels in this part of the time that it takes to write. */
const TRAVELLING = 0.3;

/** See `SimRandom`: what else a seed draws stays as it is. */
const STREAM = 6;
const LARGE_SHARE = 0.2;
const BURSTY_SHARE = 0.3;

/** Most states are small and most commands quick. */
export function drawCosts(seed: number, inSlices: boolean): Costs {
  const random = new SimRandom(seed, STREAM);
  const applyMs = random.pick([0.1, 0.1, 0.1, 1, 5]);
  const isLarge = random.chance(LARGE_SHARE);
  const snapshotMs = isLarge ? random.between(1_000, 3_000) : SMALL_SNAPSHOT_MS;
  const isBursty = isLarge || random.chance(BURSTY_SHARE);
  return { applyMs, snapshotMs, isLarge, isBursty, inSlices };
}

/** How long one snapshot takes from the first slice to the restored state, when all goes well. */
export function handOverMs({ snapshotMs }: Costs): number {
  return snapshotMs * (1 + TRAVELLING + READING);
}

/** Charges one process for what it does with its state. */
export class Work {
  readonly #costs: Costs;
  readonly #thread: Thread;
  readonly #register: Register;
  #subscriber: StateSubscriber | undefined;
  /** Until when it read a large state, and did nothing else. */
  readUntilMs = 0;
  /** Whether the slices of the snapshot that is sealed next are charged. */
  #isCharged = false;

  readonly #appliedIndex: () => number;

  constructor(costs: Costs, thread: Thread, register: Register, appliedIndex: () => number) {
    this.#appliedIndex = appliedIndex;
    this.#costs = costs;
    this.#thread = thread;
    this.#register = register;
  }

  get #snapshotMs(): number {
    return this.#register.applied < GROWN_FROM ? SMALL_SNAPSHOT_MS : this.#costs.snapshotMs;
  }

  get travelMs(): number {
    return this.#snapshotMs * TRAVELLING;
  }

  applied(): void {
    this.#thread.spend(this.#costs.applyMs);
  }

  restored(): void {
    this.#thread.spend(this.#snapshotMs * READING);
    if (this.#snapshotMs > SMALL_SNAPSHOT_MS) this.readUntilMs = this.#thread.freeAtMs;
  }

  /** A snapshot is sealed: what was not made in slices is made now. */
  sealed(): void {
    if (!this.#isCharged) this.#thread.spend(this.#snapshotMs);
    this.#isCharged = false;
  }

  /** Charges for each slice of the subscriber's snapshots, where it makes them so. */
  follow(subscriber: StateSubscriber): void {
    if (subscriber === this.#subscriber) return;
    this.#subscriber = subscriber;
    const make = subscriber.snapshot.bind(subscriber);
    subscriber.snapshot = () => this.#marked(make());
    const slices = subscriber.snapshotSlices?.bind(subscriber);
    if (slices === undefined) return;
    subscriber.snapshotSlices = () => {
      this.#register.keep(this.#appliedIndex());
      return this.#slices(slices());
    };
  }

  *#slices(inner: Slices<readonly Uint8Array[]>): Slices<readonly Uint8Array[]> {
    if (this.#costs.inSlices) {
      for (let leftMs = this.#snapshotMs; leftMs > 0; leftMs -= SLICE_MS) {
        this.#thread.spend(Math.min(leftMs, SLICE_MS));
        yield;
      }
      this.#isCharged = true;
    }
    for (;;) {
      const step = inner.next();
      if (step.done === true) {
        const [head = new Uint8Array(1), ...rest] = step.value;
        return [this.#marked(head), ...rest];
      }
      yield;
    }
  }

  /**
   * The first command stands for the first manifest: whoever is given a state behind it opens its
   * journal with that, and writes none of its own.
   */
  #marked(snapshot: Uint8Array): Uint8Array {
    if (this.#register.applied > 0) snapshot[0] = (snapshot[0] ?? 0) | HOLDS_MANIFEST;
    return snapshot;
  }
}
