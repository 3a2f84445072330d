import { expect, it } from 'vitest';
import { slowestRequests } from '../src/failover/series.ts';

it('reports the slowest client of each failure, even if others were served meanwhile', () => {
  const requests = [
    [0, 90],
    [110, 120],
    [95, 400],
    [900, 910],
    [1_010, 1_060],
  ].map(([sentMs = 0, endedMs = 0]) => ({ sentMs, endedMs, isFailed: false }));
  expect(slowestRequests(requests, [100, 1_000])).toEqual([305, 50]);
});
