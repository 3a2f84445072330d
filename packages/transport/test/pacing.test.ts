/** A crowd of callers leaves time for timers, and returns no faster than it is served. */
import { setImmediate } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { UserService } from '@witan/protocol';
import { ConcurrencyLimiter, RetrySchedule } from '../src/index.ts';
import { CallGuards } from '../src/server/call-guard.ts';
import { MemoryBudget } from '../src/server/memory-budget.ts';

const { signal } = new AbortController();

it('starts 16 calls of workloads per iteration of the event loop, in order', async () => {
  const memory = new MemoryBudget(2 ** 30);
  const account = memory.open({ caller: [], evict: () => undefined });
  const guard = new CallGuards(memory).guardOf('initializer', '', account);
  const started: number[] = [];
  const firstTurn = setImmediate();
  const calls = Array.from({ length: 100 }, (_, at) =>
    guard.serve(UserService.method.getStatus.input, new Uint8Array(), signal, () =>
      Promise.resolve(started.push(at)),
    ),
  );
  await firstTurn;
  expect(started).toHaveLength(16);
  await setImmediate();
  expect(started).toHaveLength(32);
  await Promise.all(calls);
  expect(started).toEqual([...calls.keys()]);
});

it('spaces retries by the time that requests take', async () => {
  let nowMs = 0;
  const limiter = new ConcurrencyLimiter(4, () => nowMs);
  const retries = new RetrySchedule(2, limiter);
  const spacingMs = (): number => -retries.next(0) + retries.next(0);
  expect(spacingMs()).toBe(2);
  while (nowMs < 20_000) await limiter.run('', signal, () => Promise.resolve((nowMs += 400)));
  expect(spacingMs()).toBe(100);
});
