/** Calls one command's function from another, and takes its result instead of printing it. */
import type { CommandContext } from '../context.ts';
import { CliError } from '../errors.ts';
import { exitCodeOf } from '../exit-code-of.ts';
import { pinnedClusterHint } from '../output/pinned-cluster-hint.ts';
import { failureText, type Output } from '../output/printer.ts';

/** A result in both forms. */
export interface Result<Kind extends keyof Output> {
  readonly value: Output[Kind];
  readonly text: string;
}

/** A context in which a command prints its messages, but neither its result nor its review. */
export function withoutResult(context: CommandContext): CommandContext {
  return { ...context, printer: { ...context.printer, format: 'json', result: () => undefined } };
}

/** If the command fails after its result, as `verify` does, the text becomes a message. */
export async function resultOf<Kind extends keyof Output>(
  context: CommandContext,
  run: (inner: CommandContext) => Promise<unknown>,
): Promise<Result<Kind>> {
  let found = { value: {}, text: '' };
  const result = (value: object, text: string): void => {
    found = { value, text };
  };
  try {
    await run({ ...context, printer: { ...context.printer, result } });
  } catch (error) {
    context.printer.note(found.text);
    throw error;
  }
  return found as Result<Kind>;
}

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
