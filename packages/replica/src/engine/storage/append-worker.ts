/**
 * Raft's append thread: persists entries and hard state one batch at a time, while the loop keeps
 * running. Everything that arrives during a sync shares the next one (group commit).
 *
 * Nothing is written before the command that opens the journal, so a cluster without a manifest
 * leaves nothing on disk. That command is written with a snapshot of the applied state and the
 * whole log after it, so that every disk is self-contained. This process never reads back its own
 * writes (I2).
 *
 * Between Raft accepting a leader's snapshot and its restoration here, the local state is stale:
 * nothing may be applied to it and no snapshot may be taken of it.
 *
 * A new commit index alone causes no sync, because nothing depends on its durability (it is
 * volatile in figure 2 of the Raft paper). It is written with the next record.
 */
import { byteLengthOf } from '@witan/core';
import {
  NO_NODE,
  encodeSnapshotParts,
  entriesSizeBytes,
  isEmptyHardState,
  type Entry,
  type HardState,
  type Message,
  type Snapshot,
} from 'raft-ts';
import { sleep, type Scheduler } from '../../scheduler.ts';
import type { Applier } from '../applier.ts';
import type { DurableLog } from './durable-log.ts';
import { encodeDurableRecord } from './durable-records.ts';
import type { EngineStorage } from './engine-storage.ts';
import { decodeEnvelope } from '../envelope.ts';
import { turn } from '../in-slices.ts';
import { splitLink } from './log-chain.ts';
import type { RaftEngineOptions } from '../options.ts';

/** Target size of the records for entries after a snapshot; far below the journal's limit. */
const TAIL_RECORD_BYTES: number = 8 * 1024 * 1024;
/** Above this size, entries are encoded in one loop iteration and sealed in another. */
const LARGE_BYTES: number = 1024 * 1024;
/** Retry interval while the disk has no free space for a snapshot. */
const DISK_FULL_RETRY_MS = 5_000;
const DISK_FULL = 'not enough disk space for a snapshot';

export interface AppendWorkerOptions {
  readonly storage: EngineStorage;
  readonly durable: DurableLog;
  readonly scheduler: Scheduler;
  /**
   * Takes the initial snapshot, if the log starts with state that must be persisted. It is written
   * first, and therefore before anything is acknowledged (I3). A leader's snapshot that arrives
   * earlier replaces it.
   */
  readonly start?: (() => Promise<Snapshot>) | undefined;
  /** A leader's write starts after its messages have left, because the followers finish last. */
  readonly isLeader?: () => boolean;
  /** Whether a snapshot's state holds a manifest. */
  readonly snapshotOpensJournal: (snapshot: Snapshot) => boolean;
  readonly applier: Pick<Applier, 'prepare' | 'restore'>;
  /** The state up to this index came from the leader. */
  readonly onRestored: (index: number) => void;
  /** Delivers the responses that were waiting for the sync. */
  readonly deliver: (responses: readonly Message[]) => void;
  readonly onEvent?: RaftEngineOptions['onEvent'];
  /** A write failed. Retrying would be wrong: the pages may be marked clean (fsync, ATC'20). */
  readonly fatal: (error: unknown) => void;
}

/** A message for the append thread, or a snapshot of our own for the journal. */
type Job =
  | { readonly kind: 'append'; readonly message: Message }
  | { readonly kind: 'start'; readonly make: () => Promise<Snapshot> }
  | { readonly kind: 'open' | 'shorten'; readonly snapshot: Snapshot };

export class AppendWorker {
  readonly #options: AppendWorkerOptions;
  #queue: Job[] = [];
  #running = false;
  #open = false;
  #stopped = false;
  /** The latest hard state, if it has not been written yet. */
  #unwritten: HardState | undefined;
  /** Index of the newest snapshot that a leader has sent; 0 once it is restored. */
  #awaited = 0;
  /** Index of the newest snapshot that was given to the disk. */
  #savedIndex = 0;
  /** The pending write of a local snapshot. */
  #shortening: Promise<void> = Promise.resolve();
  /** Whether the last snapshot fit on disk, so that a full disk is reported only once. */
  #hadRoom = true;
  readonly #overtaken = Promise.withResolvers<undefined>();
  /** Term and vote as of the last record. */
  #promised: Pick<HardState, 'term' | 'vote'> = { term: 0, vote: NO_NODE };

