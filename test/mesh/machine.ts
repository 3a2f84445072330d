/** The namespaces in which the mesh tests run, and helpers for the programs that they start. */
import { spawn, spawnSync, type ChildProcess } from 'node:child_process';
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { untilWithin } from '@witan/suite/until';

const ENTERED = 'WITAN_MESH_NAMESPACES';
/** Generous, for heavily loaded machines. */
const TIMEOUT_MS = 45_000;
const POSTGRES_HOME = '/usr/lib/postgresql';

/** The Python for which Debian's packages install their modules. */
export const PYTHON = '/usr/bin/python3';

/** Whether `PYTHON` exists and can import the module. */
export function hasPythonModule(name: string): boolean {
  return spawnSync(PYTHON, ['-c', `import ${name}`], { stdio: 'ignore' }).status === 0;
}

/**
 * Restarts this program in its own network, mount and PID namespaces. It cannot reach or change the
 * machine's network from there, and every process that it starts ends with it.
 */
export function enterNamespaces(): void {
  if (process.env[ENTERED] !== undefined && process.ppid === 1) return;
  if (process.getuid?.() !== 0) throw new Error('this program needs root; run it with sudo');
  const again = [process.execPath, ...process.execArgv, ...process.argv.slice(1)];
  const namespaces = ['--net', '--mount', '--pid', '--fork', '--kill-child', '--mount-proc'];
  // The shell is process 1 and reaps orphans.
  const init = ['sh', '-c', '"$@"; exit $?', 'sh'];
  const env = { ...process.env, [ENTERED]: '1' };
  process.execve?.(
    findProgram('unshare') ?? '',
    ['unshare', ...namespaces, ...init, ...again],
    env,
  );
}

/** Searches PATH and Debian's directories for PostgreSQL. */
export function findProgram(name: string): string | undefined {
  const versions = existsSync(POSTGRES_HOME) ? readdirSync(POSTGRES_HOME) : [];
  const directories = [
    ...(process.env['PATH'] ?? '').split(':'),
    ...versions.map((version) => join(POSTGRES_HOME, version, 'bin')),
  ];
  return directories.map((directory) => join(directory, name)).find((path) => existsSync(path));
}

/** Runs a short shell script in the test's own namespaces. Throws if it fails. */
export function shell(script: string): string {
  const { status, stdout, stderr } = spawnSync('sh', ['-ec', script], { encoding: 'utf8' });
  if (status !== 0) throw new Error(`${script}\nexited with code ${status}: ${stderr}`);
  return stdout;
}

/** How a program ended. */
export interface Result {
  readonly code: number | null;
  /** Standard output and standard error. */
  readonly output: string;
}

/** A program in its own process group. */
export class Program {
  readonly result: Promise<Result>;
  readonly pid: number;
  output = '';
  isRunning = true;

  constructor([command = '', ...args]: readonly string[]) {
    const child: ChildProcess = spawn(command, args, {
      detached: true,
      stdio: ['ignore', 'pipe', 'pipe'],
      cwd: '/',
    });
    this.pid = child.pid ?? 0;
    for (const stream of [child.stdout, child.stderr]) {
      stream?.on('data', (chunk: Buffer) => (this.output += chunk.toString()));
    }
    this.result = new Promise((resolve, reject) => {
      child.on('error', reject).on('close', (code) => {
        this.isRunning = false;
        resolve({ code, output: this.output });
      });
    });
  }

  signal(signal: NodeJS.Signals = 'SIGKILL'): void {
    try {
      if (this.isRunning && this.pid > 0) process.kill(-this.pid, signal);
    } catch {
      // It has just exited.
    }
  }

  /** Waits for the exit. Kills the program after the timeout. */
  async finish(timeoutMs: number = TIMEOUT_MS): Promise<Result> {
    const timer = setTimeout(() => this.signal(), timeoutMs);
    return await this.result.finally(() => clearTimeout(timer));
  }
}

/** Polls with the timeout of these tests. */
export const until: ReturnType<typeof untilWithin> = untilWithin(TIMEOUT_MS, 100);
