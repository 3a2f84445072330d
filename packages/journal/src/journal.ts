/**
 * The journal: sealed records in segments, and snapshots that replace them.
 *
 * It stores opaque bytes and has no keys (I4). An append is acknowledged only after fdatasync;
 * appends that arrive during a sync share the next one (group commit). After a failed write or sync
 * of a segment, every call rejects with the first error, and the process should exit and recover
 * from disk. If there is no space for a new segment, appends wait in order, unacknowledged, until
 * there is (room.ts, I3). Data read back is a cache, never evidence of freshness (I4).
 */
import { join } from 'node:path';
import { byteLengthOf } from '@witan/core';
import { JournalError } from './errors.ts';
import { createDurably } from './files.ts';
import { RECORD_BYTES_MAX } from './frames.ts';
import type { JournalFile, JournalLock, JournalFs } from './fs.ts';
import { snapshotName, parseNames, segmentName } from './names.ts';
import type { DiskJournal, JournalSettings, SnapshotToSave } from './options.ts';
import type { ResumePosition } from './recover.ts';
import { RoomFinder, roomAt } from './room.ts';
import { SegmentWriter, batchBytes, type SegmentStart } from './segment-writer.ts';
import { OWNER_BYTES_MAX } from './segment.ts';
import { SNAPSHOT_BYTES_MAX, TAIL_RECORDS_MAX, writeSnapshotParts } from './snapshot.ts';

/** Maximum bytes per group commit, unless a single append is larger. */
const BATCH_BYTES_MAX: number = 8 * 1024 * 1024;
/** Maximum bytes of one append, which is never split across segments. */
const APPEND_BYTES_MAX: number = 256 * 1024 * 1024;
/** Maximum number of queued snapshots. */
const SNAPSHOTS_PENDING_MAX = 4;

interface Resolvers<Value> {
  readonly resolve: (value: Value) => void;
  readonly reject: (error: unknown) => void;
}

type Task =
  | {
      readonly kind: 'append';
      readonly records: readonly Uint8Array[];
      readonly byteLength: number;
      readonly settlers: Resolvers<void>;
    }
  | {
      readonly kind: 'cut';
      /** Undefined keeps the current one. */
      readonly owner: Uint8Array | undefined;
      /** Size of the snapshot that goes before the segment, or 0 for none. */
      readonly snapshotBytes: number;
      readonly settlers: Resolvers<SegmentStart>;
    }
  | { readonly kind: 'end'; readonly settlers: Resolvers<void> };

/** The journal on a JournalFs. */
export class SegmentedJournal implements DiskJournal {
  readonly #settings: JournalSettings;
  readonly #room: RoomFinder;
  readonly #lock: JournalLock;
  /** Position at which an earlier process stopped; cleared once this one starts writing. */
  #place: ResumePosition | undefined;
  readonly #tasks: Task[] = [];
  #writer: SegmentWriter | undefined;
  #started = false;
  #running = false;
  #backlogBytes = 0;
  #snapshotsPending = 0;
  /** Whether the journal is still empty. */
  #isBlank: boolean;
  #lastSnapshot: Promise<void> = Promise.resolve();
  #failure: JournalError | undefined;
  #closing: Promise<void> | undefined;

  constructor(settings: JournalSettings, lock: JournalLock, place: ResumePosition) {
    this.#settings = settings;
    this.#room = new RoomFinder(settings);
    this.#lock = lock;
    this.#place = place;
    this.#isBlank = place.last === undefined;
  }

  async startSegment(owner: Uint8Array): Promise<void> {
    checkSize('owner', owner.byteLength, 0, OWNER_BYTES_MAX);
    this.#checkUsable();
    this.#started = true;
    await this.#enqueueCut(Uint8Array.from(owner));
  }

