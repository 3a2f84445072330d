/** Exponential backoff. */
import type { Random } from './ports.ts';

/** The first delay and the longest one, in milliseconds. */
export interface BackoffLimits {
  readonly minMs: number;
  readonly maxMs: number;
}

/**
 * The delay before the next attempt.
 *
 * @param failures so far, from 1
 * @param random adds full jitter, so that clients that failed together do not retry together
 */
export function backoffMs(failures: number, limits: BackoffLimits, random?: Random): number {
  const ceiling = Math.min(limits.maxMs, limits.minMs * 2 ** Math.min(failures - 1, 20));
  if (random === undefined) return ceiling;
  const [high = 0, low = 0] = random.bytes(2);
  return Math.ceil(((high * 256 + low + 1) / 65_536) * ceiling);
}
