/** The disk of one slot, as its host plays it. */
import { renameSync, writeFileSync } from 'node:fs';
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import type { DiskFault } from '../../stage.ts';
import { DATA_VARIABLE, FAULT_FILE, STATE_VARIABLE, UNSYNCED } from './names.ts';
import { takeBack } from './unsynced.ts';

const INSIDE: string = new URL('inside.ts', import.meta.url).href;

/** Steers the module in the slot's process through files that both know. */
export class PlayedDisk {
  /** For `env`: has a process load the module. */
  readonly environment: readonly string[];
  readonly #state: string;

  constructor(state: string, dataDirectory: string) {
    this.#state = state;
    this.environment = [
      `NODE_OPTIONS=--import=${INSIDE}`,
      `${DATA_VARIABLE}=${dataDirectory}`,
      `${STATE_VARIABLE}=${state}`,
    ];
  }

  /** What the disk does from now on, also for the next process. */
  async set(fault: DiskFault): Promise<void> {
    await mkdir(this.#state, { recursive: true, mode: 0o700 });
    const file = join(this.#state, FAULT_FILE);
    writeFileSync(`${file}.new`, JSON.stringify(fault));
    renameSync(`${file}.new`, file);
  }

  /** Leaves what was synced. The slot's process must be gone. */
  losePower(): void {
    takeBack(join(this.#state, UNSYNCED));
  }
}
