/**
 * Raft's log storage: entirely in memory, with snapshots taken on demand. The copy on disk is never
 * read here (I2, I4).
 */
import { assert } from '@witan/core';
import {
  MemoryStorage,
  NO_NODE,
  RaftError,
  type ConfState,
  type Entry,
  type HardState,
  type Index,
  type InitialState,
  type Snapshot,
  type Storage,
  type Term,
} from 'raft-ts';
import type { Scheduler } from '../../scheduler.ts';
import type { Configuration, StateSubscriber } from '../consensus-engine.ts';
import type { LogMark } from './durable-records.ts';
import { LogChain, NO_HASH, joinLink, splitLink } from './log-chain.ts';
import { SnapshotMaker, type SnapshotMakerOptions } from './snapshot-maker.ts';

/** Index of the genesis state. It is above 0, so that every first voter's log starts after it. */
export const BOOTSTRAP_INDEX = 1;
const BOOTSTRAP_TERM = 1;

/** The state that an epoch begins with. */
export interface Bootstrap {
  readonly configuration: Configuration;
  readonly snapshot: Uint8Array;
  /** The log index of this state; defaults to that of a new cluster. */
  readonly index?: number;
}

/** Makes the state machine's snapshot as of the last applied entry. */
export interface SnapshotSource {
  /** Kept in step with the log; absent: one without links. */
  readonly chain?: LogChain | undefined;
  appliedIndex(): Index;
  confState(): ConfState;
  readonly subscriber: Pick<StateSubscriber, 'snapshot' | 'snapshotSlices'>;
  readonly scheduler: Pick<Scheduler, 'monotonicMs'>;
}

export class EngineStorage implements Storage {
  readonly #log: MemoryStorage = new MemoryStorage();
  /** The hash chain over the log. */
  readonly chain: LogChain;
  readonly #source: SnapshotSource;
  readonly #maker: SnapshotMaker;

  constructor(source: SnapshotSource) {
    this.#source = source;
    this.chain = source.chain ?? new LogChain(NO_HASH);
    this.#maker = new SnapshotMaker({
      ...source,
      place: () => this.#place(),
    });
  }

  /** The mark of an entry, by default the last one; undefined while the log is empty. */
  mark(index: Index = this.lastIndex()): LogMark | undefined {
    const link = this.chain.at(index);
    return link === undefined ? undefined : { index, term: this.term(index), link };
  }

  /**
   * Installs an epoch's initial state, identical on all first voters, at the start of the log.
   * Terms restart: messages carry the epoch, so terms of different epochs are never compared.
   */
  bootstrap({ index = BOOTSTRAP_INDEX, snapshot }: Omit<Bootstrap, 'configuration'>): void {
    const confState = this.#source.confState();
    const metadata = { index, term: BOOTSTRAP_TERM, confState };
    this.applySnapshot({ data: joinLink(snapshot, this.chain.genesis()), metadata });
    this.setHardState({ term: BOOTSTRAP_TERM, vote: NO_NODE, commit: index });
  }

  initialState(): InitialState {
    return this.#log.initialState();
  }

  entries(lo: Index, hi: Index, maxBytes: number): readonly Entry[] {
    return this.#log.entries(lo, hi, maxBytes);
  }

  term(index: Index): Term {
    return this.#log.term(index);
  }

  firstIndex(): Index {
    return this.#log.firstIndex();
  }

  lastIndex(): Index {
    return this.#log.lastIndex();
  }

  /**
   * A snapshot whose configuration includes every member that can request it.
   *
   * @throws RaftError RAFT_SNAPSHOT_TEMPORARILY_UNAVAILABLE while it is in progress
   */
  snapshot(): Snapshot {
    const snapshot = this.trySnapshot();
    if (snapshot !== undefined) return snapshot;
    throw new RaftError('RAFT_SNAPSHOT_TEMPORARILY_UNAVAILABLE', 'snapshot is being made');
  }

  /**
   * Returns the snapshot if it is ready. Otherwise starts it; call `goOn` until `isMaking` is
   * false.
   *
   * @param since the minimum index that it must cover
   */
  trySnapshot(since: Index = 0): Snapshot | undefined {
    const { made, isMaking } = this.#maker;
    // Advance once per loop iteration, however often it is requested.
    if (isMaking) return undefined;
    if (made === undefined || made.snapshot.metadata.index < since) return this.#maker.goOn();
    const { index, confState } = made.snapshot.metadata;
    const isNew = index === this.#source.appliedIndex();
    // A large snapshot is reused until the membership changes or the log is compacted past it.
    const isGood = confState === this.#source.confState() && index + 1 >= this.firstIndex();
    return isNew || (made.isLong && isGood) ? made.snapshot : this.#maker.goOn();
  }

  /** The state as of the last applied entry, however long it takes to make. */
  snapshotNow(): Snapshot {
    const { made } = this.#maker;
    const isNew = made?.snapshot.metadata.index === this.#source.appliedIndex();
    return isNew ? made.snapshot : this.#maker.finish();
  }

  get isMaking(): boolean {
    return this.#maker.isMaking;
  }

  /** Continues a snapshot in progress. */
  goOn(): void {
    if (this.#maker.isMaking) this.#maker.goOn();
  }

  append(entries: readonly Entry[]): void {
    this.#log.append(entries);
    this.chain.append(entries);
  }

  setHardState(state: HardState): void {
    this.#log.setHardState(state);
  }

  /** @param snapshot from a leader, with the hash link appended to its data */
  applySnapshot(snapshot: Snapshot): void {
    this.#log.applySnapshot(snapshot);
    this.chain.reset(snapshot.metadata.index, splitLink(snapshot.data).link);
    this.#maker.forget();
  }

  compact(index: Index): void {
    this.#log.compact(index);
    this.chain.compact(index);
  }

  #place(): ReturnType<SnapshotMakerOptions['place']> {
    const index = this.#source.appliedIndex();
    const link = this.chain.at(index);
    assert(link !== undefined, 'what was applied is in the chain');
    const confState = this.#source.confState();
    return { metadata: { index, term: this.#log.term(index), confState }, link };
  }
}
