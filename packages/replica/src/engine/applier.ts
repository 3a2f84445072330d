/**
 * Raft's apply thread: feeds committed entries to the subscriber in order, and wakes callers
 * that wait for an entry's outcome or for an index.
 */
import { assert, type Slices } from '@witan/core';
import {
  decodeConfChangeV2,
  LocalApplyThread,
  makeMessage,
  type ConfChangeV2,
  type ConfState,
  type Entry,
  type Message,
  type Snapshot,
} from 'raft-ts';
import type { Scheduler } from '../scheduler.ts';
import type { Configuration, StateSubscriber } from './consensus-engine.ts';
import { decodeEnvelope, type Envelope } from './envelope.ts';
import { goOn, inTurns, SLICE_MS } from './in-slices.ts';
import type { Proposer } from './proposer.ts';
import { Waiters } from './waiters.ts';

const CONF_CHANGE_BYTES_MAX = 64 * 1024;
/** Number of entries applied between clock checks. */
const CLOCK_CHECK_INTERVAL = 16;
/** Commands of at least this size are read ahead, in slices. */
const LARGE_BYTES = 32 * 1024;

export interface ApplierOptions<Outcome> {
  readonly nodeId: number;
  readonly subscriber: StateSubscriber<Outcome>;
  readonly scheduler: Scheduler;
  readonly waitersMax: number;
  /** The state that the subscriber holds at the start. */
  readonly appliedIndex: number;
  readonly confState: ConfState;
  /** Applies a configuration change to the Raft core. */
  readonly applyConfChange: (change: ConfChangeV2) => ConfState;
  readonly onMembership: () => void;
  /** Whether applying is paused because a leader's snapshot is about to replace the state. */
  readonly isHeld: () => boolean;
  /** Is notified of the outcomes of its proposals. */
  readonly proposer: Pick<Proposer<Outcome>, 'applied' | 'passed' | 'skippedTo'>;
}

export class Applier<Outcome = unknown> {
  readonly #options: ApplierOptions<Outcome>;
  readonly #indexes: Waiters<number, undefined>;
  readonly #queue: Message[] = [];
  #appliedIndex: number;
  #confState: ConfState;
  /** Number of applied entries in the first queued message. */
  #done = 0;
  /** The entry being read ahead, and the remaining slices, if any. */
  #ahead: { readonly index: number; readonly slices: Slices | undefined } | undefined;
  /** Bytes of commands applied so far. */
  appliedBytes = 0;

  constructor(options: ApplierOptions<Outcome>) {
    this.#options = options;
    this.#appliedIndex = options.appliedIndex;
    this.#confState = options.confState;
    this.#indexes = new Waiters(options.scheduler, options.waitersMax);
  }

  get appliedIndex(): number {
    return this.#appliedIndex;
  }

  get confState(): ConfState {
    return this.#confState;
  }

