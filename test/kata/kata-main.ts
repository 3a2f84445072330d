/**
 * `npm run test:kata`: runs Witan's pods on Kata's real shim and agent. See
 * docs/development/kata-tests.md.
 */
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { CHARTS_DIRECTORY, PREPARE_IMAGES } from '../charts/sources.ts';
import { onEmptyNode } from './empty-node.ts';
import { findRelease, protocolsOf } from './release.ts';
import { CACHE, exitWith, isolate, play, print, RUN_OPTIONS, RUN_USAGE } from './runner.ts';
import { SCENARIOS } from './scenarios/index.ts';

/** Those that work without a claim: native guests have no block devices. */
const CHARTS = 'nats,postgres,etcd,prometheus';

const USAGE = `Usage: npm run test:kata -- [options]

  --kata DIR        Kata's binaries and units, laid out as in a release; default: $WITAN_TEST_KATA
  --only NAME,...   only these scenarios: ${Object.keys(SCENARIOS).join(', ')}
  --record DIR      write the requests of the scenarios' pods there, for replay without Kata
  --charts DIR      the public charts for charts, connect, vm-helm; default: ${CHARTS_DIRECTORY}
  --only-charts NAME,...
                    the charts of the scenario charts; default: ${CHARTS}
${RUN_USAGE}`;

const OPTIONS = {
  kata: { type: 'string', default: process.env['WITAN_TEST_KATA'] ?? '' },
  only: { type: 'string', default: Object.keys(SCENARIOS).join(',') },
  record: { type: 'string' },
  charts: { type: 'string', default: CHARTS_DIRECTORY },
  'only-charts': { type: 'string', default: CHARTS },
  ...RUN_OPTIONS,
} as const;

async function main(): Promise<number> {
  const { values } = parseArgs({ options: OPTIONS });
  if (values.help) {
    process.stdout.write(USAGE);
    return 0;
  }
  const names = values.only.split(',');
  const unknown = names.find((name) => !Object.hasOwn(SCENARIOS, name));
  if (unknown !== undefined) throw new Error(`--only: there is no scenario ${unknown}; see --help`);
  if (values.kata === '') {
    print(
      'SKIPPED test:kata: pass --kata DIR or set WITAN_TEST_KATA; ' +
        'see docs/development/kata-tests.md',
    );
    print(`0 passed, 0 failed, ${names.length} skipped`);
    return 0;
  }
  const release = findRelease(values.kata);
  if (typeof release === 'string')
    throw new Error(`${release}; see docs/development/kata-tests.md`);
  if (values.inside === undefined) {
    const needsVm = names.some((name) => name.startsWith('vm-'));
    return await isolate(values, [
      ...(needsVm ? [join(import.meta.dirname, 'vm/prepare.sh')] : []),
      ...(['charts', 'connect', 'vm-helm'].some((one) => names.includes(one))
        ? [PREPARE_IMAGES]
        : []),
    ]);
  }
  const record = values.record === undefined ? undefined : resolve(values.record);
  const protocols = protocolsOf(release);
  const charts = { charts: resolve(values.charts), applications: values['only-charts'].split(',') };
  const rig = { release, protocols, cache: CACHE, directory: values.inside, record, ...charts };
  const chosen = Object.entries(SCENARIOS)
    .filter(([name]) => names.includes(name))
    .map(([name, scenario]) => [name, onEmptyNode(name, scenario)] as const);
  return await play(rig, chosen, values);
}

await exitWith('test:kata', main);
