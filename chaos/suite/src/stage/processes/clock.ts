/** The wall clock of one slot's process, played by libfaketime. Its monotonic clock stays right. */
import { globSync, renameSync, writeFileSync } from 'node:fs';
import { mkdir } from 'node:fs/promises';
import { dirname } from 'node:path';

/** Where distributions put it, which is no place that a linker searches. */
const LIBRARIES = '/usr/{,local/}{lib,lib64,lib/*}/faketime/libfaketimeMT.so.1';

/** Why clocks cannot be moved here; undefined where they can. */
export function clockObstacle(): string | undefined {
  return library() === undefined ? 'libfaketime is missing (Debian: libfaketime)' : undefined;
}

/** Steers the library through a file that it reads whenever the process asks for the time. */
export class PlayedClock {
  /** For `env`: has a process load the library. */
  readonly environment: readonly string[];
  readonly #file: string;

  constructor(file: string) {
    this.#file = file;
    this.environment = [
      `LD_PRELOAD=${library() ?? ''}`,
      `FAKETIME_TIMESTAMP_FILE=${file}`,
      'FAKETIME_NO_CACHE=1',
      'FAKETIME_DONT_FAKE_MONOTONIC=1',
      'NO_FAKE_STAT=1',
    ];
  }

  /** So far from the right time, from now on and for the next process too. */
  async set(offsetMs: number): Promise<void> {
    await mkdir(dirname(this.#file), { recursive: true, mode: 0o700 });
    const sign = offsetMs < 0 ? '-' : '+';
    writeFileSync(`${this.#file}.new`, `${sign}${Math.abs(offsetMs) / 1_000}\n`);
    renameSync(`${this.#file}.new`, this.#file);
  }
}

function library(): string | undefined {
  return globSync(LIBRARIES)[0];
}
