/** Discards a journal's directory. */
import { join } from 'node:path';
import { wrapSync, wrapWrite } from './files.ts';
import type { JournalFs } from './fs.ts';
import { segmentName, snapshotName } from './names.ts';
import { journalFsAt } from './mounts.ts';
import { listNames } from './recover.ts';
import { lockJournal } from './open.ts';

/**
 * Deletes a journal's files, to recover from JOURNAL_DAMAGED when live replicas have the state.
 * Data that exists only on this disk is lost.
 *
 * @throws JournalError JOURNAL_LOCKED, JOURNAL_DIRECTORY_UNREADABLE, JOURNAL_WRITE_FAILED,
 *   JOURNAL_SYNC_FAILED
 */
export async function dangerDiscardJournal(
  directory: string,
  fs: JournalFs = journalFsAt(directory),
): Promise<void> {
  const lock = await lockJournal(fs, directory);
  try {
    const names = await listNames(fs, directory);
    const files = [
      ...names.snapshots.map(snapshotName),
      // Delete newest first, so that a crash leaves a prefix and not a gap.
      ...names.segments.toReversed().map(segmentName),
      ...names.temporary,
    ];
    for (const name of files) {
      await wrapWrite('remove', name, () => fs.remove(join(directory, name)));
    }
    await wrapSync(directory, () => fs.syncDirectory(directory));
  } finally {
    await lock.release();
  }
}
