/** Runs the commands that a user would run, and gives what they said. */
import { spawn } from 'node:child_process';
import type { CommandResult } from '@witan/devcluster';
import { SuiteError } from '../../errors.ts';

/** Settings of one run. */
export interface CommandSettings {
  readonly input?: string;
  readonly env?: Readonly<Record<string, string>>;
  readonly cwd?: string;
  readonly timeoutMs?: number;
  /** Kills the command as soon as its standard error matches. */
  readonly killAt?: RegExp | undefined;
}

const TIMEOUT_MS = 120_000;

/** Never rejects for what the command does; a command that takes too long is ended by its pid. */
export async function attempt(
  command: string,
  args: readonly string[],
  { input = '', env = {}, cwd, timeoutMs = TIMEOUT_MS, killAt }: CommandSettings = {},
): Promise<CommandResult> {
  return await new Promise((resolve) => {
    const child = spawn(command, args, {
      env: { ...process.env, ...env },
      ...(cwd === undefined ? {} : { cwd }),
      stdio: ['pipe', 'pipe', 'pipe'],
    });
    const timer = setTimeout(() => child.kill('SIGKILL'), timeoutMs);
    let stdout = '';
    let stderr = '';
    child.stdout.setEncoding('utf8').on('data', (text: string) => (stdout += text));
    child.stderr.setEncoding('utf8').on('data', (text: string) => {
      stderr += text;
      if (killAt?.test(stderr) === true) child.kill('SIGKILL');
    });
    const end = (code: number, more: string): void => {
      clearTimeout(timer);
      resolve({ code, stdout, stderr: stderr + more });
    };
    child.on('error', (error) => end(127, String(error)));
    child.on('close', (code, signal) => {
      const isLate = signal === 'SIGKILL' && killAt?.test(stderr) !== true;
      end(code ?? 1, isLate ? `ended after ${timeoutMs / 1000} s without an answer\n` : '');
    });
    child.stdin.on('error', () => undefined);
    child.stdin.end(input);
  });
}

/** @throws SuiteError SUITE_COMMAND_FAILED with what it said, unless it ended with 0 */
export async function run(
  command: string,
  args: readonly string[],
  settings: CommandSettings = {},
): Promise<string> {
  const { code, stdout, stderr } = await attempt(command, args, settings);
  if (code === 0) return stdout;
  const lines = (stderr.trim() || stdout.trim()).split('\n');
  throw new SuiteError('SUITE_COMMAND_FAILED', {
    fields: {
      command: [command, ...args].join(' ').slice(0, 300),
      expected: 0,
      found: code,
      said: lines.slice(-12).join(' | ').slice(-2_000),
    },
  });
}
