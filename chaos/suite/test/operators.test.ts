/** The plans and the model of the scenario `operators`. */
import { expect, it } from 'vitest';
import { CHANGED, difference, factsOfManifest, mismatches } from '../src/operators/model.ts';
import { planOf } from '../src/operators/plan.ts';

const BEFORE = new Map([
  ['secret api-key', 'version 1'],
  ['slots', '3'],
]);

it('draws the steps from the seed alone, and every action from some seed', () => {
  expect(planOf(7)).toEqual(planOf(7));
  expect(planOf(7).actions).not.toEqual(planOf(8).actions);
  const drawn = Array.from({ length: 100 }, (_, seed) => planOf(seed).actions);
  expect(new Set(drawn.flat()).size).toBe(28);
});

it('reports a change that no command made, and one that is missing (I15)', () => {
  const after = new Map([...BEFORE, ['workloads job-1', 'listed']]);
  expect(mismatches(BEFORE, difference(BEFORE, after), after)).toEqual([]);
  expect(mismatches(BEFORE, {}, after)).toEqual(['workloads job-1 is listed, expected absent']);
  expect(mismatches(BEFORE, { 'secret api-key': undefined }, BEFORE)).toEqual([
    'secret api-key is version 1, expected absent',
  ]);
  expect(mismatches(BEFORE, { slots: CHANGED }, BEFORE)).toHaveLength(1);
});

it('takes the lowest firmware level of a build that is listed twice', () => {
  const coordinators = [5, 4, 6].map((microcode) => ({
    hostData: 'ab',
    minimumTcb: { microcode },
  }));
  const facts = factsOfManifest(JSON.stringify({ coordinators, workloads: {}, owners: [] }));
  expect([...facts]).toEqual([['coordinators ab', '4']]);
});
