/**
 * The start gate. Application containers mount the output volume read-only, and a second time at a
 * directory inside it. The runtime cannot create that mount point on a read-only file system, so
 * it cannot create the container until the initializer has created the directory.
 *
 * In a peer pod the host can create directories, through the forwarder. There the second mount is a
 * file, and its mount point is a link to a place where the runtime can create that file.
 */
import { existsSync } from 'node:fs';
import { lstat, mkdir, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { pause } from '@witan/client';
import { InitializerError } from '../errors.ts';
import { writtenOutput, type WrittenOutput } from './output.ts';
import type { Settings } from '../settings.ts';

/** Name of the mount point in the output directory; `witan generate` uses the same name. */
const GATE = '.started';
const LINK_TARGET = '/dev/witan-started';
const POLL_INTERVAL_MS = 50;

/**
 * Opens the gate. Must be the last step of initialization.
 *
 * @throws InitializerError INITIALIZER_OUTPUT_FAILED
 */
export async function openGate(directory: string, isPeerPod: boolean): Promise<void> {
  const gate = join(directory, GATE);
  try {
    if (!isPeerPod) await mkdir(gate, { recursive: true, mode: 0o755 });
    else if (!(await isOpen(gate, isPeerPod))) await symlink(LINK_TARGET, gate);
  } catch (cause) {
    const message = 'the start gate cannot be opened; check the output directory';
    const options = { fields: { directory }, cause };
    throw new InitializerError('INITIALIZER_OUTPUT_FAILED', message, options);
  }
}

async function isOpen(gate: string, isPeerPod: boolean): Promise<boolean> {
  const found = await lstat(gate).catch(() => undefined);
  return found?.isSymbolicLink() === isPeerPod;
}

/**
 * Waits until another initializer has succeeded. The renewer needs write access to the volume, so
 * no mount can hold it back. It may start before the initializer, or after the host has killed it.
 *
 * @returns undefined after the timeout or a signal, and immediately with `--once`
 */
export async function waitForGate(
  { outputDirectory, timeoutMs, once }: Settings,
  isPeerPod: boolean,
  signal: AbortSignal,
  stderr: (text: string) => void,
): Promise<WrittenOutput | undefined> {
  const deadlineMs = performance.now() + timeoutMs;
  const gate = join(outputDirectory, GATE);
  for (let attempt = 0; !signal.aborted; attempt += 1) {
    const written = (await isOpen(gate, isPeerPod))
      ? await writtenOutput(outputDirectory)
      : undefined;
    if (written !== undefined) return written;
    if (attempt === 0) {
      stderr(
        `witan-initializer: nothing to renew until an initializer has succeeded: expected ${gate}` +
          ', a key and a certificate; if this lasts, see the log of witan-initializer\n',
      );
    }
    if (once || performance.now() >= deadlineMs) break;
    await pause(POLL_INTERVAL_MS, signal).catch(() => undefined);
  }
  return undefined;
}

/**
 * Keeps the initializer running, and so the application waiting, until the files of `--wait-for`
 * exist.
 *
 * @returns false after the timeout or a signal
 */
export async function waitForFiles(
  { waitFor, timeoutMs }: Settings,
  signal: AbortSignal,
  stderr: (text: string) => void,
): Promise<boolean> {
  const deadlineMs = performance.now() + timeoutMs;
  for (const file of waitFor) {
    if (!existsSync(file)) stderr(`witan-initializer: waiting for ${file}\n`);
    while (!existsSync(file)) {
      if (signal.aborted || performance.now() >= deadlineMs) return false;
      await pause(POLL_INTERVAL_MS, signal).catch(() => undefined);
    }
  }
  return true;
}
