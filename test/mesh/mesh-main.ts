/** `npm run test:mesh`: unmodified programs in network namespaces, behind the real data plane. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { inspect } from 'node:util';
import { parseCommandLine } from '../support/command-line.ts';
import { reportScenario } from '../support/results.ts';
import { startCapture } from './host.ts';
import { enterNamespaces, findProgram, hasPythonModule, PYTHON } from './machine.ts';
import { SCENARIOS } from './scenarios/index.ts';
import { MeshFixture, type Scenario } from './fixture.ts';

const ALWAYS_NEEDED = ['ip', 'ss', 'nft', 'nsenter', 'setpriv', 'socat', 'tcpdump', 'curl'];
const USAGE = `Usage: npm run test:mesh -- [SCENARIO...]

Runs all scenarios by default. Needs Linux, root, and the programs in
docs/concepts/mesh-data-plane.md.

${Object.entries(SCENARIOS)
  .map(([name, { summary }]) => `  ${name.padEnd(12)} ${summary}\n`)
  .join('')}`;

async function play(fixture: MeshFixture, scenario: Scenario): Promise<string> {
  const stopCapture = await startCapture(join(fixture.directory, 'capture.pcap'));
  const outcome = scenario.run(fixture);
  await outcome.catch(() => undefined);
  const { packets, dropped, hasMarker } = await stopCapture();
  const figures = await outcome;
  assert.equal(dropped, 0, 'the capture is incomplete');
  assert.equal(hasMarker, scenario.isControl === true, 'whether the capture contains the marker');
  return [`${packets} packets, marker ${hasMarker ? 'found' : 'absent'}`, figures ?? []]
    .flat()
    .join('; ');
}

async function main(
  fixture: MeshFixture,
  selected: readonly (readonly [string, Scenario])[],
): Promise<number> {
  let failed = 0;
  for (const [name, scenario] of selected) {
    const startMs = performance.now();
    const seconds = (): number => Math.round((performance.now() - startMs) / 1000);
    try {
      const text = await play(fixture, scenario);
      reportScenario({ name, result: 'passed', detail: '', seconds: seconds() });
      process.stdout.write(`ok     ${name} (${seconds()} s): ${text}\n`);
    } catch (error) {
      failed += 1;
      reportScenario({ name, result: 'failed', detail: String(error), seconds: seconds() });
      process.stdout.write(`FAILED ${name}: ${inspect(error)}\n`);
      for (const { name: pod, log } of fixture.pods) {
        process.stdout.write(`--- ${pod}\n${log.split('\n').slice(-12).join('\n')}`);
      }
    }
    await fixture.clear();
  }
  process.stdout.write(`${selected.length - failed} passed, ${failed} failed\n`);
  return failed === 0 ? 0 : 1;
}

const options = { help: { type: 'boolean' } } as const;
const { values, positionals } = parseCommandLine({ options, allowPositionals: true }, USAGE);
if (values.help === true || positionals.some((name) => !Object.hasOwn(SCENARIOS, name))) {
  process.stdout.write(USAGE);
  process.exit(values.help === true ? 0 : 2);
}
const selected = Object.entries(SCENARIOS).filter(
  ([name]) => positionals.length === 0 || positionals.includes(name),
);
const needed = new Set([
  ...ALWAYS_NEEDED,
  ...selected.flatMap(([, { programs = [] }]) => programs),
]);
const missing = [...needed].filter((name) => findProgram(name) === undefined);
if (missing.length > 0) {
  process.stderr.write(`These programs are not in PATH: ${missing.join(', ')}\n`);
  process.exit(2);
}
const modules = selected.flatMap(([, { pythonModules = [] }]) => pythonModules);
const absent = modules.filter((name) => !hasPythonModule(name));
if (absent.length > 0) {
  process.stderr.write(
    `${PYTHON} cannot import ${absent.join(', ')}; see docs/concepts/mesh-data-plane.md\n`,
  );
  process.exit(2);
}
enterNamespaces();
process.exit(await MeshFixture.use(3, (fixture) => main(fixture, selected)));
