import { mkdtemp, rm, stat } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { writeOutput, type OutputFile } from '../src/shared/files/files.ts';

const FILES: readonly OutputFile[] = [
  { name: 'secrets/database', content: 'secret', mode: 0o400 },
  { name: 'cert.pem', content: 'certificate', mode: 0o444 },
];
let directory = '';

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'witan-files-'));
});

afterEach(async () => {
  await rm(directory, { recursive: true });
});

async function modesWith(group: number | undefined): Promise<readonly number[]> {
  await writeOutput({ directory, group }, FILES);
  const stats = FILES.map(async ({ name }) => await stat(join(directory, name)));
  return (await Promise.all(stats)).map(({ mode }) => mode & 0o777);
}

describe('private files', () => {
  it('are for their owner alone unless there is a group', async () => {
    expect(await modesWith(undefined)).toEqual([0o400, 0o444]);
  });

  // What users of other groups can read is tested with their ids in test/integration.
  it('are also for a group that the process is in, and for nobody else', async () => {
    const group = process.getgid?.() ?? 0;
    expect(await modesWith(group)).toEqual([0o440, 0o444]);
    expect((await stat(join(directory, 'secrets/database'))).gid).toBe(group);
  });
});
