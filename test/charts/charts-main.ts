/** `npm run test:charts`: runs public charts in the mesh. See docs/deploy/public-charts.md. */
import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { startNode } from '../kata/cluster.ts';
import { step, type Scenario } from '../kata/rig.ts';
import { CACHE, exitWith, isolate, play, RUN_OPTIONS, RUN_USAGE } from '../kata/runner.ts';
import { APPLICATIONS, select } from './applications/index.ts';
import { runControl } from './control.ts';
import { runSimulated } from './mesh.ts';
import type { Site } from './release.ts';
import { CHARTS_DIRECTORY, missingFor, PREPARE_IMAGES } from './sources.ts';

const SCENARIOS: Readonly<Record<string, Scenario<Site>>> = {
  control: runControl,
  mesh: runSimulated,
};

const USAGE = `Usage: npm run test:charts -- [options]

  --charts DIR      has a directory for each chart; default: ${CHARTS_DIRECTORY}
  --only NAME,...   only these charts and those they need: ${[...APPLICATIONS.keys()].join(', ')}
  --scenario NAME   only this scenario: control (plain Helm) or mesh (Witan)
${RUN_USAGE}`;

const OPTIONS = {
  charts: { type: 'string', default: CHARTS_DIRECTORY },
  only: { type: 'string', default: [...APPLICATIONS.keys()].join(',') },
  scenario: { type: 'string' },
  ...RUN_OPTIONS,
} as const;

async function main(): Promise<number> {
  const { values } = parseArgs({ options: OPTIONS });
  if (values.help) {
    process.stdout.write(USAGE);
    return 0;
  }
  const [charts, applications] = [resolve(values.charts), select(values.only.split(','))];
  const scenarios = Object.entries(SCENARIOS).filter(
    ([name]) => name === (values.scenario ?? name),
  );
  if (scenarios.length === 0)
    throw new Error(`there is no scenario ${values.scenario}; see --help`);
  const missing = await missingFor(charts, [...applications.keys()]);
  if (missing !== undefined) {
    const skips = scenarios.map(([name]) => [name, () => Promise.resolve(missing)] as const);
    return await play(undefined, skips, { ...values, hold: false });
  }
  if (values.inside === undefined) return await isolate(values, [PREPARE_IMAGES]);
  const workspace = { cache: CACHE, directory: values.inside };
  const registry = await step('started Kubernetes', () => startNode(workspace, []));
  const site = { ...workspace, registry, charts, applications, hasClaims: true };
  return await play(site, scenarios, values);
}

await exitWith('test:charts', main);
