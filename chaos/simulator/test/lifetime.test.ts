/** Short runs of `npm run sim -- lifetime`, with limits as small as the company (I17). */
import { afterEach, expect, it, vi } from 'vitest';
import { playLifetime } from '../src/lifetime/run.ts';
import { State } from '../src/lifetime/state.ts';

const limits = {
  certificateLimits: { records: 2621, witnesses: 10 },
  history: { wholeUpTo: 256, kept: 64 },
};
const HUNDREDTH = { applications: 20, pods: 20, upgrades: 50, previews: 1, jobs: 144, limits };
const QUIET = { applications: 3, pods: 3, upgrades: 3, previews: 1, jobs: 12, limits };

afterEach(() => vi.restoreAllMocks());

it('runs out of certificate records on the second day under the rules of 0.3.0', () => {
  const { failure } = playLifetime({ ...HUNDREDTH, cluster: '0.3.0', days: 3 });
  expect(failure).toMatch(/^day 2, .*issued-full/);
});

it('fills the history under the rules of 0.3.0', () => {
  expect(playLifetime({ ...QUIET, cluster: '0.3.0', days: 62 }).failure).toMatch(/HISTORY_FULL/);
});

it.each(['new', 'upgraded'] as const)(
  'serves the same company in a cluster that is %s',
  (cluster) => {
    const { failure, generations } = playLifetime({ ...HUNDREDTH, cluster, days: 3 });
    expect([failure, generations]).toEqual([undefined, 327]);
  },
);

it.each(['new', 'upgraded'] as const)(
  'rotates every key and upgrades the Coordinators: %s',
  (cluster) => {
    const { failure, peaks } = playLifetime({ ...QUIET, cluster, days: 62 });
    expect(failure).toBeUndefined();
    expect(peaks.find(({ name }) => name === 'seed_rotations')?.used).toBe(1);
  },
);

it('finds a table that keeps growing, long before it is full', () => {
  vi.spyOn(State.prototype, 'purge').mockReturnValue();
  const { failure } = playLifetime({ ...QUIET, cluster: 'new', days: 60 });
  expect(failure).toMatch(/secret_names would reach 32768 on day 32\d\d/);
});
