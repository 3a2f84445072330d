/** Describes the skipped tests of a run: one line for each suite, or a summary by reason. */
import type { ScenarioResult } from '../test/support/results.ts';

/** Skipped tests of one file that have the same suite and reason. */
export interface Skip {
  readonly file: string;
  readonly count: number;
  readonly suite: string;
  readonly reason: string;
}

const UNPUBLISHED = /^test data (\S+) is not published$/;
const HARDWARE = ['this is not a confidential VM', 'this machine has a TEE'];
const LONG_TEST = /WITAN_LONG_TESTS|^run npm run test:/;

/** Reasons that differ only in a name, and the text that introduces all those names. */
const KINDS: readonly (readonly [RegExp, string])[] = [
  [/^test data (\S+) is missing/, 'missing test data (see WITAN_TEST_DATA in CONTRIBUTING.md)'],
  [UNPUBLISHED, 'unpublished test data'],
  [/^(.+) is not installed$/, 'not installed'],
];

/** One line for each suite. */
export function skipDetails(skips: readonly Skip[]): readonly string[] {
  return skips.map(
    ({ count, file, suite, reason }) => `SKIPPED ${count} in ${file}: ${suite} (${reason})`,
  );
}

/** One line for each kind of reason, and one for all others. */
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

/**
 * The result of a test file without failures. A skip blocks a release, unless the test belongs to
 * the soak tier or needs something that not everybody can have.
 */
export function judgeSkips(
  skips: readonly Pick<Skip, 'reason'>[],
  wantsLongTests: boolean,
): Pick<ScenarioResult, 'result' | 'detail'> {
  const reasons = [...new Set(skips.map(({ reason }) => reason))].filter(
    (reason) => wantsLongTests || !LONG_TEST.test(reason),
  );
  const blocking = reasons.filter(
    (reason) => !UNPUBLISHED.test(reason) && !HARDWARE.includes(reason),
  );
  if (blocking.length > 0) return { result: 'skipped', detail: blocking.join('; ') };
  const detail = reasons.length === 0 ? '' : `skipped some tests: ${reasons.join('; ')}`;
  return { result: 'passed', detail };
}
