/** What the checks of a sequence report, and how long they wait. */
import { setTimeout as sleep } from 'node:timers/promises';

/** What normally takes seconds may take this long, so that a busy machine fails no check. */
export const PATIENCE_MS = 120_000;
const POLL_MS = 400;

/**
 * An invariant of docs/security/threat-model.md does not hold. Thrown if the sequence cannot go on.
 */
export class Violation extends Error {
  constructor(invariant: 'I10' | 'I13' | 'I14' | 'I15', found: string) {
    super(`${invariant}: ${found}`);
  }
}

/**
 * Polls until nothing is wrong.
 *
 * @param look returns what is still wrong, or undefined
 * @returns what was still wrong when the time was up
 */
export async function settle(
  signal: AbortSignal,
  look: () => Promise<string | undefined>,
): Promise<string | undefined> {
  const endMs = performance.now() + PATIENCE_MS;
  for (;;) {
    const wrong = await look();
    if (wrong === undefined || performance.now() > endMs) return wrong;
    await sleep(POLL_MS, undefined, { signal });
  }
}
