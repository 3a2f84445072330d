/** Finds and runs the programs that the comparison needs. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { isInstalled } from '../../packages/kubernetes/test/support/api-server.ts';

/** How a program ended. */
export interface Outcome {
  readonly ok: boolean;
  readonly stdout: string;
  readonly stderr: string;
}

/** A program in a process group of its own. */
export interface Running {
  readonly outcome: Promise<Outcome>;
  /** Signals the whole group, as a terminal or a CI runner does. */
  readonly signal: (name: NodeJS.Signals) => void;
}

export function start(
  [program = '', ...argv]: readonly string[],
  options: { readonly cwd: string; readonly env: NodeJS.ProcessEnv },
): Running {
  const child = spawn(program, argv, { ...options, detached: true });
  child.stdin.end();
  const output = { stdout: '', stderr: '' };
  for (const stream of ['stdout', 'stderr'] as const) {
    child[stream].setEncoding('utf8').on('data', (text: string) => {
      output[stream] += text;
    });
  }
  const signal = (name: NodeJS.Signals): void => {
    const isRunning = child.exitCode === null && child.signalCode === null;
    if (isRunning && child.pid !== undefined) process.kill(-child.pid, name);
  };
  // The group does not get the signal that interrupts the test.
  const kill = (): void => signal('SIGKILL');
  process.once('exit', kill);
  const closed = once(child, 'close').finally(() => process.off('exit', kill));
  return { signal, outcome: closed.then(([code]) => ({ ok: code === 0, ...output })) };
}

/** The path of `helm3`, `helm4` or `helm`, whichever has this major version. */
export function findHelm(major: number): string | undefined {
  return [`helm${major}`, 'helm']
    .map((name) => spawnSync('sh', ['-c', 'command -v "$0"', name]).stdout.toString().trim())
    .filter((path) => path !== '')
    .find((path) =>
      String(spawnSync(path, ['version', '--short']).stdout).startsWith(`v${major}.`),
    );
}

/** What this machine lacks for a comparison under these major versions of Helm. */
export function missingFor(...majors: readonly number[]): readonly string[] {
  return [
    ...['kube-apiserver', 'etcd', 'kubectl'].filter((one) => !isInstalled(one)),
    ...majors.filter((one) => findHelm(one) === undefined).map((one) => `helm${one}`),
    ...(spawnSync('unshare', ['-rm', 'true']).status === 0 ? [] : ['user namespaces']),
  ];
}
