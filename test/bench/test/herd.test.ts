import { expect, it } from 'vitest';
import { summarisedHerd } from '../cluster/mesh/mesh-herd.ts';
import type { PodLine } from '../cluster/mesh/mesh-pods-guest.ts';

const TIMES = { rateFromMs: 1_000, rateUntilMs: 3_000, herdAtMs: 5_000 };

function line(part: 'loop' | 'herd', atMs: number, more: Partial<PodLine> = {}): PodLine {
  const sentMs = part === 'herd' ? TIMES.herdAtMs : atMs - 10;
  return { kind: 'issued', sentMs, atMs, attempts: 1, detail: '', ...more };
}

it('compares a herd with the rate of the span before it', () => {
  const loops = [900, 1_000, 1_500, 2_000, 2_999, 3_000].map((atMs) => line('loop', atMs));
  const herd = [
    line('herd', 5_400),
    line('herd', 6_500, { attempts: 2, detail: 'PEER_CLOSED' }),
    line('herd', 6_000),
  ];
  expect(summarisedHerd([...loops, ...herd], TIMES)).toEqual({
    rate: 2,
    served: 3,
    failed: 0,
    seconds: 1.5,
    expectedSeconds: 1.5,
    attemptsMean: 4 / 3,
    attemptsMost: 2,
    errors: { PEER_CLOSED: 1 },
  });
  const failed = line('herd', 9_000, { kind: 'failed', attempts: 7, detail: 'PEER_CLOSED' });
  const found = summarisedHerd([...loops, ...herd, failed], TIMES);
  expect(found).toMatchObject({ served: 3, failed: 1, seconds: Infinity, attemptsMost: 7 });
});
