import { expect, it } from 'vitest';
import { planRun } from '../src/plan.ts';

const ALL = Array.from({ length: 30 }, (_, at) => ({ name: `s${at}`, isShort: at < 6 }));
const ASKED = { scenarios: [], isShort: false, on: undefined, minutes: 3, seed: 7 };

it('runs every scenario in order if the time suffices', () => {
  expect(planRun(ALL, { ...ASKED, minutes: 60 })).toEqual({
    order: ALL,
    isSample: false,
    announcement: 'Seed 7, for about 60 min',
  });
});

it('otherwise runs a sample that depends on the seed, and says so', () => {
  const { order, isSample, announcement } = planRun(ALL, ASKED);
  expect([isSample, new Set(order)]).toEqual([true, new Set(ALL)]);
  expect(announcement).toContain('All 30 scenarios need about 20 min');
  expect(planRun(ALL, ASKED).order).toEqual(order);
  expect(planRun(ALL, { ...ASKED, seed: 8 }).order).not.toEqual(order);
});

it.each([
  [{ isShort: true }, 6, 4],
  [{ scenarios: ['s9', 's2', 's3'], minutes: 0.1 }, 3, 2],
  [{ on: 'kubernetes' as const }, 30, 120],
])('skips nothing for %j, and announces the real time', (asked, count, minutes) => {
  const { order, isSample, announcement } = planRun(ALL, { ...ASKED, ...asked });
  expect([order.length, isSample]).toEqual([count, false]);
  expect(announcement).toContain(`up to about ${minutes} min`);
});
