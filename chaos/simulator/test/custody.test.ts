/** A short run of `npm run sim -- custody`. `npm run mutants -- custody` plants bugs for it. */
import { expect, it } from 'vitest';
import { ATTACK_NAMES } from '../src/custody/names.ts';
import { CustodyPlayer, describeFailure } from '../src/player.ts';

const timeout = 240_000;
const player = new CustodyPlayer();

// Release 347d056 fails each attack with at least one of these seeds.
it.each(ATTACK_NAMES)(
  'keeps shares and seeds from the host: %s (I12)',
  { timeout },
  async (attack) => {
    for (const seed of [1, 3]) {
      const result = await player.play({ seed, attack });
      expect(result.failures, describeFailure(result)).toEqual([]);
      expect(result.holders).toBeGreaterThanOrEqual(6);
    }
  },
);

it('plays a seed the same way in every thread, whatever ran before', { timeout }, async () => {
  const task = { seed: 8, attack: 'shuffle', trace: true } as const;
  // Owners' keys and signatures are random, and so are digests of them.
  const traceIn = async (one: CustodyPlayer): Promise<readonly string[]> =>
    (await one.play(task)).trace.map((line) => line.replaceAll(/[0-9a-f]{64}/g, ''));
  const trace = await traceIn(player);
  expect(trace.length).toBeGreaterThan(100);
  expect(await traceIn(new CustodyPlayer())).toEqual(trace);
});
