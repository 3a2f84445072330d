/**
 * Retries allocations on a full disk until space is free. Retrying is safe only for allocation,
 * before any data is written: after a failed write or sync of a segment, the state on disk is
 * unknown.
 */
import { JournalError } from './errors.ts';
import type { JournalFs, Room } from './fs.ts';
import { journalFsAt } from './mounts.ts';
import type { JournalSettings } from './options.ts';

export class RoomFinder {
  readonly #settings: JournalSettings;
  /** Each ends one caller's pause. */
  readonly #wakes = new Set<() => void>();
  #isClosing = false;
  /** Number of waiting callers. Only the first wait and the end of the last are reported. */
  #waiting = 0;

  constructor(settings: JournalSettings) {
    this.#settings = settings;
  }

  /**
   * Creates a file as soon as there is space for it.
   *
   * @param make leaves nothing behind when the disk is full
   * @throws JournalError JOURNAL_CLOSED if the journal closes first; any other error of `make`
   */
  async allocate<Value>(byteLength: number, make: () => Promise<Value>): Promise<Value> {
    const { now, onWait } = this.#settings;
    const made = await this.#try(make);
    if (made.kind === 'made') return made.value;
    const startedMs = now();
    this.#waiting += 1;
    if (this.#waiting === 1) onWait({ kind: 'begins', bytesNeeded: byteLength });
    for (;;) {
      await this.#pause();
      // Check first, to avoid writing zeros in vain and taking the last free bytes from others.
      const isHopeless = !this.#isClosing && !(await this.#hasRoomFor(byteLength));
      const next = isHopeless ? made : await this.#try(make);
      if (next.kind === 'full') continue;
      this.#waiting -= 1;
      if (this.#waiting === 0) onWait({ kind: 'ends', waitedMs: now() - startedMs });
      return next.value;
    }
  }

  /** Retries waiting allocations once more, then rejects them. */
  close(): void {
    this.#isClosing = true;
    for (const wake of this.#wakes) wake();
  }

  async #try<Value>(
    make: () => Promise<Value>,
  ): Promise<{ readonly kind: 'made'; readonly value: Value } | { readonly kind: 'full' }> {
    try {
      return { kind: 'made', value: await make() };
    } catch (error) {
      if (!(error instanceof JournalError) || error.code !== 'JOURNAL_DISK_FULL') throw error;
      if (!this.#isClosing) return { kind: 'full' };
      const message = 'the journal was closed while waiting for free disk space';
      throw new JournalError('JOURNAL_CLOSED', message, { cause: error });
    }
  }

  async #hasRoomFor(byteLength: number): Promise<boolean> {
    const { fs, directory } = this.#settings;
    return ((await roomAt(directory, fs))?.freeBytes ?? byteLength) >= byteLength;
  }

  async #pause(): Promise<void> {
    if (this.#isClosing) return;
    const { after, roomRetryMs } = this.#settings;
    const { promise, resolve: wake } = Promise.withResolvers<void>();
    const cancel = after(roomRetryMs, wake);
    this.#wakes.add(wake);
    await promise;
    this.#wakes.delete(wake);
    cancel();
  }
}

/**
 * Capacity and free space of the volume that contains an existing path.
 *
 * @returns undefined if the file system does not report it
 */
export async function roomAt(
  path: string,
  fs: JournalFs = journalFsAt(path),
): Promise<Room | undefined> {
  // Ignore errors here; the following write reports them in detail.
  return await fs.room?.(path).catch(() => undefined);
}
