/** Every suite, with the tier of each scenario. See docs/development/test-tiers.md. */
import { existsSync, globSync, readFileSync, statSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { DRILLS } from '../../chaos/suite/src/play-drill.ts';
import type { RunReport } from '../../chaos/suite/src/report/run-report.ts';
import { PLAYABLE } from '../../chaos/suite/src/suite.ts';
import { missingFor as missingForHelm } from '../../test/helm/programs.ts';
import { SCENARIOS as KATA } from '../../test/kata/scenarios/index.ts';
import { STEPS } from '../../test/kubernetes/steps.ts';
import { SCENARIOS as MESH } from '../../test/mesh/scenarios/index.ts';
import { TABLES } from '../../test/mutants/tables.ts';
import { SCENARIOS as VOLUMES } from '../../test/volumes/scenarios.ts';
import { SUITES, testFiles } from '../test-suites.ts';
import type { Inputs } from './inputs.ts';
import type { Run } from './run.ts';
import type { Scenario, Suite, Tier } from './suite.ts';

/** Options that describe the test machine. Suites get them unchanged. */
export type Site = Partial<
  Readonly<Record<'load-images' | 'stop-node' | 'start-node' | 'release' | 'wrapper', string>>
>;

type Checkout = Pick<Run, 'root' | 'directory' | 'commit'>;

const RELEASE: readonly Tier[] = ['release'];
const SOAK: readonly Tier[] = ['soak'];
const BOTH: readonly Tier[] = ['release', 'soak'];

/** The Kata scenarios of the release tier, with their modules in test/kata. */
const RELEASE_KATA: Readonly<Record<string, string>> = {
  'closed-guest': 'scenarios/closed-guest.ts',
  shop: 'scenarios/shop.ts',
  'killed-initializer': 'scenarios/hostile-host.ts',
  'secret-uses': 'scenarios/secret-uses.ts',
  'power-cut': 'scenarios/power-cut.ts',
  'real-shop': 'real/shop.ts',
  'vm-postgres': 'vm/postgres.ts',
};
const RELEASE_STEPS = 'install deploy mesh backup leaders upgrade release everything'.split(' ');
/** These seeds have found bugs. */
const RELEASE_HELM_SEEDS = ['4', '8'];

const IMAGES = 'scripts/images/images-main.ts';
const TEST_RUNNER = [
  'vitest.config.ts',
  'test/support/no-images.json',
  'scripts/run-tests.ts',
  ...['suites', 'counts-reporter', 'skips'].map((name) => `scripts/test-${name}.ts`),
];
const TEST_SETUP = ['scripts/test-seed.ts', 'scripts/test-bundles.ts', 'scripts/test-cleanup.ts'];
const TOOLS = 'etcd helm helm3 helmfile kube-apiserver kubectl opa openssl vault'.split(' ');

const npm = (script: string, ...args: readonly string[]): readonly string[] =>
  ['npm', 'run', '-s', script, '--'].concat(args);
const from = (...entries: readonly string[]): Inputs => ({ entries });

/** A suite whose program has a single result. */
function whole(name: string, command: readonly string[], scenario: Omit<Scenario, 'name'>): Suite {
  return { name, command: () => command, scenarios: [{ name: 'all', ...scenario }] };
}

/** Stands for the versions of other projects' programs. */
function fingerprint(files: readonly string[]): string {
  const stats = files.map((file) => statSync(file, { throwIfNoEntry: false }));
  return stats.map((one) => `${one?.size} ${one?.mtimeMs}`).join();
}

function installedTools(): string {
  const path = (process.env['PATH'] ?? '').split(delimiter);
  return fingerprint(
    TOOLS.map((name) => path.map((one) => join(one, name)).find(existsSync) ?? ''),
  );
}

function siteOptions(site: Site, ...names: readonly (keyof Site)[]): readonly string[] {
  return names.flatMap((name) => (site[name] === undefined ? [] : [`--${name}=${site[name]}`]));
}

function testInputs(root: string, file: string): Inputs | undefined {
  // Like the gates, these tests search the whole repository.
  if (file.startsWith('test/repository/')) return undefined;
  // npm finds these programs in package.json.
  const packed = file.startsWith('test/package/') ? globSync('scripts/*/*.mjs', { cwd: root }) : [];
  return { entries: [file, ...TEST_SETUP, ...packed], lists: TEST_RUNNER };
}

/** Each test file is a scenario. */
function vitestSuites(root: string, seed: number): readonly Suite[] {
  const all = [...testFiles()];
  const filesOf = (projects: readonly string[]): readonly string[] =>
    all.filter(([, project]) => projects.includes(project)).map(([file]) => file);
  const [unit, e2e] = [filesOf(SUITES.fast), filesOf(SUITES.e2e)];
  const azure = e2e.filter((file) => file.startsWith('test/integration/azure/'));
  const containing = (text: string): readonly string[] =>
    [...unit, ...e2e].filter(
      (file) => !azure.includes(file) && readFileSync(join(root, file), 'utf8').includes(text),
    );
  const suite = (name: string, tiers: readonly Tier[], files: readonly string[]): Suite => ({
    name,
    reports: true,
    environment: `${installedTools()} ${process.env['WITAN_TEST_DATA']}`,
    command: (names) => [
      'env',
      `WITAN_TEST_SEED=${seed}`,
      `WITAN_LONG_TESTS=${tiers === SOAK ? 1 : 0}`,
      ...npm('test', ...names),
    ],
    scenarios: files
      .toSorted()
      .map((file) => ({ name: file, tiers, inputs: testInputs(root, file) })),
  });
  return [
    suite('unit', RELEASE, unit),
    suite(
      'e2e',
      RELEASE,
      e2e.filter((file) => !azure.includes(file)),
    ),
    suite('properties', SOAK, containing("from 'fast-check'")),
    suite('long', SOAK, containing("process.env['WITAN_LONG_TESTS']")),
    suite('clients', SOAK, filesOf(SUITES.clients)),
    suite('azure', SOAK, azure),
  ];
}

/** The programs of scripts/tools.json, and the fuzzer. The release tier runs fewer rounds. */
function toolSuites(root: string, soakSeed: number | undefined): readonly Suite[] {
  const tools = JSON.parse(readFileSync(join(root, 'scripts/tools.json'), 'utf8')) as Readonly<
    Record<string, Record<string, readonly string[]>>
  >;
  const tool = (name: string, tiers: readonly Tier[], line: string): Suite => {
    const [group = '', program = '', ...args] = line.split(' ');
    const inputs = from(tools[group]?.[program]?.[0] ?? '', 'scripts/tool.ts');
    return whole(name, npm(group, program, ...args), { tiers, inputs });
  };
  const [seed, seeds, runs] = soakSeed === undefined ? [1, 30, 4000] : [soakSeed, 100, 20_000];
  const fuzz = npm('fuzz', `--seed=${seed}`, `--runs=${runs}`);
  return [
    whole('fuzz', fuzz, { tiers: BOTH, inputs: from('test/fuzz/fuzz-main.ts') }),
    tool('sim-play', BOTH, `sim play --from=${seed} --seeds=${seeds}`),
    tool('sim-custody', BOTH, `sim custody --from=${seed} --seeds=${seeds}`),
    tool('sim-operators', BOTH, `sim operators --from=${seed} --seeds=${seeds}`),
    tool('sim-lifetime', SOAK, 'sim lifetime'),
    tool('drill-random', SOAK, `drill random --seed=${seed}`),
    tool('drill-all', SOAK, 'drill all'),
    tool('drill-custody', SOAK, 'drill custody'),
    tool('drill-auto-unseal', SOAK, 'drill custody --auto-unseal'),
    tool('bench-outage', SOAK, 'bench mesh --only=outage'),
    tool('bench-absent', SOAK, 'bench mesh --only=absent --warm-up=900 --seconds=900'),
  ];
}

function helmSuite(seed: number): Suite {
  const inputs = from('test/helm/helm-main.ts');
  const absent = missingForHelm(3, 4).join(', ');
  const missing = absent === '' ? undefined : `this machine lacks ${absent}`;
  return {
    name: 'helm',
    environment: installedTools(),
    command: ([name = '']) =>
      name === 'random'
        ? npm('test:helm', `--seed=${seed}`, '--seeds=4')
        : npm('test:helm', `--seed=${name}`, '--seeds=1'),
    scenarios: [
      ...RELEASE_HELM_SEEDS.map((name) => ({ name, tiers: RELEASE, inputs, missing })),
      { name: 'random', tiers: SOAK, inputs, missing },
    ],
  };
}

function kataSuite(mode: string): Suite {
  const kata = process.env['WITAN_TEST_KATA'] ?? '';
  const missing = kata === '' ? 'set WITAN_TEST_KATA' : undefined;
  const entries = ['test/kata/kata-main.ts', IMAGES];
  const scenarios = Object.keys(KATA)
    .filter((name) => (/^(vm|real)-/.exec(name)?.[1] ?? 'native') === mode)
    .map((name): Scenario => {
      const module = RELEASE_KATA[name];
      if (module === undefined) return { name, missing, tiers: SOAK, inputs: { entries } };
      const lists = ['test/kata/scenarios/index.ts'];
      const inputs = { entries: [...entries, `test/kata/${module}`], lists };
      return { name, missing, tiers: RELEASE, inputs };
    });
  return {
    name: `kata-${mode}`,
    scenarios,
    command: (names) => npm('test:kata', '--no-build', `--only=${names.join()}`),
    environment:
      kata &&
      fingerprint(globSync(join(kata, '**/{bin,libexec,system,kata-containers}/*')).toSorted()),
    reports: true,
    waits: true,
    images: 'needs',
  };
}

/** Scenarios that drain or stop a node run on Kubernetes, and all others as processes. */
function chaosSuite(root: string, seed: number, on: string, missing?: string): Suite {
  const out = (name: string): string => `tmp/chaos/${name}-${seed}`;
  const inputs = from('chaos/suite/src/main.ts', IMAGES);
  const scenarios = PLAYABLE.filter((one) => {
    const needsNodes =
      'needs' in one && (one.needs.includes('drain') || one.needs.includes('node'));
    // The drills are the suite drill-all.
    return needsNodes === (on === 'kubernetes') && !DRILLS.some((drill) => drill === one);
  }).map(({ name }) => ({ name, tiers: SOAK, inputs, missing }));
  const options = [`--on=${on}`, `--seed=${seed}`, '--minutes=2'];
  return {
    name: on === 'kubernetes' ? 'chaos-kubernetes' : 'chaos',
    scenarios,
    command: ([name = '']) => npm('chaos', `--scenario=${name}`, `--out=${out(name)}`, ...options),
    readSkip: (name) => {
      const text = readFileSync(join(root, out(name), 'chaos.json'), 'utf8');
      return (JSON.parse(text) as RunReport).scenarios.map(({ skipped }) => skipped).join('');
    },
  };
}

/** The suites that use the cluster in KUBECONFIG. */
function kubernetesSuites(site: Site, root: string, seed: number): readonly Suite[] {
  // Without this option, a suite would test whatever images the nodes already have.
  const missing = site['load-images'] === undefined ? 'pass --load-images' : undefined;
  const power = siteOptions(site, 'stop-node', 'start-node');
  const noPower = power.length < 2 ? 'pass --stop-node and --start-node' : undefined;
  const load = siteOptions(site, 'load-images');
  const shared = { waits: true, images: 'needs' } as const;
  const podStart = whole('pod-start', npm('test:pod-start', '--rounds=0'), {
    tiers: SOAK,
    inputs: from('test/kubernetes/pod-start-main.ts', IMAGES),
    missing,
  });
  const chaos = chaosSuite(root, seed, 'kubernetes', missing);
  return [
    {
      ...shared,
      name: 'kubernetes',
      reports: true,
      environment: installedTools(),
      command: (names) => npm('test:kubernetes', `--only=${names.join()}`),
      siteArguments: [...load, ...power, ...siteOptions(site, 'release')],
      scenarios: Object.keys(STEPS).map((name) => ({
        name,
        tiers: RELEASE_STEPS.includes(name) ? RELEASE : SOAK,
        inputs: from('test/kubernetes/kubernetes-main.ts', IMAGES),
        missing: missing ?? (name === 'doctor' ? noPower : undefined),
      })),
    },
    { ...shared, ...podStart, siteArguments: load },
    { ...shared, ...chaos, siteArguments: [...load, ...power] },
  ];
}

/** The suites that make their own namespaces or virtual machines, except Kata's. */
function machineSuites(site: Site): readonly Suite[] {
  const hasKernel = site.wrapper !== undefined || existsSync('/dev/mapper/control');
  const inVm = site.wrapper === undefined ? [] : [`--wrapper=${site.wrapper}`, '--initdb-outside'];
  const each = (names: readonly string[], rest: Omit<Scenario, 'name'>): readonly Scenario[] =>
    names.map((name) => ({ name, ...rest }));
  const charts = from('test/charts/charts-main.ts', IMAGES);
  return [
    {
      name: 'mesh',
      scenarios: each(Object.keys(MESH), {
        tiers: RELEASE,
        inputs: from('test/mesh/mesh-main.ts'),
      }),
      command: (names) => npm('test:mesh', ...names),
      reports: true,
      waits: true,
    },
    {
      name: 'charts',
      scenarios: each(['control', 'mesh'], { tiers: SOAK, inputs: charts }),
      command: ([name, other]) =>
        npm('test:charts', '--no-build', ...(other === undefined ? [`--scenario=${name}`] : [])),
      reports: true,
      waits: true,
      images: 'needs',
    },
    {
      name: 'volumes',
      scenarios: each(Object.keys(VOLUMES), {
        tiers: SOAK,
        inputs: from('test/volumes/volumes-main.ts'),
        missing: hasKernel ? undefined : 'the kernel has no device mapper; pass --wrapper',
      }),
      command: (names) => npm('test:volumes', ...names),
      siteArguments: inVm,
    },
  ];
}

/**
 * The order matters in a release: the suites without real timeouts come first, because they share
 * the CPU with those that wait for pods.
 *
 * @param soakSeed undefined for the fixed seeds of the release tier
 */
export function listSuites(site: Site, checkout: Checkout, soakSeed?: number): readonly Suite[] {
  const { root, directory, commit } = checkout;
  const seed = soakSeed ?? 1;
  const out = join(directory, commit, 'artifacts');
  const artifacts = whole('artifacts', ['node', 'scripts/release/artifacts-main.ts', out], {
    tiers: RELEASE,
    missing: commit.endsWith('-dirty') ? 'commit your changes' : undefined,
  });
  return [
    { ...artifacts, images: 'builds' },
    {
      name: 'gates',
      scenarios: ['check', 'regorus'].map((name) => ({ name, tiers: RELEASE })),
      command: ([name = '']) => npm(name),
      // One gate reads the commit messages.
      environment: commit,
    },
    ...toolSuites(root, soakSeed),
    helmSuite(seed),
    ...vitestSuites(root, seed),
    ...machineSuites(site),
    ...kubernetesSuites(site, root, seed),
    ...['native', 'real', 'vm'].map(kataSuite),
    chaosSuite(root, seed, 'processes'),
    whole('chaos-planted', npm('chaos', '--planted'), { tiers: SOAK }),
    {
      name: 'mutants',
      scenarios: Object.keys(TABLES).map((name) => ({ name, tiers: SOAK })),
      command: (names) => npm('mutants', ...names),
    },
  ];
}
