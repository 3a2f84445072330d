/** Work takes time: a fault that only a busy thread shows is planted, and must be found. */
import { expect, it } from 'vitest';
import { runSeed, type RunResult } from '../src/run.ts';
import { drawCosts } from '../src/cluster/work.ts';

const LONG_MS = 300_000;
const EVENTS = 8_000;
/** Seeds from here on, within which a leader must be deposed by its own snapshot. */
const FROM = 1;
const SEEDS = 100;

it(
  'finds elections that snapshots cost which are written in one go, and none with slices',
  { timeout: LONG_MS },
  async () => {
    let caught: RunResult | undefined;
    for (let seed = FROM; seed < FROM + SEEDS && caught === undefined; seed += 1) {
      if (!drawCosts(seed, false).isLarge) continue;
      const result = await runSeed({ seed, events: EVENTS, slices: false });
      if (result.failure !== undefined) caught = result;
    }
    if (caught === undefined) throw new Error('the control was not caught');
    expect(caught.failure?.code).toBe('ELECTION_NEEDED');
    const { failure } = await runSeed({ seed: caught.seed, events: EVENTS });
    expect(failure).toBeUndefined();
  },
);

it('gives some runs a state that takes one to three seconds to write', () => {
  const seeds = Array.from({ length: 100 }, (_, seed) => seed);
  const large = seeds.map((seed) => drawCosts(seed, true)).filter(({ isLarge }) => isLarge);
  expect(large.length).toBeGreaterThan(10);
  expect(large.length).toBeLessThan(35);
  for (const { snapshotMs } of large) {
    expect(snapshotMs).toBeGreaterThanOrEqual(1_000);
    expect(snapshotMs).toBeLessThanOrEqual(3_000);
  }
});
