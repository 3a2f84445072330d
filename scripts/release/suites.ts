/** Everything that a commit must pass before it is released, in the order in which it runs. */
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

function kubernetes(site: Site): Suite {
  // Without this option, the suite would test whatever images the nodes already have.
  if (site['load-images'] === undefined) {
    return { name: 'kubernetes', commands: [], missing: 'pass --load-images' };
  }
  const options = optionsOf(site, 'load-images', 'stop-node', 'start-node', 'release');
  return suite(
    'kubernetes',
    npm('images'),
    npm('test:kubernetes', ...options),
    npm('test:pod-start'),
  );
}

function optionsOf(site: Site, ...names: readonly (keyof Site)[]): readonly string[] {
  return names.flatMap((name) => (site[name] === undefined ? [] : [`--${name}=${site[name]}`]));
}

/** @param artifacts the directory for the files to publish */
export function suitesOf(site: Site, artifacts: string): readonly Suite[] {
  const inVm = site.wrapper === undefined ? [] : ['--initdb-outside'];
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
    kubernetes(site),
    suite('chaos', npm('chaos')),
  ];
}
