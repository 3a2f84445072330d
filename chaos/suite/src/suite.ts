/** Plays the scenarios of a run, one after the other. */
import { join } from 'node:path';
import { REPOSITORY_ROOT, TIMING_VARIABLE } from '@witan/tee-sim';
import { clockMs } from './operation.ts';
import { openPods } from './open-pods.ts';
import { openProcesses, type OpenFixture } from './open-fixture.ts';
import { MESH, playMesh } from './play-mesh.ts';
import { OPERATORS, playOperators } from './play-operators.ts';
import { DRILLS, playDrill, type Drill } from './play-drill.ts';
import { planRun, SCENARIO_MS } from './plan.ts';
import { blank, playScenario } from './play-scenario.ts';
import type { OnEvent, RunSettings } from './report/events.ts';
import { runFacts } from './report/run-facts.ts';
import type { RunReport, ScenarioReport } from './report/run-report.ts';
import type { Scenario } from './scenario.ts';
import { SCENARIOS } from './scenarios/index.ts';
import { hasNamespaces } from './fixture/processes/enter.ts';

const MINUTE_MS = 60_000;
/** Of a scenario's time, for its cluster and its checks. */
const AROUND_MS = 15_000;

/** Everything that a run may play. Drills take the time that they take, and leave the rest. */
export const PLAYABLE: readonly (Scenario | Drill | typeof MESH | typeof OPERATORS)[] = [
  ...DRILLS,
  ...SCENARIOS,
  MESH,
  OPERATORS,
];

/** A run that is interrupted has the scenarios that had ended. */
export async function runSuite(settings: RunSettings, onEvent: OnEvent): Promise<RunReport> {
  const { seed, signal, directory, timing } = settings;
  // Every cluster of the run inherits it, those of the drills too.
  if (timing !== undefined) process.env[TIMING_VARIABLE] = timing;
  const timingFlag = timing ? ` --timing ${timing}` : '';
  const { order: chosen, isSample } = planRun(PLAYABLE, settings);
  const openFixture = fixtureOf(settings);
  const facts = runFacts(seed);
  const untilMs = clockMs() + settings.minutes * MINUTE_MS;
  const scenarios: ScenarioReport[] = [];
  for (const [index, scenario] of chosen.entries()) {
    if (signal.aborted) break;
    const shareMs = (untilMs - clockMs()) / (chosen.length - index);
    const lastsMs = Math.max(0, shareMs - AROUND_MS);
    const replay = `--scenario ${scenario.name} --seed ${seed}${timingFlag}`;
    if (isSample && index > 0 && untilMs - clockMs() < SCENARIO_MS.processes / 2) {
      const skipped = 'no time was left; increase --minutes';
      scenarios.push({ ...blank(scenario, { seed, replay }), verdict: 'skipped', skipped });
      continue;
    }
    const place = { number: index + 1, of: chosen.length, replay };
    const play = { seed, lastsMs, directory, openFixture, signal, ...place };
    try {
      if (!('drill' in scenario)) scenarios.push(await playScenario(scenario, play, onEvent));
      else if (scenario.drill === MESH.drill) scenarios.push(await playMesh(play, onEvent));
      else if (scenario.drill !== OPERATORS.drill)
        scenarios.push(await playDrill(scenario, play, onEvent));
      else scenarios.push(...(await playOperators(play, onEvent)));
    } catch (error) {
      if (!signal.aborted) throw error;
    }
  }
  const ok = !signal.aborted && scenarios.every((one) => one.verdict !== 'broken');
  const { on = 'processes' } = settings;
  const own = hasNamespaces() ? 'namespaces' : 'proxies';
  const network = on === 'kubernetes' ? 'of the cluster' : own;
  return { ...facts, ok, stage: on, network, scenarios };
}

function fixtureOf({ on, network, pods }: RunSettings): OpenFixture {
  if (on === 'kubernetes') return openPods({ ...pods, dist: join(REPOSITORY_ROOT, 'dist') });
  return openProcesses(network === undefined ? {} : { network });
}
