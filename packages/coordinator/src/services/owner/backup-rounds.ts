/**
 * Serves downloads from a bounded number of snapshots (I10). Callers that arrive together share
 * one, which is newer than their requests (I5). Nobody waits for a reader: when memory is short,
 * the address with the most downloads loses the one that has been idle longest.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { byteLengthOf } from '@witan/core';
import { PublicError } from '@witan/transport';

/** The pause before each snapshot, in which requests gather. */
const GATHER_MS = 50;

type Form = 'described' | 'plain';

/** The chunks of a backup file, with and without its description. Both share the state's. */
export interface BackupFiles extends Readonly<Record<Form, readonly Uint8Array[]>> {
  readonly receipt: Uint8Array;
}

interface Reader {
  readonly host: string;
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
    const reader: Reader = { host };
    this.#readers.add(reader);
    try {
      this.#next ??= this.#start(this.#last);
      this.#last = this.#next.catch(() => undefined);
      await this.#next;
      const count = filesOf(reader)[form].length;
      for (let at = 0; at < count; at += 1) {
        const chunk = copyOf(reader, form, at);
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
    await sleep(GATHER_MS);
    this.#next = undefined;
    const waiting = [...this.#readers].filter(({ files }) => files === undefined);
    this.#makeRoom();
    const files = await this.#take();
    for (const reader of waiting) reader.files = files;
  }

  #makeRoom(): void {
    for (;;) {
      const active = [...this.#readers].filter(({ files }) => files !== undefined);
      const sizes = [...new Set(active.map(filesOf))].map((one) => byteLengthOf(one.described));
      if (sizes.length < 2 || (sizes.length + 1) * Math.max(...sizes) <= this.#bytesMax) return;
      const byHost = Map.groupBy(this.#readers, ({ host }) => host);
      const load = ({ host }: Reader): number => byHost.get(host)?.length ?? 0;
      this.#remove(active.reduce((worst, one) => (load(one) > load(worst) ? one : worst)));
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
