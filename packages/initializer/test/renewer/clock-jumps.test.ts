/** What a pod has cached follows the wall clock both ways. */
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { ReadyFile } from '../../src/renewer/ready-file.ts';
import { TokenCache } from '../../src/shared/tokens/cache.ts';

const HOUR_MS = 3_600_000;
beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

it.each([2, -2])('is not ready until a jump of %i hours is undone', (hours) => {
  const directory = mkdtempSync(join(tmpdir(), 'witan-ready-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const path = join(directory, 'ready');
  new ReadyFile(path).follow({ notBefore: Date.now(), notAfter: Date.now() + HOUR_MS });
  const isReadyAfter = (jump: number): boolean => {
    vi.setSystemTime(Date.now() + jump * HOUR_MS);
    vi.advanceTimersByTime(60_000);
    return existsSync(path);
  };
  expect([0, hours, -hours].map(isReadyAfter)).toEqual([true, false, true]);
});

it.each([2, -2])('replaces a cached token after a jump of %i hours', async (hours) => {
  const cache = new TokenCache(() => Promise.resolve({ text: '', notAfter: Date.now() + HOUR_MS }));
  await cache.get(['db']);
  vi.setSystemTime(Date.now() + hours * HOUR_MS);
  expect((await cache.get(['db']))?.notAfter).toBe(Date.now() + HOUR_MS);
});
