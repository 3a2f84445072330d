/** The command line as a function: arguments in, exit code out. */
import type { Readable } from 'node:stream';
import { parse, type ProgramOptions } from './program.ts';

/** Options for running the CLI. */
export interface RunOptions extends ProgramOptions {
  /** Arguments after the program name. */
  readonly argv: readonly string[];
  readonly env: Readonly<Record<string, string | undefined>>;
  /** Read for a file named `-`. Default: that of the process. */
  readonly stdin?: Readable;
  /** Writes a file named `-`. Default: `stdout`, which is right only for text. */
  readonly stdoutBytes?: (bytes: Uint8Array) => void;
  /** Whether standard output is a terminal. Default false. */
  readonly isOutputTerminal?: boolean;
  /** Cancels the running command. */
  readonly signal?: AbortSignal;
  /** See `CommandContext`. */
  readonly askSecret?: (question: string) => Promise<string>;
  /** Asks a question on the terminal; absent if there is none. */
  readonly ask?: (question: string) => Promise<string>;
  /** Whether standard error is a terminal that shows colours. Default false. */
  readonly colours?: boolean;
}

/** Runs one command; never rejects. @returns the exit code */
export async function run(options: RunOptions): Promise<number> {
  const selection = parse(options.argv, options);
  if (typeof selection === 'number') return selection;
  if ('forHelm' in selection)
    return await (await import('./commands/helm/pass-through.ts')).passThrough(selection, options);
  return await (await import('./perform.ts')).perform(selection, options);
}
