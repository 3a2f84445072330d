import { expect, it } from 'vitest';
import { testData } from '@witan/testkit/needs';
import { skipSummary } from '../../scripts/test-skips.ts';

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
