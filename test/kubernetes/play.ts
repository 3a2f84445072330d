/** Runs steps, and reports the result of each. */
import { describeError } from '@witan/core';
import type { ScenarioResult } from '../support/results.ts';

/**
 * A failure does not stop the later steps, because none depends on another.
 *
 * @param run returns the reason for a skip
 */
export async function* playSteps(
  names: readonly string[],
  run: (name: string) => Promise<string | undefined>,
): AsyncGenerator<ScenarioResult> {
  for (const name of names) {
    const startedMs = performance.now();
    let outcome: Pick<ScenarioResult, 'result' | 'detail'>;
    try {
      const reason = await run(name);
      outcome = { result: reason === undefined ? 'passed' : 'skipped', detail: reason ?? '' };
    } catch (error) {
      outcome = { result: 'failed', detail: describeError(error) };
    }
    yield { name, ...outcome, seconds: Math.round((performance.now() - startedMs) / 1000) };
  }
}
