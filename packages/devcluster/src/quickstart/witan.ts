/** Runs `witan` commands as a user would, in this process, and shows them. */
import { run } from '@witan/cli';
import { DevClusterError } from '../errors.ts';

/** The result of a command. */
export interface CommandResult {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

/** Runs a command and returns its output, whether or not it succeeded. */
export async function runWitan(
  argv: readonly string[],
  env: NodeJS.ProcessEnv = process.env,
): Promise<CommandResult> {
  let stdout = '';
  let stderr = '';
  const code = await run({
    argv,
    env,
    stdout: (text) => {
      stdout += text;
    },
    stderr: (text) => {
      stderr += text;
    },
  });
  return { code, stdout, stderr };
}

/** Runs a command with `--json`. @throws DevClusterError when its exit code is not 0 */
export type RunCli = (argv: readonly string[]) => Promise<Readonly<Record<string, unknown>>>;

/** @param show prints the command line for people */
export function witanRunner(show: (text: string) => void): RunCli {
  return async (argv) => {
    show(`   $ witan ${argv.join(' ')}\n`);
    const { code, stdout, stderr } = await runWitan([...argv, '--json']);
    if (code !== 0) {
      const fields = { code, output: (stderr + stdout).slice(0, 2_000) };
      const message = 'a witan command failed';
      throw new DevClusterError('DEVCLUSTER_STEP_FAILED', message, { fields });
    }
    return JSON.parse(stdout) as Readonly<Record<string, unknown>>;
  };
}
