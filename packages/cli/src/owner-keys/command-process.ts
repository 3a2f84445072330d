/** Runs a signing command with bounded time and output, and ends every process that it started. */
import { spawn, spawnSync, type ChildProcess } from 'node:child_process';
import type { CommandContext } from '../context.ts';

/** The output of a run, or why there is none. */
export type Outcome =
  { readonly output: Buffer } | { readonly failure: string; readonly stderr?: string };

const OUTPUT_BYTES_MAX = 65_536;

/** Descriptor 3 closes however the CLI ends, even by SIGKILL. The process group then ends too. */
const GUARD = '(read -r _ <&3; kill -s KILL 0) </dev/null >/dev/null 2>&1 & exec "$@" 3<&-';

/** Never rejects. */
export async function runBounded(
  { env, signal }: Pick<CommandContext, 'env' | 'signal'>,
  argv: readonly string[],
  input: Uint8Array,
  timeoutSeconds: number,
): Promise<Outcome> {
  if (signal.aborted) return { failure: 'an interruption' };
  const child = start(argv, env);
  if (child === undefined) return { failure: 'a program that cannot be started' };
  let failure: string | undefined;
  const stop = (reason: string): void => {
    failure ??= reason;
    if (child.exitCode === null && child.signalCode === null) killAll(child);
    for (const stream of child.stdio) stream?.destroy();
  };
  const [stdout = [], stderr = []] = [child.stdout, child.stderr].map((stream) => {
    const chunks: Buffer[] = [];
    let bytes = 0;
    stream?.on('data', (chunk: Buffer) => {
      bytes += chunk.byteLength;
      if (bytes > OUTPUT_BYTES_MAX) stop(`more than ${OUTPUT_BYTES_MAX} bytes of output`);
      else chunks.push(chunk);
    });
    return chunks;
  });
  const interrupt = (): void => stop('an interruption');
  const timer = setTimeout(() => stop(`no result in ${timeoutSeconds} s`), timeoutSeconds * 1000);
  signal.addEventListener('abort', interrupt);
  child.once('error', () => stop('a program that cannot be started'));
  if (process.platform !== 'win32') child.once('exit', () => killAll(child));
  child.stdin?.on('error', () => undefined).end(input);
  await new Promise((resolve) => child.once('close', resolve));
  clearTimeout(timer);
  signal.removeEventListener('abort', interrupt);
  if (failure !== undefined) return { failure };
  if (child.exitCode === 0) return { output: Buffer.concat(stdout) };
  return {
    failure: child.signalCode ?? `exit code ${child.exitCode}`,
    stderr: Buffer.concat(stderr).toString(),
  };
}

function start(argv: readonly string[], env: CommandContext['env']): ChildProcess | undefined {
  try {
    if (process.platform === 'win32') return spawn(argv[0] ?? '', argv.slice(1), { env });
    return spawn('/bin/sh', ['-c', GUARD, 'sh', ...argv], {
      env,
      detached: true,
      stdio: ['pipe', 'pipe', 'pipe', 'pipe'],
    });
  } catch {
    // Node's error quotes the arguments.
    return undefined;
  }
}

function killAll({ pid }: ChildProcess): void {
  if (pid === undefined) return;
  try {
    if (process.platform === 'win32') spawnSync('taskkill', ['/pid', String(pid), '/t', '/f']);
    else process.kill(-pid, 'SIGKILL');
  } catch {
    // The group has ended already.
  }
}
