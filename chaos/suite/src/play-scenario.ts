/** Plays one scenario on a cluster of its own, and draws the verdict. */
import { mkdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { describeError } from '@witan/core';
import { SimRandom } from '@witan/simulator';
import { ScenarioRunner } from './scenario-runner.ts';
import { phasesOf, samplesOf } from './checks/availability.ts';
import { checkAll } from './checks/check-all.ts';
import type { Opened, OpenFixture } from './open-fixture.ts';
import { watchSamples } from './live-samples.ts';
import { clockMs, type Operation } from './operation.ts';
import type { OnEvent } from './report/events.ts';
import type { CheckResult, ScenarioReport } from './report/run-report.ts';
import type { Scenario } from './scenario.ts';

/** How a scenario is played. */
export interface PlaySettings {
  readonly seed: number;
  /** Its rounds are repeated for so long; there is always one. */
  readonly lastsMs: number;
  /** For everything that is made; logs and disks stay there where something broke. */
  readonly directory: string;
  readonly openFixture: OpenFixture;
  readonly signal: AbortSignal;
  /** Its place in the run, from 1. */
  readonly number: number;
  readonly of: number;
  /** What follows `npm run chaos --` to play the same again. */
  readonly replay: string;
  /** A claim whose failure ends the scenario at once, without the final checks. */
  readonly stopAt?: string;
}

/** What goes wrong in a scenario is part of the verdict. Rejects only for an interruption. */
export async function playScenario(
  scenario: Scenario,
  settings: PlaySettings,
  onEvent: OnEvent,
): Promise<ScenarioReport> {
  const { needs } = scenario;
  const directory = await begin(scenario, settings, onEvent);
  const opened = await settings.openFixture({
    needs,
    directory,
    seed: settings.seed,
    signal: settings.signal,
  });
  const { lacking } = opened.fixture;
  const reasons = needs.flatMap((one) => (lacking.has(one) ? [lacking.get(one) ?? ''] : []));
  let played: ScenarioReport | undefined;
  let left: readonly CheckResult[] = [];
  try {
    if (reasons.length === 0) played = await playOn(opened, scenario, settings, onEvent);
  } finally {
    left = await opened.close();
  }
  const checks = [...(played?.checks ?? []), ...left];
  const holds = checks.every((check) => check.holds !== false);
  const report: ScenarioReport =
    played === undefined
      ? { ...blank(scenario, settings), verdict: 'skipped', skipped: reasons.join('; ') }
      : { ...played, checks, verdict: holds ? 'held' : 'broken' };
  for (const result of checks) onEvent({ kind: 'check', result });
  if (report.verdict !== 'broken') await rm(directory, { recursive: true, force: true });
  onEvent({ kind: 'scenario-ends', report });
  return report;
}

/** Says what is played. @returns an empty directory for everything that is made */
export async function begin(
  { name, purpose }: Pick<Scenario, 'name' | 'purpose'>,
  { number, of, lastsMs, directory: all }: Omit<PlaySettings, 'openFixture'>,
  onEvent: OnEvent,
): Promise<string> {
  onEvent({ kind: 'scenario-begins', scenario: name, purpose, lastsMs, number, of });
  const directory = join(all, name);
  await rm(directory, { recursive: true, force: true });
  await mkdir(directory, { recursive: true, mode: 0o700 });
  return directory;
}

async function playOn(
  { fixture, startWork, gather }: Opened,
  scenario: Scenario,
  settings: PlaySettings,
  onEvent: OnEvent,
): Promise<ScenarioReport> {
  const work = await startWork();
  const startedMs = clockMs();
  const random = new SimRandom(settings.seed, 0);
  const { signal, lastsMs, stopAt } = settings;
  const context = new ScenarioRunner({ fixture, work, random, startedMs, onEvent, signal, stopAt });
  const over = new AbortController();
  const watched = [
    context.watchLeaders(over.signal),
    watchSamples(work, startedMs, onEvent, over.signal),
  ];
  const checks: CheckResult[] = [];
  let rounds = 0;
  let operations: readonly Operation[] = [];
  try {
    do {
      await scenario.play(context);
      rounds += 1;
    } while (clockMs() < startedMs + lastsMs);
  } catch (error) {
    signal.throwIfAborted();
    checks.push(broken('The scenario runs to completion.', error));
  } finally {
    over.abort();
    await Promise.all(watched);
    operations = await work.stop();
  }
  checks.push(...context.claims);
  const isStopped = checks.some(({ claim, holds }) => claim === stopAt && holds === false);
  try {
    if (!isStopped) checks.push(...(await checkAll(await gather(operations))));
  } catch (error) {
    signal.throwIfAborted();
    checks.push(broken('Every replica responds at the end.', error));
  }
  return {
    ...blank(scenario, settings),
    durationMs: Math.round(clockMs() - startedMs),
    rounds,
    operations: operations.length,
    checks,
    faults: context.faults,
    leaders: context.leaders,
    samples: samplesOf(operations, startedMs),
    phases: phasesOf(operations, context.faults, startedMs),
  };
}

function broken(claim: string, error: unknown): CheckResult {
  const found = error instanceof Error ? describeError(error) : String(error);
  return { check: 'scenario', claim, holds: false, found, history: [] };
}

/** The report of something of which nothing is known yet. */
export function blank(
  { name, purpose }: Pick<Scenario, 'name' | 'purpose'>,
  { seed, replay }: Pick<PlaySettings, 'seed' | 'replay'>,
): ScenarioReport {
  return {
    scenario: name,
    purpose,
    verdict: 'held',
    skipped: '',
    seed,
    durationMs: 0,
    rounds: 0,
    operations: 0,
    checks: [],
    faults: [],
    leaders: [],
    samples: [],
    phases: [],
    replay: `npm run chaos -- ${replay}`,
  };
}
