/** Which results a change to this repository makes stale, and that no test is without a tier. */
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { Snapshot } from '../../scripts/release/inputs.ts';
import { select } from '../../scripts/release/suite.ts';
import { listSuites } from '../../scripts/release/suites.ts';
import { testFiles } from '../../scripts/test-suites.ts';

const root = join(import.meta.dirname, '../..');
const checkout = { root, directory: 'out', commit: 'c' };
const [tree, suites] = [new Snapshot(root), listSuites({}, checkout)];
/** Leaves out the gates, the artifacts and this directory, whose inputs are all files. */
const keyed = select(suites, 'release').flatMap((suite) =>
  suite.scenarios
    .filter(({ inputs }) => inputs !== undefined)
    .map(({ name, inputs }) => ({ id: `${suite.name}:${name}`, files: tree.files(inputs) })),
);

function staleAfter(file: string): readonly string[] {
  expect(tree.files()).toContain(file);
  return keyed.filter(({ files }) => files.includes(file)).map(({ id }) => id);
}

const TUTORIAL = 'e2e:test/integration/tutorial.test.ts';
const POLICY = 'e2e:packages/kubernetes/test/policy/recordings.test.ts';
const RAFT = 'unit:packages/raft-ts/test/scenarios.test.ts';
const WHOLE_PRODUCT = [TUTORIAL, 'helm:4', 'kubernetes:upgrade', 'kata-native:shop'];

it.each([
  ['packages/coordinator/src/node.ts', [...WHOLE_PRODUCT, 'sim-custody:all'], [POLICY, RAFT]],
  ['packages/kubernetes/src/policy/rules.rego', [...WHOLE_PRODUCT, POLICY], ['sim-play:all', RAFT]],
  ['packages/cli/src/rollout/rollout.ts', WHOLE_PRODUCT, ['sim-custody:all', POLICY, RAFT]],
  ['test/kata/guest/boot.sh', ['kata-native:shop'], [TUTORIAL]],
  ['test/releases/cf8e21d.tar.xz', ['e2e:test/integration/cluster/released.test.ts'], [TUTORIAL]],
  ['scripts/build/prepare.mjs', ['e2e:test/package/install.test.ts'], [RAFT]],
  ['package-lock.json', [...WHOLE_PRODUCT, POLICY, RAFT], []],
])('repeats what uses %s, and not everything', (file, stale, current) => {
  const found = staleAfter(file);
  expect([...stale, ...current].filter((id) => found.includes(id))).toEqual(stale);
});

it.each([
  ['README.md', []],
  ['docs/concepts/overview.md', []],
  ['docs/tutorial/getting-started.md', [TUTORIAL]],
  ['test/integration/tutorial.test.ts', [TUTORIAL]],
  ['test/kata/scenarios/power-cut.ts', ['kata-native:power-cut']],
])('repeats only the scenarios that read %s', (file, stale) => {
  expect(staleAfter(file)).toEqual(stale);
});

it('finds a scenario for each source file and fixture of the packages', () => {
  const used = new Set(keyed.flatMap(({ files }) => files));
  const files = tree.files().filter((file) => /^packages\/[^/]+\/(src|test)\//.test(file));
  expect(files.filter((file) => !used.has(file) && !/\.(md|d\.ts)$/.test(file))).toEqual([]);
});

it('has a tier for each test file, and keeps the names of suites that --only has accepted', () => {
  const names = `gates unit artifacts e2e clients azure fuzz sim-play sim-custody sim-operators
    sim-lifetime drill-all drill-custody drill-random drill-auto-unseal mesh helm volumes charts
    kata-native kata-real kata-vm kubernetes chaos-kubernetes chaos`.split(/\s+/);
  const selected = select(suites, 'release', names.join());
  expect(selected).toHaveLength(names.length);
  const scenarios = selected.flatMap((suite) => suite.scenarios.map(({ name }) => name));
  expect([...testFiles().keys()].filter((file) => !scenarios.includes(file))).toEqual([]);
});

it('runs the chaos scenarios that need nodes on Kubernetes', () => {
  const [suite] = select(suites, 'soak', 'chaos-kubernetes');
  expect(suite?.scenarios.map(({ name }) => name)).toEqual(['evictions', 'drains', 'nodes']);
});

it("gives the soak tier's seed to each program that takes one", () => {
  const only = 'fuzz,sim-play,sim-custody,sim-operators,drill-random,helm,properties,chaos';
  for (const { command, scenarios } of select(listSuites({}, checkout, 4711), 'soak', only)) {
    expect(command([scenarios[0]?.name ?? '']).join(' ')).toMatch(/(seed|from)=4711/i);
  }
});
