/** Everything that a commit must pass before it is released, in the order in which it runs. */
import { PLAYABLE } from '../../chaos/suite/src/suite.ts';
import { SCENARIOS } from '../../test/kata/scenarios/index.ts';
import type { Suite } from './run.ts';

/** Options of `npm run release` that describe the test machine. Suites get them unchanged. */
export type Site = Partial<
  Readonly<Record<'load-images' | 'stop-node' | 'start-node' | 'release' | 'wrapper', string>>
>;

const npm = (script: string, ...args: readonly string[]): readonly string[] =>
  ['npm', 'run', '-s', script, '--'].concat(args);
const suite = (name: string, ...commands: Suite['commands']): Suite => ({ name, commands });
const long = (command: readonly string[]): readonly string[] =>
  ['env', 'WITAN_LONG_TESTS=1'].concat(command);

function kata(mode: string): Suite {
  const names = Object.keys(SCENARIOS).filter(
    (name) => (/^(vm|real)-/.exec(name)?.[1] ?? 'native') === mode,
  );
  return suite(`kata-${mode}`, npm('test:kata', `--only=${names.join()}`));
}

function onCluster(site: Site, name: string, ...commands: Suite['commands']): Suite {
  // Without this option, the suite would test whatever images the nodes already have.
  if (site['load-images'] === undefined) return { ...suite(name), missing: 'pass --load-images' };
  return suite(name, npm('images'), ...commands);
}

/** Scenarios that drain or stop a node run on Kubernetes, and all others as processes. */
function chaos(on: 'processes' | 'kubernetes', ...options: readonly string[]): readonly string[] {
  const names = PLAYABLE.filter((one) => {
    const needsNodes =
      'needs' in one && (one.needs.includes('drain') || one.needs.includes('node'));
    return needsNodes === (on === 'kubernetes');
  }).map(({ name }) => name);
  return npm('chaos', `--scenario=${names.join()}`, `--on=${on}`, ...options);
}

function optionsOf(site: Site, ...names: readonly (keyof Site)[]): readonly string[] {
  return names.flatMap((name) => (site[name] === undefined ? [] : [`--${name}=${site[name]}`]));
}

/** @param artifacts the directory for the files to publish */
export function suitesOf(site: Site, artifacts: string): readonly Suite[] {
  const inVm = site.wrapper === undefined ? [] : ['--initdb-outside'];
  const nodes = optionsOf(site, 'load-images', 'stop-node', 'start-node');
  const steps = npm('test:kubernetes', ...nodes, ...optionsOf(site, 'release'));
  return [
    suite('gates', npm('check'), npm('regorus')),
    suite('unit', long(npm('test'))),
    suite('artifacts', [process.execPath, 'scripts/release/artifacts-main.ts', artifacts]),
    suite('e2e', long(npm('test:e2e', '--exclude=test/integration/azure/**'))),
    suite('clients', long(npm('test:clients'))),
    suite('azure', npm('test:azure')),
    suite('fuzz', npm('fuzz')),
    ...['play', 'custody', 'operators', 'lifetime'].map((name) =>
      suite(`sim-${name}`, npm('sim', name)),
    ),
    ...['all', 'custody', 'random'].map((name) => suite(`drill-${name}`, npm('drill', name))),
    suite('drill-auto-unseal', npm('drill', 'custody', '--auto-unseal')),
    suite('mesh', npm('test:mesh')),
    suite('helm', npm('test:helm')),
    suite('volumes', npm('test:volumes', ...optionsOf(site, 'wrapper'), ...inVm)),
    suite('charts', npm('test:charts')),
    ...['native', 'real', 'vm'].map(kata),
    onCluster(site, 'kubernetes', steps, npm('test:pod-start', '--rounds=0')),
    onCluster(site, 'chaos-kubernetes', chaos('kubernetes', '--minutes=10', ...nodes)),
    suite('chaos', chaos('processes')),
  ];
}
