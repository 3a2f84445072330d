import fc from 'fast-check';
import { expect, it } from 'vitest';

it('property tests get the same inputs in every run', () => {
  expect(fc.sample(fc.uuid(), 3)).toEqual(fc.sample(fc.uuid(), 3));
});
