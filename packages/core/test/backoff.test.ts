import { expect, it } from 'vitest';
import { backoffMs } from '../src/index.ts';

const LIMITS = { minMs: 100, maxMs: 500 };

it('doubles the delay up to its limit', () => {
  expect([1, 2, 3, 4, 5000].map((failures) => backoffMs(failures, LIMITS))).toEqual([
    100, 200, 400, 500, 500,
  ]);
});

it.each([
  [0, 1],
  [255, 200],
])('with random bytes of %i, waits %i ms', (byte, delayMs) => {
  expect(backoffMs(2, LIMITS, { bytes: (length) => new Uint8Array(length).fill(byte) })).toBe(
    delayMs,
  );
});
