/**
 * Passes values to Helm that may include held ones. Each is in a file without a name, which Helm
 * inherits, so nothing stays behind if the command is killed. Windows cannot do that.
 */
import { randomUUID } from 'node:crypto';
import { open, rm, writeFile, type FileHandle } from 'node:fs/promises';
import { join } from 'node:path';

/** The first descriptor that `startGuarded` passes on. */
const FIRST_DESCRIPTOR = 4;

export class PrivateFiles {
  readonly #directory: string;
  readonly #contents: (Uint8Array | string)[] = [];

  /** @param directory a private one, which the caller removes */
  constructor(directory: string) {
    this.#directory = directory;
  }

  /** @returns the path under which Helm finds the content */
  async add(content: Uint8Array | string): Promise<string> {
    if (process.platform !== 'win32')
      return `/dev/fd/${FIRST_DESCRIPTOR + this.#contents.push(content) - 1}`;
    const path = join(this.#directory, randomUUID());
    await writeFile(path, content, { mode: 0o600 });
    return path;
  }

  /** New files for each run, because on macOS a reader moves their position. Close them after. */
  async open(): Promise<readonly FileHandle[]> {
    const handles: FileHandle[] = [];
    for (const content of this.#contents) {
      const path = join(this.#directory, randomUUID());
      const handle = await open(path, 'wx+', 0o600);
      await rm(path);
      await handle.writev([Buffer.from(content)], 0);
      handles.push(handle);
    }
    return handles;
  }
}
