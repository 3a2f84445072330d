/**
 * Monitors a slot's volume: its size and free space, whether writes are paused, and whether the
 * state has outgrown it. It polls every second, because a disk can be slow and metrics requests
 * must be answered immediately.
 */
import { roomAt, type Room } from '@witan/journal';
import type { Cluster } from '@witan/replica';
import type { EventLog, GaugeValues, Metrics } from '@witan/telemetry';
import type { SealedLogOptions } from './durable-log.ts';

const MIB: number = 1024 * 1024;

/** Callbacks for the events of the log on a volume. */
export type LogListeners = Pick<SealedLogOptions, 'onOpen' | 'onSync' | 'onWait' | 'onSnapshot'>;

/** Which volume is watched, and where findings are reported. */
export interface VolumeWatchOptions {
  readonly dataDirectory: string;
  readonly log: EventLog;
  readonly counters: Metrics;
}

/** The cluster state that decides whether this replica remains the leader. */
export interface Leadership {
  readonly leaderQueries: Pick<Cluster['leaderQueries'], 'handOver'>;
  status(): Pick<ReturnType<Cluster['status']>, 'role' | 'commitIndex' | 'appliedIndex'>;
}

/** Periodically checks the volume of one slot. */
export class VolumeWatch {
  /** The size of the last snapshot. */
  stateBytes: number = 0;
  readonly #path: string;
  readonly #reports: Pick<VolumeWatchOptions, 'log' | 'counters'>;
  readonly #timer: NodeJS.Timeout;
  #room: Room | undefined;
  #isLooking = false;
  /** The current log, if it is waiting for free space. */
  #waiting: LogListeners | undefined;
  #hasWarned = false;

  /**
   * Does not keep the process alive.
   *
   * @param office this replica's cluster, once it has one
   */
  constructor(options: VolumeWatchOptions, office: () => Leadership | undefined, lookMs: number) {
    this.#path = options.dataDirectory;
    this.#reports = options;
    options.counters.observe(() => this.#gauges());
    this.#timer = setInterval(() => {
      void this.#look();
      if (this.isWaiting) letOthersLead(office());
    }, lookMs).unref();
    void this.#look();
  }

  /** Whether the current log is waiting for free space. */
  get isWaiting(): boolean {
    return this.#waiting !== undefined;
  }

  /** Listeners for the next log on the volume. The log before it is closed. */
  listeners(): LogListeners {
    const { log, counters } = this.#reports;
    const listeners: LogListeners = {
      onOpen: () => {
        log.info('journal opened', {});
      },
      onSync: ({ bytes, durationMs }) => {
        counters.count('journal_syncs');
        counters.time('journal_sync_duration_seconds', durationMs);
        counters.count('journal_bytes', bytes);
      },
      onWait: (wait) => {
        if (wait.kind === 'begins') {
          this.#waiting = listeners;
          log.warn('volume full; writes paused', { bytes: wait.bytesNeeded });
        } else {
          if (this.#waiting === listeners) this.#waiting = undefined;
          log.info('volume has free space; writes resumed', {
            durationMs: Math.round(wait.waitedMs),
          });
        }
        void this.#look();
      },
      onSnapshot: (bytes) => void this.#compare(bytes),
    };
    this.#waiting = undefined;
    return listeners;
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  #gauges(): GaugeValues {
    const journal_waiting = Number(this.isWaiting);
    if (this.#room === undefined) return { journal_waiting };
    const { byteLength, freeBytes } = this.#room;
    return { journal_waiting, volume_bytes: byteLength, volume_free_bytes: freeBytes };
  }

  async #look(): Promise<void> {
    if (this.#isLooking) return;
    this.#isLooking = true;
    this.#room = await roomAt(this.#path);
    this.#isLooking = false;
  }

  /** Every log begins with a snapshot, so a volume that is too small shows at the start. */
  async #compare(stateBytes: number): Promise<void> {
    this.stateBytes = stateBytes;
    const found = (await roomAt(this.#path))?.byteLength;
    if (this.#hasWarned || found === undefined || found >= leastBytes(stateBytes)) return;
    this.#hasWarned = true;
    const expected = adequateBytes(stateBytes);
    this.#reports.log.warn('volume too small for the state', {
      bytes: stateBytes,
      expected,
      found,
    });
  }
}

/**
 * The minimum volume size: twice the state, as needed while a snapshot is written, plus 32 MiB of
 * log since the last snapshot and the preallocated next segment.
 */
function leastBytes(stateBytes: number): number {
  return 2 * stateBytes + 48 * MIB;
}

/**
 * The size that docs/install/coordinator-storage.md recommends, with space for an earlier
 * incarnation's journal.
 */
function adequateBytes(stateBytes: number): number {
  return stateBytes <= 100 * MIB ? 1024 * MIB : 4 * stateBytes + 200 * MIB;
}

/**
 * A leader with a full disk can still commit entries through its followers, but cannot apply them,
 * because an entry must first be on its own disk (I3). So it transfers leadership if a majority has
 * written more than it has, and therefore has free space. Otherwise no replica could take over,
 * because votes must be written to disk.
 */
function letOthersLead(office: Leadership | undefined): void {
  if (office === undefined) return;
  const { role, commitIndex, appliedIndex } = office.status();
  if (role === 'leader' && commitIndex > appliedIndex) office.leaderQueries.handOver();
}
