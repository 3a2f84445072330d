import { expect, it } from 'vitest';
import { measure } from '../load.ts';

const PHASE = { name: 'leader deleted', startedMs: 1_000, endedMs: 2_000 };

function clusterWith(...times: readonly number[]): Parameters<typeof measure>[0] {
  const lines = times.map((ms) => JSON.stringify({ kind: 'acknowledged', acknowledgedMs: ms }));
  return { kubectl: () => Promise.resolve(lines.join('\n')) };
}

it('measures a gap that lasts beyond the phase', async () => {
  const result = await measure(clusterWith(900, 1_100, 5_000), PHASE, 0);
  expect(result).toMatchObject({ issued: 1, failed: 0, gapMs: 3_900 });
});

it.each([
  ['before', [900]],
  ['during', [900, 1_100]],
])('fails if the load has stopped %s the phase', async (_, times) => {
  await expect(measure(clusterWith(...times), PHASE, 0)).rejects.toThrow(/after "leader deleted"/);
});
