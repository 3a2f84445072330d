/**
 * The journal's interface and options.
 */
import { JournalError } from './errors.ts';
import type { JournalFs } from './fs.ts';
import { journalFsAt } from './mounts.ts';

/** A snapshot that replaces everything appended before it. */
export interface SnapshotToSave {
  /** Last log entry that `data` contains; the journal only keeps it as a label. */
  readonly index: number;
  readonly term: number;
  /** Sealed; at most 1 GiB. Pieces are concatenated. */
  readonly data: Uint8Array | readonly Uint8Array[];
  /**
   * Records appended before this call that are still needed (log entries after `index`). They are
   * stored with the snapshot and read back before all later records.
   */
  readonly tail: readonly Uint8Array[];
}

/**
 * An open journal. Buffers passed in must not change before the promise settles. After
 * JOURNAL_SYNC_FAILED, JOURNAL_WRITE_FAILED or JOURNAL_DISK_FULL from `append` or `startSegment`,
 * every call rejects and the process should exit. Lack of space for a new segment is not such a
 * failure: operations wait in order until space is free (`onWait`).
 */
export interface Journal {
  /**
   * Starts a segment whose header contains `owner`: at most 1 KiB of opaque writer metadata
   * (cluster id, epoch, incarnation). Call it before the first `append` and whenever the metadata
   * changes. The directory is not modified before the first call.
   */
  startSegment(owner: Uint8Array): Promise<void>;
  /**
   * Appends records of 1 byte to 64 MiB each, 256 MiB together, in order. Resolves when they are
   * durable. A crash before that keeps any prefix of what was not yet confirmed.
   */
  append(records: readonly Uint8Array[]): Promise<void>;
  /**
   * Saves a snapshot, then deletes the segments and snapshots that it replaces. Appends continue
   * meanwhile. After JOURNAL_DISK_FULL the journal is unchanged and still usable. In an empty
   * journal, the snapshot waits for free space as appends do.
   */
  saveSnapshot(snapshot: SnapshotToSave): Promise<void>;
  /**
   * Waits for pending operations, ends the segment and releases the lock. Operations waiting for
   * free space are tried once more, then rejected with JOURNAL_CLOSED.
   */
  close(): Promise<void>;
}

/** An open journal on a disk. */
export interface DiskJournal extends Journal {
  /**
   * `saveSnapshot` for a snapshot that is slow to seal. It is ordered after the appends before this
   * call, and appends continue while it is built.
   *
   * @param byteLength estimated size, including the tail
   */
  saveLater(byteLength: number, make: () => Promise<SnapshotToSave>): Promise<void>;
  /**
   * Whether there is free space for a snapshot of this size, including its tail, plus a new segment
   * in which the log can continue.
   */
  hasRoomFor(byteLength: number): Promise<boolean>;
}

/** The journal started or stopped waiting for free disk space. */
export type JournalWait =
  | { readonly kind: 'begins'; readonly bytesNeeded: number }
  | { readonly kind: 'ends'; readonly waitedMs: number };

/** One group commit, for metrics. */
export interface JournalSync {
  readonly records: number;
  readonly bytes: number;
  /** From the start of the write to the confirmation of the disk. */
  readonly durationMs: number;
}

/** Options of `openJournal`. */
export interface JournalOptions {
  /** Created when missing, mode 0700. */
  readonly directory: string;
  /**
   * Size to which a segment is preallocated, in bytes: 4 KiB to 1 GiB, default 16 MiB. Larger ones
   * are made for larger batches. Making one stalls appends while zeros are written.
   */
  readonly segmentBytesMax?: number;
  /** Maximum bytes queued for the disk, default 256 MiB; further appends are rejected. */
  readonly backlogBytesMax?: number;
  /** Maximum bytes read when opening, default 2 GiB. */
  readonly recoveredBytesMax?: number;
  /** Default: that of the path, see mounts.ts. */
  readonly fs?: JournalFs;
  /** Called once, with the error that made the journal unusable. */
  readonly onFatal?: (error: JournalError) => void;
  /** Called after every group commit. */
  readonly onSync?: (sync: JournalSync) => void;
  /** Called once when the journal starts waiting for free space, and once when it resumes. */
  readonly onWait?: (wait: JournalWait) => void;
  /** Retry interval while the disk is full, in milliseconds; default 1000. */
  readonly roomRetryMs?: number;
  /** Schedules a callback after a delay, and returns a function that cancels it. */
  readonly after?: (delayMs: number, callback: () => void) => () => void;
  /** A monotonic clock in milliseconds, only for `onSync` and `onWait`. */
  readonly now?: () => number;
}

/** Options with their defaults filled in. */
export type JournalSettings = Required<JournalOptions>;

const SEGMENT_BYTES_MIN = 4096;
const SEGMENT_BYTES_LIMIT: number = 1024 * 1024 * 1024;
const MIB: number = 1024 * 1024;

function afterTimeout(delayMs: number, callback: () => void): () => void {
  const timer = setTimeout(callback, delayMs);
  return () => {
    clearTimeout(timer);
  };
}

/** Fills in defaults. @throws JournalError JOURNAL_VALUE_SIZE */
export function settingsOf(options: JournalOptions): JournalSettings {
  const segmentBytesMax = options.segmentBytesMax ?? 16 * MIB;
  if (segmentBytesMax < SEGMENT_BYTES_MIN || segmentBytesMax > SEGMENT_BYTES_LIMIT) {
    throw new JournalError('JOURNAL_VALUE_SIZE', {
      fields: {
        what: 'segmentBytesMax',
        min: SEGMENT_BYTES_MIN,
        max: SEGMENT_BYTES_LIMIT,
        found: segmentBytesMax,
      },
    });
  }
  return {
    directory: options.directory,
    segmentBytesMax,
    backlogBytesMax: options.backlogBytesMax ?? 256 * MIB,
    recoveredBytesMax: options.recoveredBytesMax ?? 2048 * MIB,
    fs: options.fs ?? journalFsAt(options.directory),
    onFatal: options.onFatal ?? ((): void => undefined),
    onSync: options.onSync ?? ((): void => undefined),
    onWait: options.onWait ?? ((): void => undefined),
    roomRetryMs: options.roomRetryMs ?? 1000,
    after: options.after ?? afterTimeout,
    now: options.now ?? ((): number => performance.now()),
  };
}
