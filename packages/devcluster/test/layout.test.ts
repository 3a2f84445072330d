import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { layoutOf, readClusterFile, writeClusterFile, type ClusterFile } from '../src/layout.ts';

it('keeps the last cluster file when several slots start at once', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'witan-layout-'));
  onTestFinished(() => rm(directory, { recursive: true, force: true }));
  const layout = layoutOf(directory);
  const files = [1, 2, 3, 4, 5].map((pid) => ({ slots: [{ pid }] }) as unknown as ClusterFile);
  const start = (file: ClusterFile) => Promise.resolve().then(() => writeClusterFile(layout, file));
  await Promise.all(files.map(start));
  expect(await readClusterFile(layout)).toEqual(files.at(-1));
});
