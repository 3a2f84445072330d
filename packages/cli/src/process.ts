/** The CLI's process entry point: signal handling and standard streams. */
import { createInterface } from 'node:readline/promises';
import { Writable } from 'node:stream';
import { run, type RunOptions } from './run.ts';

/** The shell's exit code for SIGPIPE, a signal that Node ignores. */
const EXIT_UNREAD = 141;

/** Runs the command that the process was started with. */
export async function runProcess(
  more: Pick<RunOptions, 'commit' | 'extraCommands' | 'simulatedTee'> = {},
): Promise<void> {
  const stop = new AbortController();
  process.once('SIGINT', () => {
    stop.abort();
  });
  process.stdout.on('error', (error: NodeJS.ErrnoException) => {
    // The reader of the output has closed it, as `head` does.
    if (error.code === 'EPIPE') process.exit(EXIT_UNREAD);
    throw error;
  });
  process.exitCode = await run({
    ...more,
    argv: process.argv.slice(2),
    env: process.env,
    stdout: (text) => process.stdout.write(text),
    stdoutBytes: (bytes) => process.stdout.write(bytes),
    isOutputTerminal: process.stdout.isTTY,
    stderr: (text) => process.stderr.write(text),
    signal: stop.signal,
    ...(process.stdin.isTTY ? { askSecret } : {}),
    ...(process.stdin.isTTY && process.stderr.isTTY ? { ask } : {}),
    colours: showsColours(process.stderr, process.env),
  });
}

/** Respects NO_COLOR (no-color.org) and dumb terminals; redirected output is never coloured. */
export function showsColours(
  stream: { readonly isTTY?: boolean },
  env: Readonly<Record<string, string | undefined>>,
): boolean {
  return stream.isTTY === true && (env['NO_COLOR'] ?? '') === '' && env['TERM'] !== 'dumb';
}

/** End of input and Ctrl-C give an empty answer. */
async function ask(question: string): Promise<string> {
  const line = createInterface({ input: process.stdin, output: process.stderr });
  const closed = new Promise<string>((resolve) => line.once('close', () => resolve('')));
  try {
    return await Promise.race([closed, line.question(question).catch(() => '')]);
  } finally {
    line.close();
  }
}

/** Prompts without echo. */
async function askSecret(question: string): Promise<string> {
  const nowhere = new Writable({
    write: (_chunk, _encoding, done) => {
      done();
    },
  });
  const line = createInterface({ input: process.stdin, output: nowhere, terminal: true });
  process.stderr.write(question);
  try {
    return await line.question('');
  } finally {
    line.close();
    process.stderr.write('\n');
  }
}
