/** Opens and probes a journal's directory. */
import { JournalError, isDiskFull, readFailure, writeFailure } from './errors.ts';
import type { JournalFs, JournalLock } from './fs.ts';
import { SegmentedJournal } from './journal.ts';
import { journalFsAt } from './mounts.ts';
import { settingsOf, type DiskJournal, type JournalOptions } from './options.ts';
import { listNames, recover, type Recovered } from './recover.ts';

/**
 * Opens a journal and reads it back. Nothing is changed on disk, except for a missing directory and
 * the lock file, before `journal.startSegment`.
 *
 * @throws JournalError JOURNAL_LOCKED, JOURNAL_DIRECTORY_UNREADABLE, JOURNAL_DAMAGED,
 *   JOURNAL_VERSION_UNKNOWN, JOURNAL_RECOVERY_TOO_LARGE, JOURNAL_DISK_FULL, JOURNAL_VALUE_SIZE
 */
export async function openJournal(
  options: JournalOptions,
): Promise<{ readonly journal: DiskJournal; readonly recovered: Recovered }> {
  const settings = settingsOf(options);
  const { fs, directory } = settings;
  const lock = await lockJournal(fs, directory);
  try {
    const { recovered, place } = await recover(fs, directory, settings.recoveredBytesMax);
    return { journal: new SegmentedJournal(settings, lock, place), recovered };
  } catch (error) {
    await lock.release();
    throw error;
  }
}

/**
 * Whether a directory holds a journal's files, readable or not. A missing directory does not.
 *
 * @throws JournalError JOURNAL_DIRECTORY_UNREADABLE
 */
export async function journalExists(
  directory: string,
  fs: JournalFs = journalFsAt(directory),
): Promise<boolean> {
  try {
    const names = await listNames(fs, directory);
    return names.segments.length + names.snapshots.length > 0;
  } catch (error) {
    if (error instanceof JournalError && error.fields['systemCode'] === 'ENOENT') return false;
    throw error;
  }
}

async function lockJournal(fs: JournalFs, directory: string): Promise<JournalLock> {
  let lock: JournalLock | undefined;
  try {
    await fs.makeDirectory(directory);
    lock = await fs.lock(directory);
  } catch (cause) {
    throw isDiskFull(cause)
      ? writeFailure('lock', directory, cause)
      : readFailure(directory, cause);
  }
  if (lock === undefined) {
    const fields = { directory };
    const message = 'another process uses the journal directory';
    throw new JournalError('JOURNAL_LOCKED', message, { fields });
  }
  return lock;
}
