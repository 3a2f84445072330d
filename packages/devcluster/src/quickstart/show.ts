/** The quickstart command: shows each step and then a summary. */
import { resolve } from 'node:path';
import type { CommandContext } from '@witan/cli';
import { DevClusterError } from '../errors.ts';
import type { TeeChoice } from '../reference-values.ts';
import { quickstart } from './quickstart.ts';
import { describeSummary, QUICKSTART_INTRODUCTION } from './summary.ts';
import { witanRunner } from './witan.ts';

/** Parsed command-line options. */
export interface QuickstartCommandOptions {
  readonly tee: TeeChoice;
  readonly keep?: boolean;
  readonly directory: string;
}

/** @throws DevClusterError DEVCLUSTER_STEP_FAILED after the summary was printed */
export async function showQuickstart(
  context: CommandContext,
  options: QuickstartCommandOptions,
): Promise<void> {
  const { printer, signal } = context;
  const write = (text: string): void => {
    printer.note(text);
  };
  // The simulated TEE ends with this process and takes its guests with it.
  signal.addEventListener('abort', () => process.exit(1), { once: true });
  write(QUICKSTART_INTRODUCTION);
  const summary = await quickstart({
    directory: resolve(options.directory),
    keep: options.keep === true,
    tee: options.tee,
    write,
    witan: witanRunner(write),
    signal,
  });
  printer.result<'Quickstart'>(summary, describeSummary(summary, 'witan'));
  if (summary.ok) return;
  const failed = summary.steps.filter(({ outcome }) => outcome !== 'done').map(({ name }) => name);
  const found = failed.length === 0 ? 'none began' : `not done: ${failed.join(', ')}`;
  const fields = { expected: 'every step', found };
  throw new DevClusterError('DEVCLUSTER_STEP_FAILED', 'the quickstart did not succeed', { fields });
}
