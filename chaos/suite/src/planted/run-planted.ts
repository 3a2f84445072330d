/** Checks the checks: each planted bug has to be caught by its scenario, and by the right check. */
import { join } from 'node:path';
import { openProcesses } from '../open-fixture.ts';
import { playScenario } from '../play-scenario.ts';
import type { OnEvent } from '../report/events.ts';
import type { ScenarioReport } from '../report/run-report.ts';
import { SCENARIOS } from '../scenarios/index.ts';
import { plantedCoordinator } from './program.ts';
import type { PlantedBug } from './table.ts';

/** Rounds of short scenarios are repeated, so that owners get around to everything. */
const PLAYED_MS = 30_000;

/** What a run of planted bugs is given. */
export interface PlantedSettings {
  readonly bugs: readonly PlantedBug[];
  readonly seed: number;
  /** Logs and disks stay there. */
  readonly directory: string;
  readonly signal: AbortSignal;
}

/** What became of one bug. */
export interface PlantedVerdict {
  readonly bug: PlantedBug;
  readonly isCaught: boolean;
  /** What the check found, or why it caught nothing. */
  readonly found: string;
  readonly durationMs: number;
}

/** Plays them one after the other, and yields each verdict. */
export async function* runPlanted(
  { bugs, seed, directory, signal }: PlantedSettings,
  onEvent: OnEvent,
): AsyncGenerator<PlantedVerdict> {
  for (const [index, bug] of bugs.entries()) {
    if (signal.aborted) break;
    const scenario = SCENARIOS.find(({ name }) => name === bug.scenario);
    if (scenario === undefined) throw new Error(`${bug.name}: no scenario ${bug.scenario}`);
    const settings = {
      seed,
      lastsMs: PLAYED_MS,
      directory: join(directory, bug.name),
      openFixture: openProcesses({ coordinator: plantedCoordinator(bug.name) }),
      signal,
      stopAt: bug.check,
      number: index + 1,
      of: bugs.length,
      replay: `--planted ${bug.name} --seed ${seed}`,
    };
    const startedMs = performance.now();
    const report = await playScenario(scenario, settings, onEvent);
    const durationMs = Math.round(performance.now() - startedMs);
    yield { bug, ...judged(bug, report), durationMs };
  }
}

/** Whether the check that has to notice the bug did. */
export function judged(
  { check }: Pick<PlantedBug, 'check'>,
  { checks, skipped }: Pick<ScenarioReport, 'checks' | 'skipped'>,
): Pick<PlantedVerdict, 'isCaught' | 'found'> {
  const broken = checks.filter(({ holds }) => holds === false);
  const right = broken.find((result) => [result.check, result.claim].includes(check));
  if (right !== undefined) return { isCaught: true, found: right.found };
  if (skipped !== '') return { isCaught: false, found: `not played: ${skipped}` };
  const others = broken.map((result) => `${result.check}: ${result.found}`).join('; ');
  return { isCaught: false, found: others === '' ? 'every check held' : `only ${others}` };
}
