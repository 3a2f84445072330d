/** A slot's data on a block device: the same journals as in a directory, and errors of its own. */
import { mkdirSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { incarnationId, utf8 } from '@witan/core';
import { openJournal } from '@witan/journal';
import { makeVolumeFile } from '@witan/journal/testing';
import { openDataDirectory } from '../../src/storage/data-directory.ts';
import { useScratch } from '../support/scratch.ts';

const scratch = useScratch('volume');
const FIRST = incarnationId('1'.repeat(64));
const SECOND = incarnationId('2'.repeat(64));
const VOLUME_BYTES = 80 * 1024 * 1024;

async function write(directory: string): Promise<void> {
  const { journal } = await openJournal({ directory });
  await journal.startSegment(utf8('owner'));
  await journal.append([utf8('sealed')]);
  await journal.close();
}

describe.each([
  ['a directory', (path: string): unknown => mkdirSync(path)],
  ['a volume', (path: string): unknown => makeVolumeFile(path, VOLUME_BYTES)],
])('data in %s', (name, make) => {
  it('is found by the next incarnation, and gone once that one has its own', async () => {
    const path = join(scratch, name.replace(' ', '-'));
    make(path);
    const first = await openDataDirectory(path, FIRST);
    expect(first.holdsSealedState).toBe(false);
    await write(first.nextJournal());
    await expect(openDataDirectory(path, SECOND)).rejects.toMatchObject({
      code: 'COORDINATOR_DATA_DIRECTORY_UNUSABLE',
      fields: { directory: path },
    });
    await first.release();

    const second = await openDataDirectory(path, SECOND);
    expect(second.holdsSealedState).toBe(true);
    expect(second.earlier).toEqual([join(path, 'journal-1111111111111111')]);
    await write(second.nextJournal());
    await second.dropEarlier();
    await second.release();

    const third = await openDataDirectory(path, FIRST);
    expect(third.earlier).toEqual([join(path, 'journal-2222222222222222')]);
    await third.release();
  });
});

describe('a volume that cannot be used', () => {
  it('is named with what to do', async () => {
    const small = join(scratch, 'small');
    makeVolumeFile(small, 1024 * 1024);
    await expect(openDataDirectory(small, FIRST)).rejects.toMatchObject({
      code: 'COORDINATOR_DATA_DIRECTORY_UNUSABLE',
      fields: { device: small },
      cause: { code: 'JOURNAL_DEVICE_TOO_SMALL', fields: { found: 1024 * 1024 } },
    });
  });

  it('is refused where no directory can be made', async () => {
    // Node's own way of making a path never returns from here.
    await expect(openDataDirectory('/proc/witan/data', FIRST)).rejects.toMatchObject({
      code: 'COORDINATOR_DATA_DIRECTORY_UNUSABLE',
    });
  });

  it('is no volume if it is a file without the mark of one, and is left alone', async () => {
    const file = join(scratch, 'file');
    writeFileSync(file, 'a text');
    await expect(openDataDirectory(file, FIRST)).rejects.toMatchObject({
      code: 'COORDINATOR_DATA_DIRECTORY_UNUSABLE',
      fields: { directory: file },
    });
    expect(statSync(file).size).toBe(6);
  });
});
