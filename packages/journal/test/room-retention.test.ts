/** A journal can wait for days on a full disk, so a retry must retain nothing (I10). */
import { queryObjects } from 'node:v8';
import { expect, it } from 'vitest';
import { JournalError } from '../src/errors.ts';
import type { JournalSettings } from '../src/options.ts';
import { RoomFinder } from '../src/room.ts';

it('retains no promise per retry', async () => {
  const after: JournalSettings['after'] = (_delayMs, wake) => {
    queueMicrotask(wake);
    return () => undefined;
  };
  const settings = { after, now: () => 0, onWait: () => undefined, fs: {} };
  const finder = new RoomFinder(settings as unknown as JournalSettings);
  const full = new JournalError('JOURNAL_DISK_FULL', 'the disk is full');
  let retries = 0;
  await finder.allocate(1, () =>
    (retries += 1) < 20_000 ? Promise.reject(full) : Promise.resolve(),
  );
  expect(queryObjects(Promise, { format: 'count' })).toBeLessThan(retries / 2);
  finder.close();
});
