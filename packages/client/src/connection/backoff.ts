/** Waiting between rounds of attempts. */
import { setTimeout as sleep } from 'node:timers/promises';
import { backoffMs, type Random } from '@witan/core';

/** Lengthens a delay that a replica asked for by up to a half. */
export function withJitter(delayMs: number, random: Random): number {
  return delayMs + backoffMs(1, { minMs: delayMs / 2, maxMs: delayMs / 2 }, random);
}

/** Resolves after the delay, or at once when aborted. */
export async function pause(delayMs: number, signal: AbortSignal | undefined): Promise<void> {
  try {
    await sleep(delayMs, undefined, signal === undefined ? {} : { signal });
  } catch {
    // Aborted: the caller checks the signal.
  }
}

/** Fisher-Yates shuffle, so that clients spread over the replicas. */
export function shuffled<Item>(items: readonly Item[], random: Random): readonly Item[] {
  const result = [...items];
  for (let last = result.length - 1; last > 0; last -= 1) {
    const [high = 0, low = 0] = random.bytes(2);
    const other = (high * 256 + low) % (last + 1);
    [result[last], result[other]] = [result[other] as Item, result[last] as Item];
  }
  return result;
}
