/** The tables of seeded bugs, and some of the bugs. `npm run mutants` judges all of them. */
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, vi } from 'vitest';
import { hasOpa } from '../../packages/kubernetes/testing/opa.ts';
import { PLANTED } from '../../chaos/simulator/src/planted/table.ts';
import { changed, type SeededBug } from './bug.ts';
import { Judge } from './judge.ts';
import { scenarioSuite, TABLES } from './tables.ts';

// Long on a busy machine, never in idle time.
vi.setConfig({ testTimeout: 600_000 });

const REPOSITORY = join(import.meta.dirname, '../..');
const judge = new Judge();

function bugsOf(table: string): readonly SeededBug[] {
  return TABLES[table]?.bugs ?? [];
}

/** Each of these bugs takes up to a minute, so only WITAN_LONG_TESTS=1 goes beyond the first. */
function sampled<Row>(rows: readonly Row[]): readonly Row[] {
  return process.env['WITAN_LONG_TESTS'] === '1' ? rows : rows.slice(0, 1);
}

describe.each([
  ['raft', 40],
  ['journal', 20],
  ['attestation', 11],
  ['policy', 40],
  ['peer-pods', 45],
  ['simulator', 3],
  ['custody', 13],
  ['regressions', 8],
])('the table of %s', (table, countMin) => {
  it('has enough bugs, with different names', () => {
    const names = new Set(bugsOf(table).map(({ name }) => name));
    expect(names.size).toBe(bugsOf(table).length);
    expect(names.size).toBeGreaterThanOrEqual(countMin);
  });

  it.each(bugsOf(table).map((bug) => [bug.name, bug] as const))('can still seed %s', (_, bug) => {
    const source = readFileSync(join(REPOSITORY, bug.file), 'utf8');
    expect(changed(source, bug)).not.toBe(source);
  });
});

it('names a script for the Raft bugs that recorded files of etcd do not notice', () => {
  const scripts = bugsOf('raft').flatMap(({ suite }) => suite?.args[1] ?? []);
  expect(scripts.length).toBeGreaterThanOrEqual(11);
  for (const script of scripts) expect(existsSync(join(REPOSITORY, script)), script).toBe(true);
});

it('refuses a text that is missing, or there twice', () => {
  const bug = { name: 'b', file: 'f', changes: [['a', 'b']], breaks: '' } as const;
  expect(() => changed('xyz', bug)).toThrow('occurs 0 times');
  expect(() => changed('a a', bug)).toThrow('occurs 2 times');
  expect(() => changed('a', { ...bug, changes: [['a', 'a']] })).toThrow('by itself');
  expect(changed('xay', { ...bug, changes: [['a', '$&']] })).toBe('x$&y');
});

describe('a seeded bug', () => {
  const suite = scenarioSuite('elections/vote_once_per_term.txt');
  const file = 'packages/raft-ts/src/protocol/election.ts';
  const from = 'import { commitHint, learnCommit }';
  const harmless: SeededBug = {
    name: 'harmless',
    file,
    changes: [[from, 'import { learnCommit, commitHint }']],
    breaks: 'nothing',
  };

  it.each(['double-vote', 'figure-8-commit-by-counting', 'aba-guard-ignored'])(
    '%s is noticed by its own script',
    async (name) => {
      const bug = bugsOf('raft').find((one) => one.name === name);
      if (bug?.suite === undefined) throw new Error(`no bug ${name} with a script`);
      expect((await judge.judge(bug, [])).noticedBy).toEqual([bug.suite.name]);
    },
  );

  it('is seeded in the sources that Vitest loads, too', async () => {
    const bug = bugsOf('journal').find(({ name }) => name === 'unchained-checksums');
    if (bug === undefined) throw new Error('no such bug');
    const suites = TABLES['journal']?.suites.slice(0, 1) ?? [];
    expect((await judge.judge(bug, suites)).noticedBy).toEqual([suites[0]?.name]);
  });

  it('that nothing notices survives', async () => {
    expect((await judge.judge(harmless, [suite])).noticedBy).toEqual([]);
    expect((await judge.judge({ ...harmless, suite }, [])).noticedBy).toEqual([]);
  });

  it('that is no program, or that no suite loads, is a mistake in the table', async () => {
    const broken = { ...harmless, changes: [[from, from.replace('{', '{ unknownName,')]] } as const;
    await expect(judge.judge(broken, [suite])).rejects.toThrow('no program');
    const unread: SeededBug = {
      ...harmless,
      file: 'test/mutants/bug.ts',
      changes: [['/** One seeded bug. */', '']],
    };
    await expect(judge.judge(unread, [suite])).rejects.toThrow('no suite loads');
  });

  it.each(sampled(bugsOf('attestation')).map((bug) => [bug.name, bug] as const))(
    'in a parser of evidence is found by fuzzing: %s',
    async (_, bug) => {
      expect((await judge.judge(bug, [])).noticedBy).toEqual([bug.suite?.name]);
    },
  );

  it.each(sampled(bugsOf('simulator')).map((bug) => [bug.name, bug] as const))(
    'that the product had once is found by simulation: %s',
    async (name, bug) => {
      const { noticedBy, detail } = await judge.judge(bug, []);
      expect(noticedBy).toEqual([bug.suite?.name]);
      expect(detail).toContain(PLANTED.find((one) => one.name === name)?.says);
    },
  );

  it.each(
    sampled([
      ['any-cluster-receives', 'HOLDER_OF_ANOTHER_CLUSTER'],
      ['disk-confirms-itself', 'HOLDER_NOT_ACCEPTED'],
    ] as const),
  )('in the custody of secrets is found by simulation: %s (I12)', async (name, code) => {
    const bug = bugsOf('custody').find((one) => one.name === name);
    if (bug === undefined) throw new Error('no such bug');
    expect((await judge.judge(bug, [])).detail).toContain(code);
  });

  it('in the rules for peer pods is compiled for the tests that Vitest runs', async ({ skip }) => {
    skip(!hasOpa(), 'no opa is here, which compiles changed rules');
    const bug = bugsOf('peer-pods').find(({ name }) => name === 'route-requests');
    if (bug === undefined) throw new Error('no such bug');
    expect((await judge.judge(bug, [])).detail).toContain('refuses UpdateRoutesRequest');
  });

  it('in the rules for guests is noticed', async ({ skip }) => {
    skip(!hasOpa(), 'no opa is here, which compiles changed rules');
    for (const bug of sampled(bugsOf('policy').filter((_, index) => index % 5 === 0))) {
      // A crash, or a disagreement of the engines, does not count as noticing it.
      expect((await judge.judge(bug, [])).detail, bug.name).toContain('passes: ');
    }
  });
});

it('is named by the command line', () => {
  const main = join(import.meta.dirname, 'mutants-main.ts');
  const run = (...args: readonly string[]): readonly [number | null, string] => {
    const { status, stdout, stderr } = spawnSync(process.execPath, [main, ...args], {
      encoding: 'utf8',
    });
    return [status, stdout + stderr];
  };
  for (const { name } of PLANTED) expect(run('simulator', '--list')[1]).toContain(name);
  expect(run('simulator', '--only', 'none')).toEqual([2, expect.stringContaining('no bug none')]);
  expect(run('nothing')).toEqual([2, expect.stringContaining('Usage')]);
});
