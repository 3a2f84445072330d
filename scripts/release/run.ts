/** Runs the scenarios of one suite, and records an attempt for each. */
import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, rmSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ScenarioResult } from '../../test/support/results.ts';
import { appendAttempts, computeKey, readLines, type Attempt } from './attempts.ts';
import { Snapshot } from './inputs.ts';
import { countStates } from './status.ts';
import { ReleaseProblem, type Scenario, type Suite } from './suite.ts';

/** One invocation of `npm run release` or `npm run soak`. */
export interface Run {
  readonly root: string;
  /** Has the attempts and their logs. */
  readonly directory: string;
  readonly commit: string;
  /** The working tree at the start, from which the images are built. */
  readonly tree: Snapshot;
  readonly signal: AbortSignal;
  readonly print: (line: string) => void;
}

type Outcome = Pick<Attempt, keyof ScenarioResult>;

/** How long an interrupted command may take to remove its pods and namespaces. */
const CLEANUP_MS = 120_000;
const POLL_MS = 100;

/** @returns whether the process group still exists */
function signalGroup(pid: number, signal: NodeJS.Signals | 0): boolean {
  try {
    return process.kill(-pid, signal);
  } catch {
    return false;
  }
}

/** Runs a command in its own process group, which an interruption ends. */
async function execute(
  { root, directory, signal }: Run,
  [program = '', ...args]: readonly string[],
  log: string,
): Promise<{ exit: number | string | undefined; reported: readonly ScenarioResult[] }> {
  await using output = await open(join(directory, log), 'a');
  const results = join(directory, `${log}.results`);
  // With CI set, the test runner lists every skipped test.
  const env = { ...process.env, CI: 'true', WITAN_TEST_RESULTS: results };
  const stdio = ['ignore' as const, output.fd, output.fd];
  const child = spawn(program, args, { cwd: root, env, detached: true, stdio });
  const exit = await once(child, 'exit', { signal }).then(
    ([code, killedBy]) => (code ?? killedBy) as number | string,
    (error: unknown) => (signal.aborted ? undefined : String(error)),
  );
  // Read before the group is ended: a scenario that fails because of that has no result.
  const reported = readLines<ScenarioResult>(results);
  if (child.pid !== undefined && exit === undefined && signalGroup(child.pid, 'SIGTERM')) {
    for (let ms = 0; ms < CLEANUP_MS && signalGroup(child.pid, 0); ms += POLL_MS) {
      await sleep(POLL_MS);
    }
    signalGroup(child.pid, 'SIGKILL');
  }
  rmSync(results, { force: true });
  return { exit, reported };
}

async function runBatch(
  run: Run,
  suite: Suite,
  names: readonly string[],
  log: string,
): Promise<readonly Outcome[]> {
  const startedMs = performance.now();
  const command = [...suite.command(names), ...(suite.siteArguments ?? [])];
  const { exit, reported } = await execute(run, command, log);
  const seconds = (performance.now() - startedMs) / 1000 / names.length;
  const own = suite.reports ? reported.filter(({ name }) => names.includes(name)) : [];
  const failures = own.filter(({ result }) => result === 'failed');
  return names.map((name) => {
    const outcome = (result: Outcome['result'], detail = ''): Outcome => {
      return { name, result, detail, seconds };
    };
    const found = [...failures, ...own].find((one) => one.name === name);
    if (exit === undefined || failures.length > 0) return found ?? outcome('interrupted');
    // No scenario explains this failure, so it counts for all.
    if (exit !== 0) return outcome('failed', `exit status ${exit}`);
    if (suite.reports) return found ?? outcome('failed', 'it reported no result');
    const skip = suite.readSkip?.(name) ?? '';
    return outcome(skip === '' ? 'passed' : 'skipped', skip);
  });
}

function newLog({ directory }: Run, name: string): string {
  mkdirSync(join(directory, 'logs'), { recursive: true });
  return `logs/${name}-${randomUUID().slice(0, 8)}.log`;
}

/** Whether any scenario of the suite will start the images in `dist`. */
export function needsImages({ images, scenarios }: Suite): boolean {
  return images === 'needs' && scenarios.some(({ missing }) => missing === undefined);
}

/** @throws ReleaseProblem if the build fails */
export async function buildImages(run: Run): Promise<void> {
  const log = newLog(run, 'images');
  run.print('Building the images');
  const { exit } = await execute(run, ['npm', 'run', '-s', 'images'], log);
  if (exit === 0 || exit === undefined) return;
  throw new ReleaseProblem(`npm run images failed; see ${join(run.directory, log)}`);
}

/** @returns the attempts. An interruption keeps those that have ended. */
export async function runSuite(run: Run, suite: Suite, seed?: number): Promise<readonly Attempt[]> {
  if (run.signal.aborted) return [];
  const [log, startedMs] = [newLog(run, suite.name), performance.now()];
  const attempts: Attempt[] = [];
  const record = (scenario: Scenario, outcome: Outcome, now: Snapshot): Attempt => {
    // If the inputs have changed meanwhile, the result belongs to neither version.
    const key = computeKey(run.tree, suite, scenario);
    const isCurrent = key === computeKey(now, suite, scenario);
    const { commit } = run;
    return { suite: suite.name, ...outcome, key: isCurrent ? key : '', commit, seed, log };
  };
  for (const scenario of suite.scenarios) {
    const { name, missing: detail } = scenario;
    if (detail === undefined) continue;
    const skip = record(scenario, { name, result: 'skipped', detail, seconds: 0 }, run.tree);
    attempts.push({ ...skip, log: '' });
  }
  appendAttempts(run.directory, attempts);
  const ready = suite.scenarios.filter(({ missing }) => missing === undefined);
  if (ready.length > 0) run.print(`Running ${suite.name}; see ${join(run.directory, log)}`);
  for (const batch of suite.reports ? [ready] : ready.map((one) => [one])) {
    if (batch.length === 0 || run.signal.aborted) break;
    const names = batch.map(({ name }) => name);
    const outcomes = await runBatch(run, suite, names, log);
    const now = new Snapshot(run.root);
    const ended = batch.flatMap((one) =>
      outcomes.filter(({ name }) => name === one.name).map((own) => record(one, own, now)),
    );
    appendAttempts(run.directory, ended);
    attempts.push(...ended);
  }
  const seconds = Math.round((performance.now() - startedMs) / 1000);
  run.print(`${suite.name}: ${countStates(attempts.map(({ result }) => result))} in ${seconds} s`);
  return attempts;
}
