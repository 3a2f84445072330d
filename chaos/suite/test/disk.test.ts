/** Disks that fail, and that lose what was not synced, under a process that only writes files. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { FaultyDisk } from '../src/fixture/processes/disk/disk.ts';

const MAIN = join(import.meta.dirname, '../testing/writer-main.ts');
let directory = '';
let data = '';
let disk: FaultyDisk;

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'witan-disk-'));
  data = mkdtempSync(join(directory, 'data-'));
  disk = new FaultyDisk(join(directory, 'state'), data);
  await run('prepare');
});
afterAll(() => {
  rmSync(directory, { recursive: true, force: true });
});

/** Runs one step and kills the process. @returns `done`, or the code of the system's error */
async function run(step: string): Promise<string> {
  const argv = [...disk.environment, process.execPath, MAIN, data, step];
  const child = spawn('env', argv, { stdio: ['ignore', 'pipe', 'inherit'] });
  const [line] = (await once(child.stdout, 'data')) as [Buffer];
  child.kill('SIGKILL');
  await once(child, 'exit');
  return line.toString().trim();
}

const contents = (): unknown =>
  Object.fromEntries(
    readdirSync(data).map((name) => [name, readFileSync(join(data, name), 'utf8')]),
  );

it.each([
  ['full', 'extend', 'ENOSPC'],
  ['full', 'overwrite', 'done'],
  ['read-only', 'overwrite', 'EROFS'],
  ['failing', 'sync', 'EIO'],
  ['failing', 'overwrite', 'done'],
  ['none', 'sync', 'done'],
] as const)('a disk that is %s answers to %s with %s', async (kind, step, expected) => {
  await disk.set({ kind });
  expect(await run(step)).toBe(expected);
  await disk.set({ kind: 'none' });
});

it('loses with the power what was not synced, and nothing else', async () => {
  expect(await run('prepare')).toBe('done');
  const before = contents();
  expect(await run('change')).toBe('done');
  expect(readdirSync(data).toSorted()).toEqual(['durable', 'kept', 'made', 'other']);
  disk.losePower();
  expect(contents()).toEqual({ ...(before as object), durable: 'new!' });
});
