/**
 * A drill of `witan drill` as a scenario of the suite: a hostile host step by step, on a cluster of
 * its own, with the same verdict and the same report.
 */
import { rm } from 'node:fs/promises';
import {
  describeDrill,
  DRILL_NAMES,
  runDrill,
  type DrillName,
  type DrillReport,
} from '@witan/devcluster';
import { begin, blank, type PlaySettings } from './play-scenario.ts';
import type { OnEvent } from './report/events.ts';
import type { CheckResult, FaultSpan, ScenarioReport } from './report/run-report.ts';

/** A drill under the name that it has among the scenarios. */
export interface Drill {
  readonly name: string;
  readonly purpose: string;
  readonly isShort: false;
  readonly drill: DrillName;
}

/** All of them. */
export const DRILLS: readonly Drill[] = DRILL_NAMES.map((drill) => ({
  name: `drill-${drill}`,
  purpose: sentence(describeDrill(drill)),
  isShort: false,
  drill,
}));

/** What does not hold is part of the verdict. Rejects only for an interruption. */
export async function playDrill(
  drill: Drill,
  settings: Omit<PlaySettings, 'openFixture'>,
  onEvent: OnEvent,
): Promise<ScenarioReport> {
  const directory = await begin(drill, settings, onEvent);
  const quiet = { directory, signal: settings.signal, write: () => undefined };
  const played = await runDrill(drill.drill, quiet);
  const { failures, acknowledged, lost, leaks } = played;
  const checks = [
    check('Every claim of the drill holds.', failures.length === 0, failures.join('; ') || 'all'),
    check('Nothing acknowledged is lost.', lost === 0, `${lost ?? 'unknown'} of ${acknowledged}`),
    check('No disk and no log holds a secret.', leaks.length === 0, leaks.join('; ') || 'none'),
    check('There is one history.', !played.secondHistory, played.secondHistory ? 'two' : 'one'),
  ];
  for (const result of checks) onEvent({ kind: 'check', result });
  const report: ScenarioReport = {
    ...blank(drill, settings),
    verdict: played.ok ? 'held' : 'broken',
    durationMs: played.durationMs,
    rounds: 1,
    operations: acknowledged,
    checks,
    faults: stepsOf(played.steps),
  };
  if (played.ok) await rm(directory, { recursive: true, force: true });
  onEvent({ kind: 'scenario-ends', report });
  return report;
}

function check(claim: string, holds: boolean, found: string): CheckResult {
  return { check: 'drill', claim, holds, found, history: [] };
}

/** Steps follow each other. */
function stepsOf(steps: DrillReport['steps']): readonly FaultSpan[] {
  let endedMs = 0;
  return steps.map(({ name, title, durationMs }) => {
    const startedMs = endedMs;
    endedMs += durationMs;
    return { fault: name, slots: [], note: title, startedMs, endedMs, wholeAfterMs: null };
  });
}

/** Descriptions of commands begin small and end without a stop. */
function sentence(text: string): string {
  return `${text.slice(0, 1).toUpperCase()}${text.slice(1)}.`;
}
