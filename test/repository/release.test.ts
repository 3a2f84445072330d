import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { outdatedVersions } from '../../scripts/reference/version.ts';
import {
  attemptsOf,
  commitOf,
  describeSuite,
  hasPassed,
  runSuites,
  type Candidate,
  type Suite,
} from '../../scripts/release/run.ts';
import { suitesOf } from '../../scripts/release/suites.ts';
import { tree } from './fixture.ts';

const COMMIT = 'git -c user.name=test -c user.email=test@example.com commit -qm x --allow-empty';
const NO_HARDWARE = 'echo "SKIPPED 9 in a.test.ts: b (this is not a confidential VM)"';
const shell = (name: string, ...scripts: readonly string[]): Suite => ({
  name,
  commands: scripts.map((script) => ['sh', '-c', script]),
});

function checkout(): Candidate {
  const root = tree({ '.gitignore': 'tmp\n' });
  execFileSync('sh', ['-ec', `git init -q; git add .; ${COMMIT}`], { cwd: root });
  return { root, commit: commitOf(root), directory: join(root, 'tmp') };
}

async function run(candidate: Candidate, suites: readonly Suite[], stop = new AbortController()) {
  await runSuites(candidate, suites, stop.signal, () => undefined);
  return await attemptsOf(candidate);
}

describe('npm run release', () => {
  it.each([
    ['passed', 'echo 0 skipped; echo 3 passed, 0 failed, 0 skipped'],
    ['skipped', 'echo 3 passed, 0 failed, 10 skipped'],
    ['skipped', 'echo SKIPPED 2 in a.test.ts; echo 2 skipped'],
    ['skipped', `${NO_HARDWARE}; echo SKIPPED 2 in a.test.ts`],
    ['skipped', 'echo "  node: SKIPPED: needs --stop-node" >&2'],
    ['skipped', String.raw`printf '\033[2m- skipped mesh: needs root\n'`],
    ['failed', 'echo 3 passed, 0 failed; exit 1'],
    ['failed', 'kill -9 $$'],
  ])('judges a suite by all its commands: %s (%#)', async (result, script) => {
    const suite = shell('one', 'true', script, 'echo 1 passed, 0 failed');
    const attempts = await run(checkout(), [suite]);
    expect(attempts).toMatchObject([{ result }]);
    expect(hasPassed(suite, attempts)).toBe(result === 'passed');
  });

  it('passes without confidential hardware, and names the tests that need it', async () => {
    const suite = shell('unit', NO_HARDWARE, 'echo 9 skipped');
    const line = describeSuite(suite, await run(checkout(), [suite]));
    expect(line).toMatch(/passed.*SKIPPED 9.*not a confidential VM/);
  });

  it('runs each chaos scenario where it is not skipped', () => {
    const suites = suitesOf({ 'load-images': 'load {}' }, 'out');
    const commandOf = (name: string) => suites.find((one) => one.name === name)?.commands.join();
    expect(commandOf('chaos')).toMatch(/--scenario=.*auto-unseal.*operators/);
    expect(commandOf('chaos')).not.toMatch(/evictions|drains|nodes/);
    expect(commandOf('chaos-kubernetes')).toMatch(/evictions,drains,nodes.*--on=kubernetes/);
  });

  it('repeats only what has not passed, and keeps showing an earlier failure', async () => {
    const candidate = checkout();
    const flaky = shell('flaky', 'test -e tmp/seen || { touch tmp/seen; false; }');
    const suites = [flaky, shell('good', 'true'), { ...shell('absent'), missing: 'no cluster' }];
    await run(candidate, suites);
    const attempts = await run(candidate, suites);
    expect(attempts.slice(3)).toMatchObject([
      { suite: 'flaky', result: 'passed' },
      { suite: 'absent', result: 'skipped' },
    ]);
    expect(describeSuite(flaky, attempts)).toMatch(/passed.*failed earlier: logs\/1-flaky.log/);
  });

  it('ends the children of an interrupted suite, and records no result for it', async () => {
    const candidate = checkout();
    const has = (name: string) => (): boolean => existsSync(join(candidate.directory, name));
    const child = `trap 'touch tmp/ended; exit' TERM; sleep 60 & touch tmp/started; wait`;
    const slow = shell('slow', `trap 'exit 0' TERM; (${child}) & wait`);
    const stop = new AbortController();
    const running = run(candidate, [shell('good', 'true'), slow], stop);
    await expect.poll(has('started'), { timeout: 30_000 }).toBe(true);
    stop.abort();
    await expect(running).rejects.toThrow(/aborted/);
    await expect.poll(has('ended'), { timeout: 30_000 }).toBe(true);
    expect(await attemptsOf(candidate)).toMatchObject([{ suite: 'good' }]);
  });

  it.each([
    ['touch new.ts', /has changes.*new\.ts/s],
    [COMMIT, /HEAD changed/],
  ])('records no result if the checkout changes (%#)', async (script, message) => {
    const candidate = checkout();
    await expect(run(candidate, [shell('one', script)])).rejects.toThrow(message);
    expect(await attemptsOf(candidate)).toEqual([]);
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
