/** Every table of seeded bugs, with the suites that judge it, cheapest first. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { testData } from '@witan/testkit/needs';
import { CUSTODY_SEEDS, PLANTED_IN_CUSTODY } from '../../chaos/simulator/src/planted/custody.ts';
import { PLANTED } from '../../chaos/simulator/src/planted/table.ts';
import { PLANTED_BUGS } from './attestation.ts';
import { MUTANTS as JOURNAL } from './journal/table.ts';
import { PEER_POD_FAULTS } from './peer-pods.ts';
import { holes } from './policy.ts';
import { MUTANTS as RAFT } from './raft/table.ts';
import { REGRESSIONS } from './regressions.ts';
import { CHANGED_FILE, type SeededBug, type Suite } from './bug.ts';

/** Bugs of one part of the program. */
export interface BugTable {
  readonly bugs: readonly SeededBug[];
  /** For bugs without a suite of their own. */
  readonly suites: readonly Suite[];
}

const RAFT_TESTING = 'packages/raft-ts/testing';
const SCENARIOS = 'test/scenarios/raft';
/** Files that are not part of the repository; their suites are left out where they are missing. */
const RAFT_VECTORS = testData('vectors/raft').path;

/** Those of the unit tests of `raft-ts` that are not suites of their own here. */
const RAFT_TESTS = [
  'corners',
  'guards',
  'paper',
  'paper-logs',
  'log',
  'membership',
  'hostile',
  'config',
  'quorum',
  'codec',
];
const JOURNAL_TESTS = [
  'packages/journal/test/formats.test.ts',
  'packages/journal/test/failures.test.ts',
  'packages/journal/test/room.test.ts',
  'packages/journal/test/device-catalogue.test.ts',
  'packages/journal/test/device-store.test.ts',
  'packages/journal/test/compliance.test.ts',
  'test/testkit/test/journal.test.ts',
  'packages/journal/test/device-crash.test.ts',
  'packages/journal/test/crash.test.ts',
  'packages/journal/test/damage.test.ts',
];

function vitest(name: string, files: readonly string[]): Suite {
  const config = ['--config', 'test/mutants/vitest.config.ts'];
  return { name, args: ['node_modules/vitest/vitest.mjs', 'run', ...config, ...files] };
}

/** The scripts of `test/scenarios/raft`, or one of them. */
export function scenarioSuite(script?: string): Suite {
  const path = script === undefined ? SCENARIOS : `${SCENARIOS}/${script}`;
  return { name: script ?? 'scenarios', args: [`${RAFT_TESTING}/interaction-main.ts`, path] };
}

function vectorSuites(): readonly Suite[] {
  if (!existsSync(RAFT_VECTORS)) return [];
  const pure = ['quorum', 'confchange'].map((folder) => join(RAFT_VECTORS, folder));
  const recorded = join(RAFT_VECTORS, 'testdata');
  return [
    { name: 'pure-vectors', args: [`${RAFT_TESTING}/vectors-main.ts`, ...pure] },
    { name: 'etcd-interaction', args: [`${RAFT_TESTING}/interaction-main.ts`, recorded] },
  ];
}

const raft: BugTable = {
  bugs: RAFT.map(({ name, file, from, to, breaks, script }) => ({
    name,
    file: `packages/raft-ts/${file}`,
    changes: [[from, to]],
    breaks,
    ...(script !== undefined && { suite: scenarioSuite(script) }),
  })),
  suites: [
    scenarioSuite(),
    ...vectorSuites(),
    { name: 'traces', args: [`${RAFT_TESTING}/traces-main.ts`, '--seeds', '8'] },
    {
      name: 'cluster',
      args: [`${RAFT_TESTING}/cluster-main.ts`, '--seeds', '20', '--events', '4000'],
    },
    vitest(
      'unit',
      RAFT_TESTS.map((name) => `packages/raft-ts/test/${name}.test.ts`),
    ),
  ],
};

const journal: BugTable = {
  bugs: JOURNAL.map(({ name, file, from, to, breaks }) => ({
    name,
    file: `packages/journal/${file}`,
    changes: [[from, to]],
    breaks,
  })),
  suites: JOURNAL_TESTS.map((file) => vitest(file, [file])),
};

/** Bugs in parsers of evidence, which fuzzing the parser must find. */
const attestation: BugTable = {
  bugs: PLANTED_BUGS.map(({ name, target, file, from, to }) => ({
    name,
    file: `packages/attestation/src/${file}`,
    changes: [[from, to]],
    breaks: `a ${target} is read exactly`,
    suite: {
      name: `fuzzing of ${target}`,
      args: ['test/fuzz/fuzz-main.ts', '--runs', '60000', '--only', target],
    },
  })),
  suites: [],
};

/** Holes in the rules that guests enforce. Compiling changed rules takes `opa`. */
const policy: BugTable = {
  bugs: holes().map(({ name, from, to }) => ({
    name,
    file: 'packages/kubernetes/src/policy/rules.rego',
    changes: [[from, to]],
    breaks: 'the rules refuse every attack and every changed field that matters',
    suite: {
      name: 'attacks',
      args: ['packages/kubernetes/testing/attacks-main.ts', CHANGED_FILE],
    },
  })),
  suites: [],
};

/** Faults that one test file each must notice. Those in the rules for guests take `opa`. */
const peerPods: BugTable = {
  bugs: PEER_POD_FAULTS.flatMap(({ file, test, breaks, faults }) =>
    Object.entries(faults).map(([name, change]) => ({
      name,
      file: `packages/${file}`,
      changes: [change],
      breaks,
      suite: vitest(test, [`packages/${test}`]),
    })),
  ),
  suites: [],
};

/** Bugs that the product had once, which only whole clusters under faults show. */
const simulator: BugTable = {
  bugs: PLANTED.map(({ name, file, changes, breaks, from }) => ({
    name,
    file,
    changes,
    breaks,
    suite: {
      name: `seeds from ${from}`,
      args: [
        'chaos/simulator/src/main.ts',
        '--from',
        `${from}`,
        '--seeds',
        '5',
        '--events',
        '4000',
      ],
    },
  })),
  suites: [],
};

/** Bugs that let a share or a seed reach a process that must not have it (I12). */
const custody: BugTable = {
  bugs: PLANTED_IN_CUSTODY.map(({ attack, from, ...bug }) => ({
    ...bug,
    suite: {
      name: `${attack} from seed ${from}`,
      args: [
        'chaos/simulator/src/custody-main.ts',
        `--attack=${attack}`,
        `--from=${from}`,
        `--seeds=${CUSTODY_SEEDS}`,
      ],
    },
  })),
  suites: [],
};

const regressions: BugTable = {
  bugs: REGRESSIONS.map(({ file, test: [test, title], ...bug }) => ({
    ...bug,
    file: `packages/${file}`,
    suite: vitest(test, [`packages/${test}`, '-t', title]),
  })),
  suites: [],
};

/** The tables of planted bugs, by their names in `npm run mutants`. */
export const TABLES: Readonly<Record<string, BugTable>> = {
  raft,
  journal,
  attestation,
  policy,
  'peer-pods': peerPods,
  simulator,
  custody,
  regressions,
};