  async append(records: readonly Uint8Array[]): Promise<void> {
    this.#checkStarted();
    for (const record of records) checkSize('record', record.byteLength, 1, RECORD_BYTES_MAX);
    const byteLength = batchBytes(records);
    checkSize('append', byteLength, 0, APPEND_BYTES_MAX);
    const { backlogBytesMax } = this.#settings;
    if (this.#backlogBytes + byteLength > backlogBytesMax) {
      const fields = { bytesMax: backlogBytesMax, waiting: this.#backlogBytes, found: byteLength };
      throw new JournalError('JOURNAL_BACKLOG_FULL', { fields });
    }
    this.#backlogBytes += byteLength;
    await new Promise<void>((resolve, reject) => {
      this.#enqueue({ kind: 'append', records, byteLength, settlers: { resolve, reject } });
    });
  }

  async saveSnapshot(snapshot: SnapshotToSave): Promise<void> {
    this.#checkStarted();
    checkSnapshot(snapshot);
    await this.saveLater(snapshotBytes(snapshot), () => Promise.resolve(snapshot));
  }

  async saveLater(byteLength: number, make: () => Promise<SnapshotToSave>): Promise<void> {
    this.#checkStarted();
    if (this.#snapshotsPending >= SNAPSHOTS_PENDING_MAX) {
      const fields = { snapshotsMax: SNAPSHOTS_PENDING_MAX };
      throw new JournalError('JOURNAL_BACKLOG_FULL', { fields });
    }
    this.#snapshotsPending += 1;
    // Queue the cut now, so that all earlier appends come before it.
    const cut = this.#enqueueCut(undefined, byteLength);
    const previous = this.#lastSnapshot;
    const saved = cut.then(async (start) => {
      await previous;
      const snapshot = await make();
      checkSnapshot(snapshot);
      await this.#writeSnapshot(snapshot, start);
    });
    this.#lastSnapshot = saved.catch(() => undefined);
    try {
      await saved;
    } finally {
      this.#snapshotsPending -= 1;
    }
  }

  async hasRoomFor(byteLength: number): Promise<boolean> {
    const { fs, directory, segmentBytesMax } = this.#settings;
    const room = await roomAt(directory, fs);
    if (room === undefined) return true;
    const freeBytes = room.freeBytes + (this.#writer?.bytesUnused ?? 0);
    return byteLength + segmentBytesMax <= freeBytes;
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    this.#room.close();
    await this.#lastSnapshot;
    try {
      if (this.#failure === undefined && this.#started) {
        await new Promise<void>((resolve, reject) => {
          this.#enqueue({ kind: 'end', settlers: { resolve, reject } });
        });
      }
    } catch (error) {
      // A caller that waited for space was already rejected, and the last segment was already
      // ended.
      if (!(error instanceof JournalError) || error.code !== 'JOURNAL_CLOSED') throw error;
    } finally {
      await this.#writer?.abandon();
      await this.#lock.release();
    }
  }

  #checkUsable(): void {
    if (this.#failure !== undefined) throw this.#failure;
    if (this.#closing !== undefined) {
      throw new JournalError('JOURNAL_CLOSED', 'the journal is closed');
    }
  }

  #checkStarted(): void {
    this.#checkUsable();
    if (!this.#started) throw new JournalError('JOURNAL_NOT_STARTED');
  }

  #enqueueCut(owner: Uint8Array | undefined, snapshotBytes = 0): Promise<SegmentStart> {
    return new Promise((resolve, reject) => {
      this.#enqueue({ kind: 'cut', owner, snapshotBytes, settlers: { resolve, reject } });
    });
  }

  #enqueue(task: Task): void {
    if (this.#failure !== undefined) {
      task.settlers.reject(this.#failure);
      return;
    }
    this.#tasks.push(task);
    if (!this.#running) void this.#run();
  }

  /** The one loop that writes segments. Never rejects. */
  async #run(): Promise<void> {
    this.#running = true;
    for (let batch = this.#nextBatch(); batch.length > 0; batch = this.#nextBatch()) {
      try {
        await this.#perform(batch);
      } catch (error) {
        this.#fail(error, batch);
      }
    }
    this.#running = false;
  }

  /** Takes as many appends from the queue as may share a sync, or else one other task. */
  #nextBatch(): readonly Task[] {
    let byteLength = 0;
    let count = 0;
    for (const task of this.#tasks) {
      if (task.kind !== 'append') break;
      byteLength += task.byteLength;
      if (count > 0 && byteLength > BATCH_BYTES_MAX) break;
      count += 1;
    }
    return this.#tasks.splice(0, Math.max(count, 1));
  }