  get configuration(): Configuration {
    return configurationOf(this.#confState);
  }

  get hasWork(): boolean {
    return this.#queue.length > 0 && !this.#options.isHeld();
  }

  enqueue(message: Message): void {
    this.#queue.push(message);
  }

  /** Queues entries that need no response to the core. */
  enqueueEntries(entries: readonly Entry[]): void {
    this.enqueue(makeMessage({ type: 'MsgStorageApply', to: LocalApplyThread, entries }));
  }

  /**
   * Applies queued entries for about `SLICE_MS`, so that the loop can send heartbeats in between.
   *
   * @returns the responses for the core
   */
  next(): readonly Message[] {
    const message = this.#queue[0];
    if (message === undefined || this.#options.isHeld()) return [];
    const untilMs = this.#options.scheduler.monotonicMs() + SLICE_MS;
    while (this.#done < message.entries.length) {
      const entry = message.entries[this.#done];
      // A snapshot may have overtaken entries that were waiting here; it contains them.
      const isDue = entry !== undefined && entry.index > this.#appliedIndex;
      if (isDue && !this.#isRead(entry)) return [];
      this.#done += 1;
      if (isDue) this.#apply(entry);
      if (this.#done % CLOCK_CHECK_INTERVAL !== 0) continue;
      if (this.#options.scheduler.monotonicMs() >= untilMs) return [];
    }
    this.#queue.shift();
    this.#done = 0;
    return message.responses;
  }

  /** Reads a leader's snapshot, which takes long where the state is large. */
  async prepare({ data }: Snapshot): Promise<void> {
    const { subscriber, scheduler } = this.#options;
    const slices = subscriber.prepare?.(data);
    if (slices !== undefined) await inTurns(slices, scheduler);
  }

  /** Replaces the state by a leader's snapshot. */
  restore(snapshot: Snapshot): void {
    const { index, confState } = snapshot.metadata;
    assert(index > this.#appliedIndex, 'a snapshot never takes the state back');
    this.#confState = confState;
    this.#appliedIndex = index;
    this.#options.subscriber.restore(index, this.configuration, snapshot.data);
    this.#options.onMembership();
    this.#options.proposer.skippedTo(index);
    for (const key of this.#indexes.keys()) {
      if (key <= index) this.#indexes.resolve(key, undefined);
    }
  }

  waitApplied(index: number, timeoutMs: number): Promise<void> {
    if (index <= this.#appliedIndex) return Promise.resolve();
    return this.#indexes.wait(index, timeoutMs, 'REPLICA_TIMED_OUT');
  }

  stop(): void {
    this.#queue.length = 0;
    this.#indexes.rejectAll();
  }

  /**
   * Whether an entry is ready to apply. A large one is first read in slices, yielding in between.
   */
  #isRead(entry: Entry): boolean {
    const { subscriber, scheduler } = this.#options;
    if (entry.type !== 'EntryNormal' || entry.data.byteLength < LARGE_BYTES) return true;
    if (this.#ahead?.index !== entry.index) {
      const command = decodeEnvelope(entry.data)?.command;
      const slices = command && subscriber.readAhead?.(command);
      if (slices === undefined) return true;
      this.#ahead = { index: entry.index, slices };
    }
    const { index, slices } = this.#ahead;
    if (slices === undefined) {
      this.#ahead = undefined;
      return true;
    }
    // Applying it is slow too, so that gets its own loop iteration.
    if (goOn(slices, scheduler) !== undefined) this.#ahead = { index, slices: undefined };
    return false;
  }

  #apply(entry: Entry): void {
    assert(entry.index === this.#appliedIndex + 1, 'entries are applied in order without a gap');
    this.#appliedIndex = entry.index;
    this.appliedBytes += entry.data.byteLength;
    if (entry.type === 'EntryNormal') this.#applyCommand(entry);
    else this.#applyConfChange(entry);
    this.#indexes.resolve(entry.index, undefined);
  }

  #applyCommand(entry: Entry): void {
    const envelope = decodeEnvelope(entry.data);
    if (envelope === undefined) {
      // The empty entry that starts a term, or a rejected configuration change.
      this.#options.subscriber.advance(entry.index);
      this.#options.proposer.passed(entry, undefined);
      return;
    }
    const outcome = this.#options.subscriber.apply(entry.index, envelope.command);
    this.#options.proposer.applied(entry, this.#ownSequence(envelope), outcome);
  }

  #applyConfChange(entry: Entry): void {
    const change = decodeConfChangeV2(entry.data, CONF_CHANGE_BYTES_MAX);
    this.#confState = this.#options.applyConfChange(change);
    const envelope = decodeEnvelope(change.context);
    const context = envelope?.command ?? new Uint8Array(0);
    this.#options.subscriber.applyMembership(entry.index, this.configuration, context);
    this.#options.onMembership();
    this.#options.proposer.passed(entry, this.#ownSequence(envelope));
  }

  #ownSequence(envelope: Envelope | undefined): number | undefined {
    return envelope?.proposer === this.#options.nodeId ? envelope.sequence : undefined;
  }
}

function configurationOf(state: ConfState): Configuration {
  const learners = [...state.learners, ...state.learnersNext].toSorted((a, b) => a - b);
  return { voters: state.voters, votersOutgoing: state.votersOutgoing, learners };
}
