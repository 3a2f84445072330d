/** Runs the user's `kubectl` with its configured cluster and credentials. */
import { spawn, type ChildProcess } from 'node:child_process';
import { CliError } from '../errors.ts';

/** Environment of the user, `KUBECONFIG` and `PATH` included. */
export type Environment = Readonly<Record<string, string | undefined>>;

/** Maximum captured output of kubectl, in characters. */
const OUTPUT_MAX = 8 * 1024 * 1024;
const TIMEOUT_MS = 30_000;

/**
 * Execs kubectl and leaves a subshell that kills it when standard input closes, which happens even
 * if this process is killed.
 */
const UNTIL_INPUT_ENDS = `exec 3<&0 </dev/null
{ read -r _ <&3; kill $$; } >/dev/null 2>&1 &
exec kubectl "$@" 3<&-`;

/**
 * Starts a long-running kubectl. It exits when its standard input closes or, on Windows, together
 * with this process.
 */
export function startKubectl(
  env: Environment,
  argv: readonly string[],
  platform: NodeJS.Platform = process.platform,
): ChildProcess {
  if (platform === 'win32') {
    const child = spawn('kubectl', argv, { env, stdio: 'pipe' });
    child.stdin.once('finish', () => child.kill());
    return child;
  }
  return spawn('/bin/sh', ['-c', UNTIL_INPUT_ENDS, 'sh', ...argv], { env, stdio: 'pipe' });
}

/** Options for running kubectl. */
export interface KubectlOptions {
  readonly signal?: AbortSignal;
  /** Timeout. Default 30 s. */
  readonly timeoutMs?: number;
  /** Standard input. */
  readonly input?: string;
}

/**
 * Runs kubectl to its end.
 *
 * @returns its standard output
 * @throws CliError CLI_KUBECTL_MISSING, CLI_KUBECTL_FAILED
 */
export async function kubectl(
  env: Environment,
  argv: readonly string[],
  { signal, timeoutMs = TIMEOUT_MS, input = '' }: KubectlOptions = {},
): Promise<string> {
  const child = spawn('kubectl', argv, { env, stdio: 'pipe' });
  const stop = (): void => {
    child.kill();
  };
  const timer = setTimeout(stop, timeoutMs);
  signal?.addEventListener('abort', stop);
  const said = { stdout: '', stderr: '' };
  child.stdout?.setEncoding('utf8').on('data', (text: string) => {
    said.stdout = (said.stdout + text).slice(0, OUTPUT_MAX);
  });
  child.stderr?.setEncoding('utf8').on('data', (text: string) => {
    said.stderr = (said.stderr + text).slice(-OUTPUT_MAX);
  });
  // Ignore write errors: a kubectl that exits early reports the reason itself.
  child.stdin?.on('error', () => undefined).end(input);
  try {
    const code = await endOf(child);
    if (code === 0) return said.stdout;
    const fields = { command: argv.slice(0, 2).join(' '), found: lastLine(said.stderr) };
    throw new CliError('CLI_KUBECTL_FAILED', { fields });
  } finally {
    clearTimeout(timer);
    signal?.removeEventListener('abort', stop);
  }
}

/** @throws CliError CLI_KUBECTL_MISSING */
async function endOf(child: ChildProcess): Promise<number | null> {
  const { promise, resolve, reject } = Promise.withResolvers<number | null>();
  child.once('error', reject);
  child.once('close', resolve);
  try {
    return await promise;
  } catch (cause) {
    throw kubectlMissing(cause);
  }
}

/** @param cause why it could not be started */
export function kubectlMissing(cause: unknown): CliError {
  return new CliError('CLI_KUBECTL_MISSING', { cause });
}

/** The last line of a program's output, which explains why it exited. */
export function lastLine(text: string): string {
  return (text.trim().split('\n').at(-1) ?? '').slice(0, 400);
}
