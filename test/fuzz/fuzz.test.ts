/** The fuzzer over parsers of images and policies; `npm run fuzz` tries for longer. */
import { expect, it } from 'vitest';
import { fuzzAll } from './client/run.ts';
import { moreTargets } from './targets.ts';

it('refuses damaged files with typed errors that hold no secret (I10)', async () => {
  const targets = moreTargets();
  const names = targets.map(({ name }) => name);
  const results = await fuzzAll(300, 1, names, targets);
  expect(results.map(({ target }) => target)).toEqual(names);
  for (const result of results) {
    expect(result.problem, result.target).toBeUndefined();
    expect(result.accepted, result.target).toBeGreaterThan(0);
  }
}, 120_000);
