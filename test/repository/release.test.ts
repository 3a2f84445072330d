import { execFileSync } from 'node:child_process';
import { appendFileSync, existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { outdatedVersions } from '../../scripts/reference/version.ts';
import {
  findStatus,
  isUnresolved,
  openFindings,
  readAttempts,
} from '../../scripts/release/attempts.ts';
import { Snapshot } from '../../scripts/release/inputs.ts';
import type { Run } from '../../scripts/release/run.ts';
import { runRelease, runSoak } from '../../scripts/release/schedule.ts';
import { describeSoak, describeSuite } from '../../scripts/release/status.ts';
import { select, type Suite } from '../../scripts/release/suite.ts';
import { tree } from './fixture.ts';

const REPORT = `report() {
  printf '{"name":"%s","result":"%s","detail":"","seconds":0}\\n' $1 $2 >>$WITAN_TEST_RESULTS
}`;
const PATIENCE = { timeout: 30_000 };

/** Has the scenarios `a` and `b`, whose names the script gets as arguments. */
function shell(script: string, more: Partial<Suite> = {}): Suite {
  return {
    name: 'one',
    command: (names) => ['sh', '-c', `${REPORT}; echo "$@" >>tmp/calls; ${script}`, 'sh', ...names],
    scenarios: ['a', 'b'].map((name) => ({
      name,
      tiers: ['release', 'soak'],
      inputs: { entries: [`${name}.ts`] },
    })),
    ...more,
  };
}

class Checkout {
  readonly root = tree({
    '.gitignore': 'tmp\n',
    'package.json': JSON.stringify({ scripts: { images: 'echo images >>tmp/calls' } }),
    'scripts/setup.mjs': '',
    'a.ts': '',
    'b.ts': '',
  });
  readonly directory = join(this.root, 'tmp');

  constructor() {
    execFileSync('git', ['init', '-q'], { cwd: this.root });
  }

  run(signal = new AbortController().signal): Run {
    const { root, directory } = this;
    return { root, directory, commit: 'c', tree: new Snapshot(root), signal, print: () => {} };
  }

  statuses(suite: Suite) {
    const [now, attempts] = [new Snapshot(this.root), readAttempts(this.directory)];
    return suite.scenarios.map((scenario) => findStatus(now, attempts, suite, scenario));
  }

  states(suite: Suite): readonly string[] {
    return this.statuses(suite).map(({ state }) => state);
  }

  calls(): readonly string[] {
    return readFileSync(join(this.directory, 'calls'), 'utf8').trim().split('\n');
  }

  has(name: string): boolean {
    return existsSync(join(this.directory, name));
  }
}

describe('npm run release', () => {
  it.each([
    ['report a passed; report b skipped', 'passed', 'skipped'],
    ['report a passed; report b failed; exit 1', 'passed', 'failed'],
    ['report a passed; report b passed; report a failed', 'failed', 'passed'],
    ['report a failed; exit 1', 'failed', 'not run'],
    ['report a passed', 'passed', 'failed'],
    ['report a passed; report b passed; exit 1', 'failed', 'failed'],
    ['report a passed; kill -9 $$', 'failed', 'failed'],
  ])('judges each scenario after: %s', async (script, ...states) => {
    const [checkout, suite] = [new Checkout(), shell(script, { reports: true })];
    await runRelease(checkout.run(), [suite]);
    expect(checkout.states(suite)).toEqual(states);
  });

  it('passes no scenario that cannot start, lacks something or skips itself', async () => {
    const checkout = new Checkout();
    const suites = [
      shell('', { name: 'absent', command: () => ['./absent'] }),
      shell('true', { name: 'lacks', scenarios: [{ name: 'a', tiers: [], missing: 'a cluster' }] }),
      shell('true', { readSkip: (name) => (name === 'a' ? 'needs root' : '') }),
    ];
    await runRelease(checkout.run(), suites);
    const states = suites.map((suite) => checkout.states(suite).join());
    expect(states).toEqual(['failed,failed', 'skipped', 'skipped,passed']);
  });

  it('repeats only what has not passed, and keeps showing an earlier failure', async () => {
    const checkout = new Checkout();
    const suite = shell('test -e tmp/seen || { touch tmp/seen; false; }');
    await runRelease(checkout.run(), [suite]);
    appendFileSync(join(checkout.directory, 'attempts.jsonl'), '\n{"suite":"cut sh');
    await runRelease(checkout.run(), [suite]);
    expect(checkout.calls()).toEqual(['a', 'b', 'a']);
    expect(describeSuite('one', checkout.statuses(suite), 3).join()).toMatch(
      /2 passed.*a: failed earlier: exit status 1 \(logs\/one-/,
    );
  });

  it('keys a result by its files, its command and its environment', async () => {
    const [checkout, suite] = [new Checkout(), shell('true')];
    await runRelease(checkout.run(), [suite]);
    expect(checkout.states(shell('true --seed=2'))).toEqual(['stale', 'stale']);
    expect(checkout.states({ ...suite, environment: 'Helm 5' })).toEqual(['stale', 'stale']);
    writeFileSync(join(checkout.root, 'b.ts'), '1');
    expect(checkout.states(suite)).toEqual(['passed', 'stale']);
    await runRelease(checkout.run(), [suite]);
    writeFileSync(join(checkout.root, 'b.ts'), '');
    await runRelease(checkout.run(), [suite]);
    expect(checkout.calls()).toEqual(['a', 'b', 'b']);
  });

  it('credits neither version of a file that changes during the run', async () => {
    const [checkout, suite] = [new Checkout(), shell('echo 1 >b.ts')];
    await runRelease(checkout.run(), [suite]);
    expect(checkout.states(suite)).toEqual(['passed', 'stale']);
    writeFileSync(join(checkout.root, 'b.ts'), '');
    expect(checkout.states(suite)).toEqual(['passed', 'stale']);
  });

  it('builds once, and runs other suites beside those that wait', async () => {
    const checkout = new Checkout();
    const waiting = 'timeout 30 sh -c "until test -e tmp/done; do sleep 0.05; done"';
    const pods = shell(waiting, { name: 'pods', waits: true, images: 'needs' });
    await runRelease(checkout.run(), [pods, shell('touch tmp/done', { images: 'needs' })]);
    expect(checkout.states(pods)).toEqual(['passed', 'passed']);
    expect(checkout.calls().lastIndexOf('images')).toBe(0);
  });

  it('keeps the results from before an interruption, and waits for the cleanup', async () => {
    const checkout = new Checkout();
    const cleanup = 'report b failed; sleep 0.3; touch tmp/ended; exit';
    const child = `trap '${cleanup}' TERM; sleep 60 & touch tmp/started; wait`;
    const suite = shell(`report a passed; (${child}) & wait`, { reports: true });
    const stop = new AbortController();
    const running = runRelease(checkout.run(stop.signal), [suite]);
    await expect.poll(() => checkout.has('started'), PATIENCE).toBe(true);
    stop.abort();
    await running;
    expect(checkout.has('ended')).toBe(true);
    expect(checkout.states(suite)).toEqual(['passed', 'not run']);
  });

  it('remembers a failure through a skip with other inputs, until a pass', async () => {
    const checkout = new Checkout();
    const seen = [];
    for (const result of ['failed', 'skipped', 'passed']) {
      await runRelease(checkout.run(), [shell(`report a ${result}`, { reports: true })]);
      seen.push(isUnresolved(readAttempts(checkout.directory), 'one', 'a'));
    }
    expect(seen).toEqual([true, true, false]);
  });

  it('names the choices for an unknown suite or scenario', () => {
    expect(() => select([shell('')], 'release', 'two')).toThrow('"two"; choose from one');
    expect(() => select([shell('')], 'release', 'one:c')).toThrow('choose from a, b');
  });
});

describe('npm run soak', () => {
  it('keeps a failure open until it passes with the same seed', async () => {
    const checkout = new Checkout();
    const suites = (seed: number) => [shell(`test $1${seed} != b2 -o -e tmp/fixed`)];
    const attempts = () => readAttempts(checkout.directory);
    await runSoak(checkout.run(), suites, [1, 2, 3]);
    expect(checkout.calls().join('')).toBe('ababa');
    await runSoak(checkout.run(), suites, [4]);
    expect(describeSoak(suites(1), attempts()).join()).toContain('--only one:b --seed 2');
    writeFileSync(join(checkout.directory, 'fixed'), '');
    await runSoak(checkout.run(), suites, [2]);
    expect(openFindings(suites(1), attempts())).toEqual([]);
  });

  it('continues with what the time limit has left out', async () => {
    const checkout = new Checkout();
    const slow = shell('test $1 = a -o -e tmp/started || { touch tmp/started; sleep 60; }');
    const suites = () => [slow, shell('true', { name: 'two' })];
    const stop = new AbortController();
    const running = runSoak(checkout.run(stop.signal), suites, [1, 2]);
    await expect.poll(() => checkout.has('started'), PATIENCE).toBe(true);
    stop.abort();
    expect((await running).map(({ result }) => result)).toEqual(['passed', 'interrupted']);
    const next = await runSoak(checkout.run(), suites, [3]);
    expect(next.map(({ suite, name }) => `${suite}:${name}`).join()).toBe(
      'two:a,two:b,one:b,one:a',
    );
  });
});

it("copies the version from package.json, and leaves the dependencies' versions alone", () => {
  const json = (value: object): string => JSON.stringify(value, null, 2);
  const other = { version: '0.4.0' };
  const files = (version: string): Record<string, string> => ({
    'packages/cli/package.json': json({ name: '@witan/cli', version }),
    'packages/cli/src/version.ts': `export const VERSION = '${version}';`,
    'deploy/helm-witan/plugin.yaml': `name: witan\nversion: ${version}\n`,
    'deploy/examples/a.yaml': `- localhost/witan/cli:${version}\n- nginx:0.4.0\n`.repeat(2),
    'package-lock.json': json({
      name: 'witan',
      version,
      packages: {
        '': { name: 'witan', version },
        'node_modules/a': other,
        'packages/cli': { version },
        'packages/cli/node_modules/a': other,
      },
    }),
  });
  const root = tree({ ...files('0.4.0'), 'package.json': json({ version: '1.0.0-rc.1' }) });
  expect(Object.fromEntries(outdatedVersions(root))).toEqual(files('1.0.0-rc.1'));
});
