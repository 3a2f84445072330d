/** A short run of `npm run sim -- operators`. */
import { expect, it } from 'vitest';
import { CustodyPlayer } from '../src/player.ts';
import { describeRun } from '../src/operators/task.ts';

const timeout = 240_000;
const player = new CustodyPlayer();

// Release 0.2.0 fails each of these seeds.
it.each([2, 4, 6])(
  'keeps serving, and keeps every acknowledged change: seed %i (I14, I15)',
  { timeout },
  async (seed) => {
    const result = await player.operate({ seed, steps: 8 });
    expect(result.failures, describeRun(result)).toEqual([]);
    expect(result.steps).toHaveLength(8);
  },
);

it('plays a seed the same way again', { timeout }, async () => {
  const task = { seed: 5, steps: 6 };
  expect(await player.operate(task)).toEqual(await player.operate(task));
});
