/** Polling with a timeout that names what was awaited. */
import { setTimeout as sleep } from 'node:timers/promises';
import { SuiteError } from './errors.ts';

/** For questions that cost a process each, such as those to kubectl. */
const POLL_MS = 250;

/**
 * Polls until the answer is neither undefined nor false.
 *
 * @param what for the error, as in "waited for …"
 * @throws SuiteError SUITE_STEP_LATE when it does not come in time
 */
export async function until<Value>(
  what: string | (() => string),
  timeoutMs: number,
  ask: () => Value | false | undefined | Promise<Value | false | undefined>,
  pollMs: number = POLL_MS,
): Promise<Value> {
  const endsMs = performance.now() + timeoutMs;
  for (;;) {
    const answer = await ask();
    if (answer !== undefined && answer !== false) return answer;
    if (performance.now() >= endsMs) {
      const expected = typeof what === 'string' ? what : what();
      const fields = { expected, waitedSeconds: Math.round(timeoutMs / 1000) };
      throw new SuiteError('SUITE_STEP_LATE', `timed out waiting for ${expected}`, { fields });
    }
    await sleep(pollMs);
  }
}

/** `until` with the timeout and the interval of one group of tests. */
export function untilWithin(
  timeoutMs: number,
  usualPollMs: number,
): (
  what: string | (() => string),
  ask: () => boolean | Promise<boolean>,
  pollMs?: number,
) => Promise<void> {
  return async (what, ask, pollMs = usualPollMs) =>
    void (await until(what, timeoutMs, ask, pollMs));
}
