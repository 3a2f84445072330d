/** What the thread that plays a sequence of operator actions is asked, and what it answers. */

/** One run. */
export interface OperatorsTask {
  readonly seed: number;
  readonly steps: number;
  readonly trace?: boolean;
}

/** What came of it. */
export interface OperatorsResult {
  readonly seed: number;
  /** The steps that began, each with what it did. */
  readonly steps: readonly string[];
  /** Empty if the run passed. */
  readonly failures: readonly string[];
  /** Empty unless it was asked for. */
  readonly trace: readonly string[];
}

/** What went wrong in a run, its steps, and the command that replays it. */
export function describeRun({ seed, steps, failures }: OperatorsResult): string {
  const options = `--seeds 1 --from ${seed} --steps ${Math.max(1, steps.length)} --trace`;
  return [
    `seed ${seed} failed: ${failures.join('\n  ')}`,
    ...steps.map((step, at) => `${at + 1}. ${step}`),
    `replay: npm run -s sim -- operators ${options}`,
  ].join('\n  ');
}
