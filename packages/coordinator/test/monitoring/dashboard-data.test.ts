import { finishSlices, unixMillis } from '@witan/core';
import type { IssuedIdentity } from '@witan/state-machine';
import { Metrics } from '@witan/telemetry';
import { expect, it } from 'vitest';
import { RefusedAttestations } from '../../src/evidence/refused.ts';
import { summarize } from '../../src/services/owner/valid-certificates.ts';

it('counts a renewed certificate once for its key, and skips invalid ones', () => {
  const records = [
    ['web', 'a', 10],
    ['web', 'b', 20],
    ['web', 'a', 30],
    ['web', 'c', 1],
    ['db', 'd', 2],
  ].map(([workload, spkiSha256, notAfterMs]) => ({ workload, spkiSha256, notAfterMs }));
  const slices = summarize(records as IssuedIdentity[], ({ notAfterMs }) => notAfterMs > 5);
  expect(finishSlices(slices)).toEqual([
    { name: 'web', certificates: 3, keys: 2, firstExpiryMs: 20n, lastExpiryMs: 30n },
  ]);
});

it('keeps the 32 most recent kinds of refusal, and counts all (I10)', () => {
  const metrics = new Metrics();
  const refused = new RefusedAttestations(metrics, { now: () => unixMillis(7) });
  for (let index = 0; index < 100; index += 1) {
    refused.add({ role: 'workload', workload: `w${index}`, checks: ['SNP_MEASUREMENT'] });
    refused.add({ role: 'replica', workload: '', checks: ['TDX_RTMR'] });
  }
  expect(refused.list()).toHaveLength(32);
  expect(refused.list().slice(0, 2)).toMatchObject([
    { count: 100, lastMs: 7 },
    { workload: 'w99' },
  ]);
  expect(metrics.snapshot()['refusals']).toBe(200);
});
