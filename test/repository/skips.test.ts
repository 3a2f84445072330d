import { expect, it } from 'vitest';
import { testData } from '@witan/testkit/needs';
import { judgeSkips, skipSummary } from '../../scripts/test-skips.ts';

it('sums up skipped tests in three lines, and keeps every reason', () => {
  const { skipReason } = testData('vectors/raft', 'none').needed.meta as { skipReason: string };
  const reasons = [
    skipReason,
    'vault is not installed',
    'needs root',
    'etcd is not installed',
    'vault is not installed',
  ];
  const skips = reasons.map((reason) => ({ file: 'a.test.ts', suite: 'a', count: 2, reason }));
  expect(skipSummary(skips)).toEqual([
    'SKIPPED 2, missing test data (see WITAN_TEST_DATA in CONTRIBUTING.md): vectors/raft',
    'SKIPPED 6, not installed: etcd; vault',
    'SKIPPED 2, other reasons: needs root',
  ]);
});

const reasonWithout = (data: string): string =>
  (testData(data, 'none').needed.meta as { skipReason: string }).skipReason;

it.each([
  [reasonWithout('cases/kata'), 'passed'],
  ['this is not a confidential VM', 'passed'],
  [reasonWithout('vectors/raft'), 'skipped'],
  ['vault is not installed', 'skipped'],
])('reports "%s" to a release as %s', (reason, result) => {
  const judged = judgeSkips([{ reason }], false);
  expect(judged.result).toBe(result);
  expect(judged.detail).toContain(reason);
});

it('requires the long tests only in the soak tier', () => {
  const skips = [{ reason: 'needs WITAN_LONG_TESTS=1 and the release commit' }];
  expect(judgeSkips(skips, false)).toEqual({ result: 'passed', detail: '' });
  expect(judgeSkips(skips, true).result).toBe('skipped');
});
