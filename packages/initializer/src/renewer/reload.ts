/** Makes a program read the files again: by a signal to its process, or by a command. */
import { execFile } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { promisify } from 'node:util';
import { InitializerError } from '../errors.ts';
import type { Reload } from '../settings.ts';

/** Timeout of the command. Renewal is blocked while it runs. */
const COMMAND_MS = 30_000;
/** Node refuses a larger process id with an error that quotes it. */
const PID_MAX = 2 ** 31 - 1;

/** @throws InitializerError INITIALIZER_RELOAD_FAILED */
export async function reload({ pidFile, signal, command }: Reload): Promise<void> {
  if (pidFile !== '') await signalProcess(pidFile, signal);
  const [program, ...argv] = command;
  if (program === undefined) return;
  try {
    await promisify(execFile)(program, argv, { timeout: COMMAND_MS, killSignal: 'SIGKILL' });
  } catch (cause) {
    const message = 'the command did not succeed within 30 seconds; run it by hand in this place';
    throw failed(message, { command: command.join(' ') }, cause);
  }
}

async function signalProcess(pidFile: string, signal: NodeJS.Signals): Promise<void> {
  let found = 'none that can be read';
  try {
    const text = (await readFile(pidFile, 'utf8')).trim();
    // The file is not measured and the host reads the log, so its content is never shown.
    found = 'other content';
    // Reject 0 and negative numbers, which address process groups.
    if (/^[1-9][0-9]{0,9}$/.test(text) && Number(text) <= PID_MAX) {
      found = 'a process id';
      process.kill(Number(text), signal);
      return;
    }
  } catch (cause) {
    throw failed('cannot signal the process', { pidFile, found }, cause);
  }
  const expected = 'the number of a process';
  throw failed('the PID file is invalid', { pidFile, expected, found });
}

function failed(
  message: string,
  fields: Readonly<Record<string, string>>,
  cause?: unknown,
): InitializerError {
  return new InitializerError('INITIALIZER_RELOAD_FAILED', message, { fields, cause });
}
