/**
 * Serves any number of downloads from one copy of the state (I10). All callers that arrive during a
 * round share the next one, whose snapshot is newer than their requests (I5). They wait only for a
 * limited time, so a slow reader cannot keep them out.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { PublicError } from '@witan/transport';

/** While others are waiting, a round lasts this long, and longer for a large state. */
const ROUND_MS = 5_000;
const BYTES_PER_MS = 100;
const ROUND_MS_MAX = 120_000;
const POLL_INTERVAL_MS = 50;

/** The chunks of a backup file, with and without its description. Both share the state's. */
export type BackupFiles = Readonly<Record<'described' | 'plain', readonly Uint8Array[]>>;

interface Round {
  readers: number;
  /** Present from the snapshot until the round ends. */
  files?: BackupFiles | undefined;
  endsAtMs: number;
}

export class BackupRounds {
  readonly #take: () => Promise<BackupFiles>;
  readonly #nowMs: () => number;
  #current: Round = { readers: 0, endsAtMs: 0 };
  #next: { readonly round: Round; readonly started: Promise<void> } | undefined;

  constructor(take: () => Promise<BackupFiles>, nowMs: () => number = () => performance.now()) {
    this.#take = take;
    this.#nowMs = nowMs;
  }

  /** @throws PublicError BACKUP_TIMED_OUT; any error of `take` */
  async *read(form: keyof BackupFiles): AsyncGenerator<{ chunk: Uint8Array }> {
    if (this.#next === undefined) {
      const next: Round = { readers: 0, endsAtMs: Infinity };
      this.#next = { round: next, started: this.#start(next) };
    }
    const { round, started } = this.#next;
    round.readers += 1;
    try {
      await started;
      const count = filesOf(round)[form].length;
      for (let at = 0; at < count; at += 1) yield { chunk: copyOf(round, form, at) };
    } finally {
      round.readers -= 1;
      if (round.readers === 0) round.files = undefined;
    }
  }

  async #start(round: Round): Promise<void> {
    const before = this.#current;
    do await sleep(POLL_INTERVAL_MS);
    while (before.readers > 0 && this.#nowMs() < before.endsAtMs);
    before.files = undefined;
    this.#current = round;
    this.#next = undefined;
    round.files = await this.#take();
    const bytes = round.files.described.reduce((sum, chunk) => sum + chunk.byteLength, 0);
    round.endsAtMs = this.#nowMs() + Math.min(ROUND_MS + bytes / BYTES_PER_MS, ROUND_MS_MAX);
  }
}

function filesOf({ files }: Round): BackupFiles {
  if (files !== undefined) return files;
  throw new PublicError('ABORTED', 'BACKUP_TIMED_OUT', 'the transfer took too long');
}

/** A stalled reader must not keep the whole state alive. */
function copyOf(round: Round, form: keyof BackupFiles, at: number): Uint8Array {
  return Uint8Array.from(filesOf(round)[form][at] ?? []);
}
