/** Reports the failure of a step that stands for another command. */
import type { CommandContext } from '../context.ts';
import { CliError } from '../errors.ts';
import { exitCodeOf } from '../exit-code-of.ts';
import { pinnedClusterHint } from '../output/pinned-cluster-hint.ts';
import { failureText } from '../output/printer.ts';

/**
 * Prints the error of a step, and fails with the command that the step stands for.
 *
 * @throws CliError CLI_STEP_FAILED with the step's exit code
 */
export async function asStep<Value>(
  { printer, pinned }: CommandContext,
  command: string,
  step: Promise<Value>,
): Promise<Value> {
  try {
    return await step;
  } catch (error) {
    printer.note(failureText(error) + pinnedClusterHint(error, pinned.cluster));
    const fields = { command: `witan ${command}`, exitCode: exitCodeOf(error) };
    throw new CliError('CLI_STEP_FAILED', { fields });
  }
}
