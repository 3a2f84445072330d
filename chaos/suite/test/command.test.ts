/** The command with a suite that plays nothing: exit codes, streams, files. */
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { runCommand, type Playable } from '../src/command.ts';
import type { RunReport } from '../src/report/run-report.ts';
import { madeUpReport, madeUpScenario } from './made-up-report.ts';

const SCENARIO = { needs: [], play: () => Promise.resolve() };

interface CommandResult {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
  readonly directory: string;
}

async function run(
  args: readonly string[],
  report: RunReport = madeUpReport(),
  signal: AbortSignal = new AbortController().signal,
): Promise<CommandResult> {
  const directory = await mkdtemp(join(tmpdir(), 'witan-chaos-command-'));
  onTestFinished(() => rm(directory, { recursive: true, force: true }));
  const playable: Playable = {
    scenarios: [
      { ...SCENARIO, name: 'leader-kills', purpose: 'The leader is killed.', isShort: true },
      { ...SCENARIO, name: 'restarts', purpose: 'All restart.', isShort: false },
    ],
    play: (settings, onEvent) => {
      expect(settings.directory).toBe(join(directory, 'report'));
      for (const one of report.scenarios) onEvent({ kind: 'scenario-ends', report: one });
      return Promise.resolve(report);
    },
    compare: () => Promise.resolve(report.besideEtcd ?? []),
  };
  const said = { out: '', err: '' };
  const code = await runCommand([...args, '--out', join(directory, 'report')], playable, {
    stdout: (text) => (said.out += text),
    stderr: { write: (text) => (said.err += text) },
    env: {},
    signal,
  });
  return { code, stdout: said.out, stderr: said.err, directory };
}

it('ends with 1 and the way to play it again when a scenario broke', async () => {
  const { code, stdout, stderr, directory } = await run(['--seed', '7']);
  expect(code).toBe(1);
  expect(stdout).toBe('');
  expect(stderr).toContain('✗ BROKEN rolled-back-disk');
  expect(stderr).toContain('Reproduce it: npm run chaos -- --scenario rolled-back-disk');
  expect(stderr).toContain('1 of 3 scenarios broke. Broken: rolled-back-disk.');
  const page = await readFile(join(directory, 'report', 'chaos.html'), 'utf8');
  expect(page).toContain('1 of 3 scenarios broke');
});

it('ends with 0 when all held, and prints the report as JSON and nothing else', async () => {
  const held = { ...madeUpReport(), ok: true, scenarios: [madeUpScenario(30)] };
  const { code, stdout, directory } = await run(['--json'], held);
  expect(code).toBe(0);
  expect(JSON.parse(stdout)).toEqual(held);
  expect(await readFile(join(directory, 'report', 'chaos.json'), 'utf8')).toBe(stdout);
});

it('refuses a wrong option with 2 before anything is played or written', async () => {
  const { code, stdout, stderr, directory } = await run(['--scenario', 'moon\u001b[2J']);
  expect({ code, stdout }).toEqual({ code: 2, stdout: '' });
  expect(stderr).toContain('found moon\\u{1b}[2J, expected one of leader-kills, restarts');
  await expect(readFile(join(directory, 'report', 'chaos.json'))).rejects.toThrow('ENOENT');
});

it('refuses a place for the report that cannot be written, before anything is played', async () => {
  const said: string[] = [];
  const never = (): Promise<never> => Promise.reject(new Error('nothing is to be played'));
  const file = join(import.meta.dirname, 'command.test.ts', 'report');
  const playable = { scenarios: [], play: never, compare: never };
  const code = await runCommand(['--out', file], playable, {
    stdout: (text) => said.push(text),
    stderr: { write: (text) => said.push(text) },
    env: {},
    signal: new AbortController().signal,
  });
  expect(code).toBe(2);
  expect(said.join('')).toMatch(/^--out: found .*, expected a writable directory/);
});

it('plays only what stands beside etcd when asked for that alone', async () => {
  const { code, stderr, stdout } = await run(['--etcd', '--json']);
  expect(code).toBe(0);
  expect(stderr).toContain('Witan recovered faster than etcd in 1 of 1 schedules.');
  expect(stderr).toContain('leader killed: etcd is away longer, 1.3 s');
  expect(JSON.parse(stdout)).toMatchObject({ scenarios: [], besideEtcd: [{}, { systems: [] }] });
});

it('does not call an interrupted run held', async () => {
  const held = { ...madeUpReport(), ok: true };
  expect((await run([], held, AbortSignal.abort())).code).toBe(130);
});

it('names the scenarios', async () => {
  const { code, stdout } = await run(['--list']);
  expect(code).toBe(0);
  expect(stdout).toContain('leader-kills  The leader is killed. Part of the short run.\n');
  expect((await run(['--help'])).stdout).toContain('Usage: npm run chaos');
});
