/** What the CLI says about limits, and the patterns of `witan purge`. */
import { ClientError } from '@witan/client';
import fc from 'fast-check';
import { expect, it } from 'vitest';
import { limitFindings } from '../../src/diagnosis/limits.ts';
import { matches } from '../../src/commands/purge/purge.ts';
import { nextStepOf } from '../../src/output/next-steps.ts';

const replica = (used: Record<string, number>) => ({
  limits: Object.entries(used).map(([name, one]) => ({ name, used: one, limit: 100 })),
});

it('reports each limit from 80% on, for the fullest replica', () => {
  expect(limitFindings([{}])).toEqual([]);
  expect(limitFindings([replica({ workloads: 3, watches: 79 })])).toMatchObject([
    { state: 'ok', found: 'watches is at 79% (79 of 100), and no other is higher' },
  ]);
  const statuses = [
    replica({ watches: 80, workloads: 3 }),
    replica({ watches: 90, transit_keys: 100 }),
  ];
  expect(limitFindings(statuses)).toMatchObject([
    { state: 'failed', next: expect.stringContaining('witan purge') as unknown },
    { state: 'warning', found: 'watches is at 90% (90 of 100)' },
  ]);
});

it.each([
  ['HISTORY_FULL', 'upgrade'],
  ['ISSUED_FULL', 'lifetime'],
  ['PROPOSALS_FULL', 'withdraw'],
  ['REVISIONS_FULL', 'application remove'],
  ['SECRETS_FULL', 'witan purge'],
  ['WITHDRAWALS_FULL', 'update the manifest'],
])('names the way out of %s', (remoteCode, step) => {
  expect(nextStepOf(new ClientError('CLIENT_REQUEST_REFUSED', { remoteCode }))).toContain(step);
});

it('matches patterns like an anchored regular expression', () => {
  const text = (...units: string[]) => fc.string({ unit: fc.constantFrom(...units), maxLength: 6 });
  const agrees = (pattern: string, name: string): boolean =>
    matches(pattern, name) === new RegExp(`^${pattern.replaceAll('*', '.*')}$`).test(name);
  fc.assert(fc.property(text('a', '/', '*'), text('a', '/'), agrees), { numRuns: 2000 });
  expect(matches('a.c', 'abc')).toBe(false);
});
