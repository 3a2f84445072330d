import { sleep } from '@witan/replica';
import { VirtualScheduler } from '@witan/testkit';
import { expect, it } from 'vitest';
import { BatchWindow } from '../../src/services/write/batch-window.ts';

/** When requests start that arrive at these times and take 5 ms each. */
async function starts(arrivalsMs: readonly number[]): Promise<readonly number[]> {
  const scheduler = new VirtualScheduler();
  const window = new BatchWindow(scheduler);
  const zeroMs = scheduler.monotonicMs();
  const startsMs: number[] = [];
  const work = (): Promise<void> => {
    startsMs.push(scheduler.monotonicMs() - zeroMs);
    return sleep(scheduler, 5);
  };
  for (const atMs of arrivalsMs) scheduler.after(atMs, () => void window.run(work));
  await scheduler.run(1_000);
  return startsMs;
}

it('never delays requests that do not overlap', async () => {
  expect(await starts([0, 6, 12, 18])).toEqual([0, 6, 12, 18]);
});

it('batches requests from the first overlap until the load ends', async () => {
  expect(await starts([0, 2, 20, 60, 80, 300, 310])).toEqual([0, 50, 50, 100, 100, 300, 310]);
});
