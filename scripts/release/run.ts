/** Runs suites on one commit, and records every attempt so that a later run can resume. */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { mkdir, open, readFile, rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { stripVTControlCharacters } from 'node:util';

/** Commands that must all exit with code 0, and skip nothing. */
export interface Suite {
  readonly name: string;
  readonly commands: readonly (readonly string[])[];
  /** Why it cannot run. */
  readonly missing?: string;
}

/** A run of a suite that was not interrupted. */
export interface Attempt {
  readonly suite: string;
  readonly result: 'passed' | 'failed' | 'skipped';
  readonly detail: string;
  readonly seconds: number;
  readonly log: string;
}

/** A checkout, and the directory with the results of its commit. */
export interface Candidate {
  readonly root: string;
  readonly commit: string;
  readonly directory: string;
}

/** The user must change something before the command can run. */
export class ReleaseProblem extends Error {}

const RESULTS = 'results.json';
/** How the test runners and the chaos suite report a skip. */
const SKIP = /\bSKIPPED\b|^- skipped |^\d+ passed, \d+ failed, [1-9]\d* skipped\b/;
/** The one skip that is only reported: no test machine can be required to be such a VM. */
const NO_HARDWARE = '(this is not a confidential VM)';

/** @throws ReleaseProblem if the working tree differs from its commit */
export function commitOf(root: string): string {
  const git = (...args: readonly string[]): string =>
    execFileSync('git', args, { cwd: root, encoding: 'utf8' }).trimEnd();
  const changes = git('status', '--porcelain', '--untracked-files=normal');
  if (changes === '') return git('rev-parse', 'HEAD');
  throw new ReleaseProblem(`the working tree has changes; commit or remove them:\n${changes}`);
}

/** All attempts so far, the oldest first. */
export async function attemptsOf({ directory }: Candidate): Promise<readonly Attempt[]> {
  const file = join(directory, RESULTS);
  if (!existsSync(file)) return [];
  return (JSON.parse(await readFile(file, 'utf8')) as { attempts: Attempt[] }).attempts;
}

/** Whether the suite's last attempt has passed. */
export function hasPassed({ name }: Suite, attempts: readonly Attempt[]): boolean {
  return attempts.findLast(({ suite }) => suite === name)?.result === 'passed';
}

/** One line. Earlier failures stay visible, because an intermittent failure has a cause too. */
export function describeSuite({ name }: Suite, attempts: readonly Attempt[]): string {
  const own = attempts.filter(({ suite }) => suite === name);
  const last = own.pop();
  if (last === undefined) return `${name.padEnd(18)} not run`;
  const failed = own.filter(({ result }) => result === 'failed').map(({ log }) => log);
  const earlier = failed.length === 0 ? '' : `; failed earlier: ${failed.join(', ')}`;
  const detail = last.detail === '' ? '' : `: ${last.detail} (${last.log})`;
  return `${name.padEnd(18)} ${last.result} in ${last.seconds} s${detail}${earlier}`;
}

/** Runs a command in its own process group, which an interruption ends. */
async function exitOf(
  [program = '', ...args]: readonly string[],
  cwd: string,
  log: number,
  signal: AbortSignal,
): Promise<number | string> {
  signal.throwIfAborted();
  // With CI set, the test runner lists every skipped test.
  const env = { ...process.env, CI: 'true' };
  const child = spawn(program, args, { cwd, env, detached: true, stdio: ['ignore', log, log] });
  const stop = (): void => {
    if (child.pid !== undefined) process.kill(-child.pid, 'SIGTERM');
  };
  signal.addEventListener('abort', stop);
  const [code, killedBy] = (await once(child, 'exit').finally(() =>
    signal.removeEventListener('abort', stop),
  )) as [number | null, string];
  signal.throwIfAborted();
  return code ?? killedBy;
}

async function outcomeOf(
  { commands, missing }: Suite,
  root: string,
  file: string,
  signal: AbortSignal,
): Promise<Pick<Attempt, 'result' | 'detail'>> {
  await using log = await open(file, 'w');
  if (missing !== undefined) return { result: 'skipped', detail: missing };
  for (const command of commands) {
    const exit = await exitOf(command, root, log.fd, signal);
    if (exit !== 0) return { result: 'failed', detail: `exit status ${exit}` };
  }
  const lines = stripVTControlCharacters(await readFile(file, 'utf8')).split('\n');
  const skips = lines.filter((line) => SKIP.test(line));
  const skip = skips.find((line) => !line.endsWith(NO_HARDWARE));
  return { result: skip === undefined ? 'passed' : 'skipped', detail: skip ?? skips.join('; ') };
}

/** Runs the suites that have not passed yet, one at a time. A failure does not stop the others. */
export async function runSuites(
  candidate: Candidate,
  suites: readonly Suite[],
  signal: AbortSignal,
  print: (line: string) => void,
): Promise<void> {
  const { root, commit, directory } = candidate;
  await mkdir(join(directory, 'logs'), { recursive: true });
  const attempts = [...(await attemptsOf(candidate))];
  for (const suite of suites.filter((one) => !hasPassed(one, attempts))) {
    const log = `logs/${attempts.length + 1}-${suite.name}.log`;
    print(`Running ${suite.name}; its output is in ${join(directory, log)}`);
    const started = performance.now();
    const outcome = await outcomeOf(suite, root, join(directory, log), signal);
    if (commitOf(root) !== commit) {
      throw new ReleaseProblem(`HEAD changed during ${suite.name}; check out ${commit} to resume`);
    }
    const seconds = Math.round((performance.now() - started) / 1000);
    attempts.push({ suite: suite.name, ...outcome, seconds, log });
    const file = join(directory, RESULTS);
    await writeFile(`${file}.new`, JSON.stringify({ commit, attempts }, null, 2), { flush: true });
    await rename(`${file}.new`, file);
    print(describeSuite(suite, attempts));
  }
}
