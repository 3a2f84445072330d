/** The scenario `operators`: seeded sequences of routine work, each on a cluster of its own. */
import { rm } from 'node:fs/promises';
import { clockMs } from './operation.ts';
import { planOf } from './operators/plan.ts';
import { playSequence } from './operators/sequence.ts';
import { SEEDS } from './options.ts';
import { begin, blank, type PlaySettings } from './play-scenario.ts';
import type { OnEvent } from './report/events.ts';
import type { CheckResult, ScenarioReport } from './report/run-report.ts';

type Settings = Omit<PlaySettings, 'openFixture'>;

/** Like a drill, it brings its own clusters of local processes. */
export const OPERATORS = {
  name: 'operators',
  purpose: 'Operators update, upgrade, rotate, back up and restore, in an order that a seed draws.',
  isShort: false,
  drill: 'operators',
} as const;

const CLAIM = 'The cluster serves after every step (I14), and no decision is undone (I15).';

/**
 * Plays the sequences of consecutive seeds until the time is up, also after one has failed.
 *
 * @returns a report for each sequence that has ended
 */
export async function playOperators(
  settings: Settings,
  onEvent: OnEvent,
): Promise<readonly ScenarioReport[]> {
  const endMs = clockMs() + settings.lastsMs;
  const reports: ScenarioReport[] = [];
  try {
    do {
      const seed = (settings.seed + reports.length) % SEEDS;
      const replay = `--scenario ${OPERATORS.name} --seed ${seed} --minutes 0.1`;
      const lastsMs = Math.max(0, endMs - clockMs());
      reports.push(await playSeed({ ...settings, seed, replay, lastsMs }, onEvent));
    } while (clockMs() < endMs);
  } catch (error) {
    if (!settings.signal.aborted) throw error;
  }
  return reports;
}

async function playSeed(settings: Settings, onEvent: OnEvent): Promise<ScenarioReport> {
  const scenario = { ...OPERATORS, name: `${OPERATORS.name}-${settings.seed}` };
  const directory = await begin(scenario, settings, onEvent);
  const { steps, failures } = await playSequence(planOf(settings.seed), directory, settings.signal);
  const listed = steps.map(({ fault, note }, number) => `${number} ${fault} (${note})`).join('; ');
  const holds = failures.length === 0;
  const checks = [...failures, `seed ${settings.seed}, steps: ${listed}`].map(
    (found): CheckResult => ({ check: 'scenario', claim: CLAIM, holds, found, history: [] }),
  );
  for (const result of checks) onEvent({ kind: 'check', result });
  const report: ScenarioReport = {
    ...blank(scenario, settings),
    verdict: holds ? 'held' : 'broken',
    durationMs: steps.at(-1)?.endedMs ?? 0,
    rounds: 1,
    operations: steps.length,
    checks,
    faults: steps,
  };
  if (holds) await rm(directory, { recursive: true, force: true });
  onEvent({ kind: 'scenario-ends', report });
  return report;
}
