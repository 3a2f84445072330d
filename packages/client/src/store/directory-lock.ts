/**
 * Serializes the writers of a directory across processes, on every platform and without process
 * ids. The lock is a directory that contains the holder's staging directory, and the holder writes
 * only by renaming files out of that. Breaking the lock of a dead holder deletes it, so a holder
 * that was only paused can no longer write, and starts again. Safety never depends on a clock.
 */
import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { mkdir, readdir, rename, rm, rmdir } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';

const LOCK = '.lock';
/** A holder that keeps the lock for this long is assumed to be dead. */
const HELD_MS_MAX = 5_000;
const POLL_INTERVAL_MS = 10;
/** Errors of renaming onto an existing directory. Windows reports the last one. */
const TAKEN: ReadonlySet<unknown> = new Set(['ENOTEMPTY', 'EEXIST', 'EPERM']);

/**
 * @param write reads the directory, creates files in `staging`, and renames them into place. It
 *   runs again if it fails after its lock was broken.
 * @throws errors of `write` and of the file system
 */
export async function withDirectoryLock(
  directory: string,
  write: (staging: string) => Promise<void>,
  heldMsMax: number = HELD_MS_MAX,
): Promise<void> {
  const lock = join(directory, LOCK);
  for (;;) {
    const staging = join(lock, await acquire(lock, heldMsMax));
    try {
      await write(staging);
      return;
    } catch (error) {
      if (existsSync(staging)) throw error;
    } finally {
      await release(lock, staging);
    }
  }
}

/** @returns the name of the staging directory */
async function acquire(lock: string, heldMsMax: number): Promise<string> {
  const token = randomBytes(8).toString('hex');
  const own = `${lock}.${token}`;
  await mkdir(join(own, token), { recursive: true, mode: 0o700 });
  let seen = { holder: '', sinceMs: performance.now() };
  for (;;) {
    try {
      await rename(own, lock);
      return token;
    } catch (error) {
      const [holder = ''] = await readdir(lock).catch(() => []);
      if (holder !== seen.holder) seen = { holder, sinceMs: performance.now() };
      const heldMs = performance.now() - seen.sinceMs;
      const isTaken = error instanceof Error && 'code' in error && TAKEN.has(error.code);
      // A lock that cannot be broken, as that of another user, must not block forever.
      if (!isTaken || heldMs > heldMsMax + HELD_MS_MAX) {
        await rm(own, { recursive: true, force: true });
        throw error;
      }
      if (holder === '') await rmdir(lock).catch(() => undefined);
      else if (heldMs > heldMsMax) await release(lock, join(lock, holder));
      await sleep(POLL_INTERVAL_MS);
    }
  }
}

/** Failures are harmless: the next writer breaks the lock, or holds it already. */
async function release(lock: string, staging: string): Promise<void> {
  await rm(staging, { recursive: true, force: true }).catch(() => undefined);
  await rmdir(lock).catch(() => undefined);
}
