/** Waits for what comes by itself. */
import { setTimeout as sleep } from 'node:timers/promises';
import { SuiteError } from './errors.ts';

/** For questions that cost a process each, such as those to kubectl. */
const POLL_MS = 250;

/**
 * Asks until the answer is there.
 *
 * @param what for the error, as in "waited for …"
 * @throws SuiteError SUITE_STEP_LATE when it does not come in time
 */
export async function until<Value>(
  what: string,
  timeoutMs: number,
  ask: () => Promise<Value | undefined>,
  pollMs: number = POLL_MS,
): Promise<Value> {
  const endsMs = performance.now() + timeoutMs;
  for (;;) {
    const answer = await ask();
    if (answer !== undefined) return answer;
    if (performance.now() >= endsMs) {
      const fields = { expected: what, waitedSeconds: Math.round(timeoutMs / 1000) };
      throw new SuiteError('SUITE_STEP_LATE', 'a step timed out', { fields });
    }
    await sleep(pollMs);
  }
}