  constructor(options: AppendWorkerOptions) {
    this.#options = { ...options, start: undefined };
    if (options.start === undefined) return;
    this.#open = true;
    this.#push({ kind: 'start', make: options.start });
  }

  /** Whether a command has opened the journal. */
  get journalOpen(): boolean {
    return this.#open;
  }

  /** Whether a leader's snapshot waits to be restored. */
  get awaitsSnapshot(): boolean {
    return this.#awaited > 0;
  }

  /** Opens the journal immediately, with the snapshot that precedes the log. */
  openWith(snapshot: Snapshot): void {
    this.#open = true;
    this.#push({ kind: 'open', snapshot });
  }

  enqueue(message: Message): void {
    const index = message.snapshot?.metadata.index ?? 0;
    if (index > 0) {
      this.#awaited = index;
      this.#overtaken.resolve(undefined);
    }
    this.#push({ kind: 'append', message });
  }

  /**
   * Saves a snapshot of the applied state, space permitting, so that older records can be deleted.
   */
  shorten(snapshot: Snapshot): void {
    if (this.#open) this.#push({ kind: 'shorten', snapshot });
  }

  stop(): void {
    this.#stopped = true;
    this.#queue = [];
  }

  #push(job: Job): void {
    if (this.#stopped) return;
    this.#queue.push(job);
    if (!this.#running) void this.#run();
  }

  async #run(): Promise<void> {
    this.#running = true;
    try {
      if (this.#options.isLeader?.() === true) await turn(this.#options.scheduler);
      while (this.#queue.length > 0 && !this.#stopped) {
        const batch = this.#queue;
        this.#queue = [];
        await this.#write(batch);
        if (this.#stopped) return;
        for (const job of batch) {
          if (job.kind === 'append') this.#options.deliver(job.message.responses);
        }
      }
    } catch (error) {
      this.#failed(error);
    } finally {
      this.#running = false;
    }
  }

  #failed(error: unknown): void {
    if (this.#stopped) return;
    this.#stopped = true;
    this.#options.fatal(error);
  }

  /** @param batch is extended with queued jobs if the journal needs them for its first snapshot */
  async #write(batch: Job[]): Promise<void> {
    const records: Uint8Array[] = [];
    for (const job of batch) {
      const snapshot = await this.#snapshotOf(job);
      if (job.kind === 'start' && snapshot === undefined) batch.push(...this.#queue.splice(0));
      if (snapshot !== undefined && snapshot.metadata.index > 0) {
        await this.#flush(records);
        await this.#shortening;
        if (job.kind === 'append') await this.#install(snapshot);
        else if (job.kind !== 'shorten') await this.#save(snapshot);
        else if (await this.#isWorthSaving(snapshot)) {
          // The records that it replaces are on disk, so nothing has to wait for it.
          this.#shortening = this.#save(snapshot).catch(this.#failed.bind(this));
        }
      }
      if (job.kind !== 'append') continue;
      if (entriesSizeBytes(job.message.entries) > LARGE_BYTES) await turn(this.#options.scheduler);
      if (this.#stopped) return;
      const opens = this.#take(job.message, records);
      if (opens) await this.#save(this.#options.storage.snapshotNow());
    }
    await this.#flush(records);
  }

  /** @returns whether this message opens the journal, in which case it adds nothing to `records` */
  #take(message: Message, records: Uint8Array[]): boolean {
    const { storage } = this.#options;
    const state = { term: message.term, vote: message.vote, commit: message.commit };
    if (!isEmptyHardState(state)) {
      storage.setHardState(state);
      this.#unwritten = state;
    }
    const opens = !this.#open && message.entries.some(opensJournal);
    storage.append(message.entries);
    if (opens) this.#open = true;
    else if (this.#open && (message.entries.length > 0 || this.#promises())) {
      records.push(this.#record(message.entries));
    }
    return opens;
  }

  /** Whether a term or vote is not on disk yet. */
  #promises(): boolean {
    const { term, vote } = this.#unwritten ?? this.#promised;
    return term !== this.#promised.term || vote !== this.#promised.vote;
  }

  /** @param entries already in the storage; if empty, the record describes the whole log */
  #record(entries: readonly Entry[]): Uint8Array {
    const state = this.#unwritten;
    this.#unwritten = undefined;
    this.#promised = state ?? this.#promised;
    const mark = this.#options.storage.mark(entries.at(-1)?.index);
    return encodeDurableRecord({ mark, hardState: state, entries });
  }

  /** Encodes all entries after an index into one or more records of bounded size. */
  #recordsBehind(index: number): readonly Uint8Array[] {
    const { storage } = this.#options;
    const end = storage.lastIndex() + 1;
    const records: Uint8Array[] = [];
    let next = Math.max(index + 1, storage.firstIndex());
    while (next < end) {
      const entries = storage.entries(next, end, TAIL_RECORD_BYTES);
      records.push(this.#record(entries));
      next += entries.length;
    }
    return records.length > 0 ? records : [this.#record([])];
  }

  /** Replaces the state and the log with a leader's snapshot. */
  async #install(snapshot: Snapshot): Promise<void> {
    const { storage, snapshotOpensJournal, scheduler, applier, onRestored } = this.#options;
    const state = { ...snapshot, data: splitLink(snapshot.data).data };
    await applier.prepare(state);
    if (this.#stopped) return;
    storage.applySnapshot(snapshot);
    applier.restore(state);
    onRestored(snapshot.metadata.index);
    if (this.#awaited <= snapshot.metadata.index) this.#awaited = 0;
    // The log on disk does not lead to the new state, so the snapshot must be written first.
    while (this.#open && !this.#stopped && !(await this.#hasRoom(snapshot))) {
      await sleep(scheduler, DISK_FULL_RETRY_MS);
    }
    if (!this.#open && snapshotOpensJournal(snapshot)) this.#open = true;
    if (!this.#open || this.#stopped) return;
    // The log may have been compacted past the snapshot while it waited for free space.
    await this.#save(this.#isWhole(snapshot) ? snapshot : storage.snapshotNow());
  }

  /**
   * A queued local snapshot is skipped if the one on disk is newer by now, or if the entries after
   * it were compacted.
   */
  async #isWorthSaving(snapshot: Snapshot): Promise<boolean> {
    const isNewer = snapshot.metadata.index > this.#savedIndex;
    return isNewer && this.#isWhole(snapshot) && (await this.#hasRoom(snapshot));
  }

  /** Whether the in-memory log has all entries after the snapshot. */
  #isWhole({ metadata }: Snapshot): boolean {
    return metadata.index + 1 >= this.#options.storage.firstIndex();
  }

  async #save(snapshot: Snapshot): Promise<void> {
    const { storage, durable } = this.#options;
    this.#savedIndex = snapshot.metadata.index;
    // Rewrite the entries after the snapshot, because their old records may be deleted.
    this.#unwritten = storage.initialState().hardState;
    const tail = this.#recordsBehind(snapshot.metadata.index);
    await durable.saveSnapshot(snapshot.metadata, encodeSnapshotParts(snapshot), tail);
  }

  /** Whether the disk has free space for a snapshot and the entries after it. */
  async #hasRoom({ metadata, data }: Snapshot): Promise<boolean> {
    const { storage, durable } = this.#options;
    const from = Math.max(metadata.index + 1, storage.firstIndex());
    const end = storage.lastIndex() + 1;
    const tail = from < end ? storage.entries(from, end, Number.MAX_SAFE_INTEGER) : [];
    const byteLength = tail.reduce((sum, entry) => sum + entry.data.byteLength, data.byteLength);
    const hasRoom = await durable.hasRoomFor(byteLength);
    if (!hasRoom && this.#hadRoom) this.#options.onEvent?.(DISK_FULL, { bytes: byteLength });
    this.#hadRoom = hasRoom;
    return hasRoom;
  }

  #snapshotOf(job: Job): Snapshot | undefined | Promise<Snapshot | undefined> {
    if (job.kind === 'append') return job.message.snapshot;
    return job.kind === 'start'
      ? Promise.race([job.make(), this.#overtaken.promise])
      : job.snapshot;
  }

  async #flush(records: Uint8Array[]): Promise<void> {
    if (records.length === 0) return;
    if (byteLengthOf(records) > LARGE_BYTES) await turn(this.#options.scheduler);
    await this.#options.durable.append(records.splice(0));
  }
}

function opensJournal(entry: Entry): boolean {
  return entry.type === 'EntryNormal' && decodeEnvelope(entry.data)?.opensJournal === true;
}
