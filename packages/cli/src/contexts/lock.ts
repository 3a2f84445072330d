/** A lock file that serializes read-modify-write cycles of concurrent processes. */
import { mkdir, rm, stat, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { CliError } from '../errors.ts';

const POLL_INTERVAL_MS = 20;
/** A lock is held for milliseconds. An older one was left by a process that was killed. */
const STALE_MS = 30_000;

/**
 * Runs `body` while holding `PATH.lock`. A stale lock is reported instead of broken, as git and
 * kubectl do: two processes that both broke it could lose an update.
 *
 * @throws CliError CLI_FILE_NOT_WRITTEN
 */
export async function withLock<Value>(path: string, body: () => Promise<Value>): Promise<Value> {
  const lock = `${path}.lock`;
  await acquire(lock);
  try {
    return await body();
  } finally {
    await rm(lock, { force: true });
  }
}

async function acquire(path: string): Promise<void> {
  while (!(await tryCreate(path))) {
    const modifiedMs = (await stat(path).catch(() => undefined))?.mtimeMs ?? Date.now();
    if (Math.abs(Date.now() - modifiedMs) > STALE_MS) {
      const message =
        'the file is locked; remove the lock file if no other witan command is running';
      throw new CliError('CLI_FILE_NOT_WRITTEN', message, { fields: { path } });
    }
    await sleep(POLL_INTERVAL_MS);
  }
}

async function tryCreate(path: string): Promise<boolean> {
  const failure = (cause: unknown): CliError =>
    new CliError('CLI_FILE_NOT_WRITTEN', { fields: { path }, cause });
  await mkdir(dirname(path), { recursive: true }).catch((cause: unknown) => {
    throw failure(cause);
  });
  try {
    await writeFile(path, '', { flag: 'wx', mode: 0o600 });
    return true;
  } catch (cause) {
    if (cause instanceof Error && 'code' in cause && cause.code === 'EEXIST') return false;
    throw failure(cause);
  }
}
