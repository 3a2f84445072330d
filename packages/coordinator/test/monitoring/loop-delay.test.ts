import { expect, it, vi } from 'vitest';
import { watchLoopDelay } from '../../src/monitoring/loop-delay.ts';

const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

function block(ms: number): void {
  const untilMs = performance.now() + ms;
  while (performance.now() < untilMs);
}

it('remembers the longest delay for a window, tells it once, and then forgets it', async () => {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
  const told: number[] = [];
  const delay = watchLoopDelay((seconds) => told.push(seconds), 400);
  try {
    await sleep(120);
    block(300);
    await sleep(20);
    const longest = delay.seconds();
    expect(longest).toBeGreaterThan(0.2);
    expect(delay.seconds()).toBeGreaterThanOrEqual(longest);
    vi.advanceTimersByTime(400);
    expect(delay.seconds()).toBe(longest);
    vi.advanceTimersByTime(400);
    expect(delay.seconds()).toBe(0);
    expect(told).toEqual([longest]);
  } finally {
    delay.stop();
    vi.useRealTimers();
  }
});