  async #perform(batch: readonly Task[]): Promise<void> {
    const [first] = batch;
    if (first?.kind === 'cut') {
      const { owner, snapshotBytes, settlers } = first;
      // Check before ending the segment: without a new one, appends could not continue.
      const isPossible =
        snapshotBytes === 0 || this.#isBlank || (await this.hasRoomFor(snapshotBytes));
      if (isPossible) {
        settlers.resolve(await this.#cut(owner, 0));
      } else {
        settlers.reject(diskFullError(snapshotBytes, this.#settings.directory));
      }
    } else if (first?.kind === 'end') {
      await this.#writer?.end();
      this.#writer = undefined;
      first.settlers.resolve();
    } else {
      await this.#appendBatch(batch.filter((task) => task.kind === 'append'));
    }
  }

  async #appendBatch(batch: readonly (Task & { readonly kind: 'append' })[]): Promise<void> {
    const records = batch.flatMap((task) => task.records);
    if (records.length > 0) {
      const { now, onSync } = this.#settings;
      const startedMs = now();
      const needed = batchBytes(records);
      if (this.#writer?.fits(records) !== true) await this.#cut(undefined, needed);
      this.#isBlank = false;
      await this.#writer?.append(records);
      onSync({ records: records.length, bytes: needed, durationMs: now() - startedMs });
    }
    for (const task of batch) {
      this.#backlogBytes -= task.byteLength;
      task.settlers.resolve();
    }
  }

  async #cut(owner: Uint8Array | undefined, bytesNeeded: number): Promise<SegmentStart> {
    const old = this.#writer;
    this.#writer =
      old === undefined
        ? await this.#startFirst(owner ?? new Uint8Array(0))
        : await old.cut(owner ?? old.start.owner, bytesNeeded);
    return this.#writer.start;
  }

  async #startFirst(owner: Uint8Array): Promise<SegmentWriter> {
    const { fs, directory } = this.#settings;
    const place = this.#place;
    this.#place = undefined;
    for (const name of place?.names.temporary ?? []) {
      await fs.remove(join(directory, name)).catch(() => undefined);
    }
    if (place?.snapshotFirstSegment !== undefined) {
      await dropReplaced(fs, directory, place.snapshotFirstSegment);
    }
    const target = { ...this.#settings, room: this.#room };
    return SegmentWriter.continue(target, place?.last, owner);
  }

  #fail(error: unknown, batch: readonly Task[]): void {
    const message = 'the journal failed in an unexpected way';
    const failure =
      error instanceof JournalError
        ? error
        : new JournalError('JOURNAL_WRITE_FAILED', message, { cause: error });
    const first = this.#failure === undefined;
    this.#failure ??= failure;
    for (const task of [...batch, ...this.#tasks.splice(0)]) task.settlers.reject(this.#failure);
    const isClosed = failure.code === 'JOURNAL_CLOSED';
    if (first && !isClosed) this.#settings.onFatal(this.#failure);
  }

  async #writeSnapshot(snapshot: SnapshotToSave, start: SegmentStart): Promise<void> {
    const { fs, directory } = this.#settings;
    const header = {
      index: snapshot.index,
      term: snapshot.term,
      owner: start.owner,
      firstSegment: start.sequence,
      chain: start.chain,
    };
    const contents = { header, tail: snapshot.tail, data: dataOf(snapshot) };
    try {
      const name = snapshotName(start.sequence);
      const create = (): Promise<JournalFile> =>
        createDurably(fs, directory, name, writeSnapshotParts(contents));
      // Everything later depends on a journal's first snapshot, so that one waits for free space.
      const file = this.#isBlank
        ? await this.#room.allocate(snapshotBytes(snapshot), create)
        : await create();
      this.#isBlank = false;
      await file.close();
    } catch (error) {
      // A full disk loses only this snapshot; a failed sync leaves the whole disk in doubt.
      if (error instanceof JournalError && error.code === 'JOURNAL_SYNC_FAILED') {
        this.#fail(error, []);
      }
      throw error;
    }
    await dropReplaced(fs, directory, start.sequence);
  }
}

/** Size of the snapshot file without its header, which is negligible next to a segment. */
function snapshotBytes(snapshot: SnapshotToSave): number {
  return byteLengthOf(dataOf(snapshot)) + byteLengthOf(snapshot.tail);
}

function dataOf({ data }: SnapshotToSave): readonly Uint8Array[] {
  return data instanceof Uint8Array ? [data] : data;
}

function checkSnapshot(snapshot: SnapshotToSave): void {
  checkSize('snapshot', byteLengthOf(dataOf(snapshot)), 0, SNAPSHOT_BYTES_MAX);
  checkSize('tail records', snapshot.tail.length, 0, TAIL_RECORDS_MAX);
  for (const record of snapshot.tail) checkSize('record', record.byteLength, 1, RECORD_BYTES_MAX);
}

function diskFullError(byteLength: number, directory: string): JournalError {
  const fields = { operation: 'save a snapshot', path: directory, bytesNeeded: byteLength };
  return new JournalError('JOURNAL_DISK_FULL', { fields });
}

function checkSize(what: string, found: number, min: number, max: number): void {
  if (found < min || found > max) {
    const fields = { what, min, max, found };
    throw new JournalError('JOURNAL_VALUE_SIZE', { fields });
  }
}

/**
 * Deletes snapshots and segments older than the snapshot of `firstSegment`. Snapshots go first,
 * because an older one is useless without its segments. A failed deletion only wastes space, and is
 * retried at the next snapshot or start.
 */
async function dropReplaced(fs: JournalFs, directory: string, firstSegment: number): Promise<void> {
  const names = parseNames(await fs.list(directory).catch(() => []));
  const older = (sequence: number): boolean => sequence < firstSegment;
  const replaced = [
    ...names.snapshots.filter(older).map(snapshotName),
    ...names.segments.filter(older).map(segmentName),
  ];
  for (const name of replaced) await fs.remove(join(directory, name)).catch(() => undefined);
}
