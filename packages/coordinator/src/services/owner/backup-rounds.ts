/**
 * Serves downloads from a bounded number of snapshots (I10). Callers that arrive together share
 * one, which is newer than their requests (I5). When memory is short, the address with the most
 * downloads loses the one that has been idle longest. Its only one stays while it keeps pace.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { byteLengthOf } from '@witan/core';
import { PublicError } from '@witan/transport';

/** The pause before each snapshot, in which requests gather. */
const GATHER_MS = 50;
/** A download keeps pace at 4 MB/s, after its first two seconds. */
const BYTES_PER_MS = 4_000;
const HEAD_START_MS = 2_000;

type Form = 'described' | 'plain';

/** The chunks of a backup file, with and without its description. Both share the state's. */
export interface BackupFiles extends Readonly<Record<Form, readonly Uint8Array[]>> {
  readonly receipt: Uint8Array;
}

interface Reader {
  readonly host: string;
  /** When it falls behind, unless it reads more. */
  dueMs: number;
  /** Present from the snapshot until the download ends or gives way. */
  files?: BackupFiles | undefined;
}

export class BackupRounds {
  readonly #take: () => Promise<BackupFiles>;
  readonly #bytesMax: number;
  /** The one that has been idle longest comes first. */
  readonly #readers = new Set<Reader>();
  #next: Promise<void> | undefined;
  #last: Promise<unknown> = Promise.resolve();

  /** @param bytesMax for all snapshots; there is always room for two */
  constructor(take: () => Promise<BackupFiles>, bytesMax: number) {
    this.#take = take;
    this.#bytesMax = bytesMax;
  }

  /** @throws PublicError BACKUP_TIMED_OUT; any error of `take` */
  async *read(
    form: Form,
    host: string,
  ): AsyncGenerator<{ chunk: Uint8Array; receipt?: Uint8Array }> {
    const reader: Reader = { host, dueMs: 0 };
    this.#readers.add(reader);
    try {
      this.#next ??= this.#start(this.#last);
      this.#last = this.#next.catch(() => undefined);
      await this.#next;
      const count = filesOf(reader)[form].length;
      for (let at = 0; at < count; at += 1) {
        const chunk = copyOf(reader, form, at);
        reader.dueMs += chunk.byteLength / BYTES_PER_MS;
        this.#readers.delete(reader);
        this.#readers.add(reader);
        yield at < count - 1 ? { chunk } : { chunk, receipt: filesOf(reader).receipt };
      }
    } finally {
      this.#remove(reader);
    }
  }

  async #start(previous: Promise<unknown>): Promise<void> {
    await previous;
    do await sleep(GATHER_MS);
    while (!this.#makeRoom());
    this.#next = undefined;
    const waiting = [...this.#readers].filter(({ files }) => files === undefined);
    const files = await this.#take();
    const dueMs = performance.now() + HEAD_START_MS;
    for (const reader of waiting) Object.assign(reader, { files, dueMs });
  }

  #makeRoom(): boolean {
    for (;;) {
      const active = [...this.#readers].filter(({ files }) => files !== undefined);
      const sizes = [...new Set(active.map(filesOf))].map((one) => byteLengthOf(one.described));
      if (sizes.length < 2 || (sizes.length + 1) * Math.max(...sizes) <= this.#bytesMax)
        return true;
      const byHost = Map.groupBy(this.#readers, ({ host }) => host);
      const load = ({ host }: Reader): number => byHost.get(host)?.length ?? 0;
      const yielding = active.filter((one) => load(one) > 1 || one.dueMs < performance.now());
      if (yielding.length === 0) return false;
      this.#remove(yielding.reduce((worst, one) => (load(one) > load(worst) ? one : worst)));
    }
  }

  #remove(reader: Reader): void {
    reader.files = undefined;
    this.#readers.delete(reader);
  }
}

function filesOf({ files }: Reader): BackupFiles {
  if (files !== undefined) return files;
  throw new PublicError('ABORTED', 'BACKUP_TIMED_OUT', 'the transfer took too long');
}

/** A stalled reader must not keep the whole state alive. */
function copyOf(reader: Reader, form: Form, at: number): Uint8Array {
  return Uint8Array.from(filesOf(reader)[form][at] ?? []);
}
