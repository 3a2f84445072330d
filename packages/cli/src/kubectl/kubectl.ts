/** Runs the user's `kubectl` with its configured cluster and credentials. */
import { spawn, type ChildProcess, type StdioOptions } from 'node:child_process';
import { CliError } from '../errors.ts';
import { allErrorsIn, errorsIn, warningsIn } from './kubectl-messages.ts';

/** Environment of the user, `KUBECONFIG` and `PATH` included. */
export type Environment = Readonly<Record<string, string | undefined>>;

/** Maximum captured output of kubectl, in characters. */
const OUTPUT_MAX = 256 * 1024 * 1024;
const TIMEOUT_MS = 30_000;
/** Time for the user to log in after a credential plugin has printed a prompt. */
const LOGIN_TIMEOUT_MS = 300_000;
const PROMPT_INTERVAL_MS = 2_000;

/**
 * Execs a program and leaves a subshell that kills it when standard input closes, which happens
 * even if this process is killed.
 */
const UNTIL_INPUT_ENDS = `exec 3<&0 </dev/null
{ read -r _ <&3; kill $$; } >/dev/null 2>&1 &
exec "$@" 3<&-`;

/**
 * Starts a long-running kubectl. It exits when its standard input closes or, on Windows, together
 * with this process.
 */
export function startKubectl(
  env: Environment,
  argv: readonly string[],
  platform: NodeJS.Platform = process.platform,
): ChildProcess {
  return startGuarded(env, 'kubectl', argv, platform);
}

/**
 * The same for any program. Without it, the child exits with code 127 or reports an error.
 *
 * @param files open files, which it gets as the descriptors from 4 on, except on Windows
 */
export function startGuarded(
  env: Environment,
  program: string,
  argv: readonly string[],
  platform: NodeJS.Platform = process.platform,
  files: readonly number[] = [],
): ChildProcess {
  if (platform === 'win32') {
    const child = spawn(program, argv, { env, stdio: 'pipe' });
    child.stdin.once('finish', () => child.kill());
    return child;
  }
  const stdio: StdioOptions = ['pipe', 'pipe', 'pipe', 'ignore', ...files];
  return spawn('/bin/sh', ['-c', UNTIL_INPUT_ENDS, 'sh', program, ...argv], { env, stdio });
}

/** Options for running kubectl. */
export interface KubectlOptions {
  readonly signal?: AbortSignal;
  /** Timeout. Default 30 s. */
  readonly timeoutMs?: number;
  /** Standard input. */
  readonly input?: string;
  /** The kubeconfig context. Default: the current one. */
  readonly kubeContext?: string | undefined;
  /** Shows the prompt of a credential plugin while kubectl waits for the login. */
  readonly note?: (text: string) => void;
}

/** The result of a kubectl run. */
export interface KubectlResult {
  readonly ok: boolean;
  readonly stdout: string;
  readonly errors: readonly string[];
  /** The same without a limit on their number, for a caller that expects some of them. */
  readonly allErrors?: readonly string[];
  readonly warnings: readonly string[];
}

/** The flag that selects a kubeconfig context, if any. */
export function contextFlag(kubeContext: string | undefined): readonly string[] {
  return kubeContext === undefined ? [] : [`--context=${kubeContext}`];
}

/**
 * Runs kubectl and waits for it to exit.
 *
 * @returns its standard output
 * @throws CliError CLI_KUBECTL_MISSING, CLI_KUBECTL_FAILED
 */
export async function kubectl(
  env: Environment,
  argv: readonly string[],
  options: KubectlOptions = {},
): Promise<string> {
  const result = await tryKubectl(env, argv, options);
  if (!result.ok) throw kubectlFailed(argv, result.errors);
  return result.stdout;
}

/** Like `kubectl`, but returns a failure. @throws CliError CLI_KUBECTL_MISSING */
export async function tryKubectl(
  env: Environment,
  argv: readonly string[],
  options: KubectlOptions = {},
): Promise<KubectlResult> {
  const { signal, timeoutMs = TIMEOUT_MS, input = '', note } = options;
  const flags = contextFlag(options.kubeContext);
  // What follows `--` is the command of a container.
  const at = argv.includes('--') ? argv.indexOf('--') : argv.length;
  const child = spawn('kubectl', argv.toSpliced(at, 0, ...flags), { env, stdio: 'pipe' });
  const output = { stdout: '', stderr: '', shown: 0 };
  let killedFor: string | undefined;
  const kill = (reason: string): void => {
    killedFor = reason;
    child.kill();
  };
  const interrupt = (): void => {
    kill('interrupted');
  };
  const deadline = (ms: number): NodeJS.Timeout =>
    setTimeout(kill, ms, `timed out after ${ms / 1000} s`);
  let timer = deadline(timeoutMs);
  // A message from a kubectl that keeps running is a login prompt.
  const prompts = setInterval(() => {
    const end = output.stderr.lastIndexOf('\n') + 1;
    const lines = errorsIn(output.stderr.slice(output.shown, end), Infinity);
    output.shown = end;
    if (note === undefined || lines.length === 0) return;
    note(lines.map((line) => `kubectl: ${line}\n`).join(''));
    clearTimeout(timer);
    timer = deadline(Math.max(timeoutMs, LOGIN_TIMEOUT_MS));
  }, PROMPT_INTERVAL_MS);
  signal?.addEventListener('abort', interrupt);
  if (signal?.aborted === true) interrupt();
  for (const stream of ['stdout', 'stderr'] as const) {
    child[stream].setEncoding('utf8').on('data', (text: string) => {
      if (output[stream].length > OUTPUT_MAX) kill(`more than ${OUTPUT_MAX} characters of output`);
      else output[stream] += text;
    });
  }
  // Ignore write errors: a kubectl that exits early reports the reason itself.
  child.stdin.on('error', () => undefined).end(input);
  try {
    const ok = (await endOf(child)) === 0 && killedFor === undefined;
    const { stdout, stderr } = output;
    const errors = errorsIn(stderr).concat(killedFor ?? []);
    const allErrors = allErrorsIn(stderr).concat(killedFor ?? []);
    return { ok, stdout, errors, allErrors, warnings: warningsIn(stderr) };
  } finally {
    clearTimeout(timer);
    clearInterval(prompts);
    signal?.removeEventListener('abort', interrupt);
  }
}

/** The error for a failed kubectl command, with all of its messages. */
export function kubectlFailed(argv: readonly string[], errors: readonly string[]): CliError {
  const fields = { command: argv.slice(0, 2).join(' '), found: errors.join(' | ') };
  return new CliError('CLI_KUBECTL_FAILED', { fields });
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

/** @param cause the error of `spawn` */
export function kubectlMissing(cause: unknown): CliError {
  return new CliError('CLI_KUBECTL_MISSING', { cause });
}

/** The last line of a program's output, which explains why it exited. */
export function lastLine(text: string): string {
  return (text.trim().split('\n').at(-1) ?? '').slice(0, 400);
}
