/**
 * Decides when to compact the log. The journal is compacted by a snapshot after a number of entries
 * or bytes. The in-memory log is compacted much sooner, because a snapshot for a peer can be taken
 * at any time: it retains enough for a slightly lagging follower, and at most about twice that.
 */
import type { AppendWorker } from './append-worker.ts';
import type { Applier } from '../applier.ts';
import type { EngineStorage } from './engine-storage.ts';
import type { EngineTuning } from '../tuning.ts';

/**
 * Snapshots slow a replica down, so they are staggered by node id: in this many steps, up to half
 * an interval early.
 */
const SHIFTS = 8;

/** Dependencies of `Compactor`. */
export interface CompactorOptions {
  readonly nodeId: number;
  readonly tuning: Pick<
    EngineTuning,
    'snapshotEntries' | 'snapshotBytes' | 'keepEntries' | 'keepBytes'
  >;
  readonly applier: Pick<Applier, 'appliedIndex' | 'appliedBytes'>;
  readonly storage: EngineStorage;
  /** Until the journal is open, the in-memory log is the only copy and is not compacted. */
  readonly journal: Pick<AppendWorker, 'journalOpen' | 'awaitsSnapshot' | 'shorten'>;
}

interface LogPosition {
  readonly index: number;
  readonly bytes: number;
}

/** Compacts the journal and the in-memory log when due. */
export class Compactor {
  readonly #options: CompactorOptions;
  /** As of the last snapshot. */
  #index: number;
  #bytes = 0;
  /** The next compaction point of the in-memory log, and the bytes applied up to it. */
  #nextCut: LogPosition = { index: 0, bytes: 0 };

  #isDemanded = false;
  /** The position that the next journal snapshot must cover; undefined if none is due. */
  #due: LogPosition | undefined;

  constructor(options: CompactorOptions) {
    this.#options = options;
    this.#index = options.applier.appliedIndex;
  }

  /** The state up to here came as a snapshot. */
  restored(index: number): void {
    this.#index = index;
    this.#due = undefined;
  }

  /** Forces compaction at the next check, because older records are sealed with other keys. */
  demand(): void {
    this.#isDemanded = true;
  }

  /** Compacts if due, unless a leader's snapshot is about to replace the log. */
  look(): void {
    if (this.#options.journal.awaitsSnapshot) return;
    if (this.#isDemanded) this.#forgetAll();
    this.#forget();
    this.#makeSnapshot();
  }

  /** Compacts the in-memory log at intervals of `keepEntries` or `keepBytes`. */
  #forget(): void {
    const { tuning, applier, storage, journal } = this.#options;
    // A snapshot in progress needs the entries that follow it.
    if (storage.isMaking) return;
    const { appliedIndex: index, appliedBytes: bytes } = applier;
    const isFar = index - this.#nextCut.index >= tuning.keepEntries;
    if (!isFar && bytes - this.#nextCut.bytes < tuning.keepBytes) return;
    const cut = this.#nextCut.index;
    this.#nextCut = { index, bytes };
    if (journal.journalOpen && cut >= storage.firstIndex()) storage.compact(cut);
  }

  /** Drops the applied in-memory log. A follower that needs any of it gets a snapshot. */
  #forgetAll(): void {
    const { applier, storage, journal } = this.#options;
    const { appliedIndex: index, appliedBytes: bytes } = applier;
    this.#nextCut = { index, bytes };
    this.#isDemanded = false;
    this.#due = { index, bytes };
    if (journal.journalOpen && index >= storage.firstIndex()) storage.compact(index);
  }

  #makeSnapshot(): void {
    const { nodeId, tuning, applier, storage, journal } = this.#options;
    const { appliedIndex, appliedBytes } = applier;
    const share = 1 - (nodeId % SHIFTS) / (2 * SHIFTS);
    const isDue =
      appliedIndex - this.#index >= tuning.snapshotEntries * share ||
      appliedBytes - this.#bytes >= tuning.snapshotBytes * share;
    if (isDue) this.#due ??= { index: appliedIndex, bytes: appliedBytes };
    if (this.#due === undefined) return;
    // A snapshot of a large state takes several calls.
    const snapshot = storage.trySnapshot(this.#due.index);
    if (snapshot === undefined) return;
    this.#index = snapshot.metadata.index;
    this.#bytes = this.#due.bytes;
    this.#due = undefined;
    journal.shorten(snapshot);
  }
}
