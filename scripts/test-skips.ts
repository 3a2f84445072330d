/** Describes the skipped tests of a run: one line for each suite, or a summary by reason. */
import type { Skip } from './test-counts-reporter.ts';

/** Reasons that differ only in a name, and the text that introduces all those names. */
const KINDS: readonly (readonly [RegExp, string])[] = [
  [/^test data (\S+) is missing/, 'missing test data (see WITAN_TEST_DATA in CONTRIBUTING.md)'],
  [/^(.+) is not installed$/, 'not installed'],
];

/** One line for each suite. */
export function skipDetails(skips: readonly Skip[]): readonly string[] {
  return skips.map(
    ({ count, file, suite, reason }) => `SKIPPED ${count} in ${file}: ${suite} (${reason})`,
  );
}

/** One line for missing data, one for missing programs, and one for all other reasons. */
export function skipSummary(skips: readonly Skip[]): readonly string[] {
  const named = skips.map(({ count, reason }) => {
    const [pattern, kind = 'other reasons'] = KINDS.find(([one]) => one.test(reason)) ?? [];
    return { count, kind, name: pattern?.exec(reason)?.[1] ?? reason };
  });
  return [...Map.groupBy(named, ({ kind }) => kind)].map(([kind, some]) => {
    const names = [...new Set(some.map(({ name }) => name))].toSorted();
    return `SKIPPED ${countOf(some)}, ${kind}: ${names.join('; ')}`;
  });
}

/** The number of tests. */
export function countOf(skips: readonly Pick<Skip, 'count'>[]): number {
  return skips.reduce((sum, { count }) => sum + count, 0);
}
