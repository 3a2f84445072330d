/** The scenario `mesh`: pods in the service mesh talk while Coordinators are killed. */
import { execFile } from 'node:child_process';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { REPOSITORY_ROOT } from '@witan/tee-sim';
import { begin, blank, type PlaySettings } from './play-scenario.ts';
import type { OnEvent } from './report/events.ts';
import type { CheckResult, ScenarioReport } from './report/run-report.ts';

/** What the scenario's program prints. */
export interface MeshOutcome extends Pick<
  ScenarioReport,
  'skipped' | 'faults' | 'operations' | 'durationMs'
> {
  readonly claims: readonly Pick<CheckResult, 'claim' | 'holds' | 'found'>[];
}

/** Like a drill, it brings its own cluster of local processes. */
export const MESH = {
  name: 'mesh',
  purpose: 'Pods in the service mesh keep talking and renewing while Coordinators are killed.',
  isShort: false,
  drill: 'mesh',
} as const;

const PROGRAM = join(REPOSITORY_ROOT, 'test/mesh/chaos-main.ts');

/** A failure is part of the verdict. Rejects only for an interruption. */
export async function playMesh(
  settings: Omit<PlaySettings, 'openFixture'>,
  onEvent: OnEvent,
): Promise<ScenarioReport> {
  await rm(await begin(MESH, settings, onEvent), { recursive: true });
  const { claims, ...outcome } = await runProgram(settings);
  const checks = claims.map((claim): CheckResult => ({ check: 'scenario', ...claim, history: [] }));
  for (const result of checks) onEvent({ kind: 'check', result });
  const played = checks.every(({ holds }) => holds === true) ? 'held' : 'broken';
  const report: ScenarioReport = {
    ...blank(MESH, settings),
    ...outcome,
    verdict: outcome.skipped === '' ? played : 'skipped',
    rounds: outcome.faults.length,
    checks,
  };
  onEvent({ kind: 'scenario-ends', report });
  return report;
}

async function runProgram({
  seed,
  lastsMs,
  signal,
}: Omit<PlaySettings, 'openFixture'>): Promise<MeshOutcome> {
  const argv = [...process.execArgv, PROGRAM, String(seed), String(lastsMs)];
  try {
    // `unshare` ignores other signals. Its end takes every process in its namespace with it.
    const options = { signal, killSignal: 'SIGKILL' } as const;
    const { stdout } = await promisify(execFile)(process.execPath, argv, options);
    return JSON.parse(stdout) as MeshOutcome;
  } catch (error) {
    signal.throwIfAborted();
    const claim = { claim: 'The scenario runs to completion.', holds: false, found: String(error) };
    return { skipped: '', claims: [claim], faults: [], operations: 0, durationMs: 0 };
  }
}
