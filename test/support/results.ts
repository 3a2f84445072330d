/** How a test program reports each of its scenarios to `npm run release` and `npm run soak`. */
import { appendFileSync } from 'node:fs';

/** The outcome of one scenario. */
export interface ScenarioResult {
  readonly name: string;
  readonly result: 'passed' | 'failed' | 'skipped';
  /** The error, or the reason for a skip. */
  readonly detail: string;
  readonly seconds: number;
}

/** Appends a line of JSON to the file that WITAN_TEST_RESULTS names, if it is set. */
export function reportScenario(
  result: ScenarioResult,
  file: string | undefined = process.env['WITAN_TEST_RESULTS'],
): void {
  if (file !== undefined) appendFileSync(file, `${JSON.stringify(result)}\n`);
}
