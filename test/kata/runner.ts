/** Runs scenarios in new namespaces, for `test:kata` and `test:charts`. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { homedir, tmpdir } from 'node:os';
import { join } from 'node:path';
import { describeError } from '@witan/core';
import { reportScenario, type ScenarioResult } from '../support/results.ts';
import { REPOSITORY, type Scenario } from './rig.ts';

export const CACHE: string = join(
  process.env['XDG_CACHE_HOME'] ?? join(homedir(), '.cache'),
  'witan/kata',
);

/** The options that both commands have. */
export const RUN_OPTIONS = {
  'no-build': { type: 'boolean', default: false },
  keep: { type: 'boolean', default: false },
  hold: { type: 'boolean', default: false },
  /** Set by the program when it starts itself in the test's namespaces. */
  inside: { type: 'string' },
  help: { type: 'boolean', default: false },
} as const;

export const RUN_USAGE = `  --no-build        use the images that are in dist
  --keep            keep the directory with the logs
  --hold            after the last scenario, keep the cluster running until interrupted
`;

type RunOptions = Readonly<Record<'no-build' | 'keep' | 'hold', boolean>>;

/** Writes a line to standard output. */
export const print = (text: string): void => void process.stdout.write(`${text}\n`);

async function exitCodeOf(command: string, ...args: readonly string[]): Promise<number> {
  const child = spawn(command, args, { stdio: 'inherit' });
  for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => child.kill('SIGTERM'));
  const [code] = (await once(child, 'exit')) as [number | null];
  return code ?? 1;
}

/** Runs the scenarios one after another, and returns the exit code. */
export async function play<Given>(
  rig: Given,
  scenarios: readonly (readonly [string, Scenario<Given>])[],
  { hold }: RunOptions,
): Promise<number> {
  const counts = { passed: 0, failed: 0, skipped: 0 };
  for (const [name, scenario] of scenarios) {
    print(name);
    const startedMs = performance.now();
    const end = (result: ScenarioResult['result'], detail: string): void => {
      counts[result] += 1;
      if (result !== 'passed') print(`${result.toUpperCase()} ${name}: ${detail}`);
      reportScenario({ name, result, detail, seconds: (performance.now() - startedMs) / 1000 });
    };
    try {
      const reason = await scenario(rig);
      if (typeof reason === 'string') end('skipped', reason);
      else end('passed', '');
    } catch (error) {
      end('failed', describeError(error));
    }
  }
  print(`${counts.passed} passed, ${counts.failed} failed, ${counts.skipped} skipped`);
  if (hold) await new Promise(() => setInterval(() => undefined, 60_000));
  return counts.failed === 0 ? 0 : 1;
}

/**
 * Installs the packages, builds the images, and runs this program again in new namespaces.
 *
 * @param preparations scripts that add to the cache of `prepare.sh`
 */
export async function isolate(
  options: RunOptions,
  preparations: readonly string[],
): Promise<number> {
  if (process.getuid?.() !== 0) throw new Error('this test creates namespaces; run it as root');
  const script = (name: string): string => join(import.meta.dirname, name);
  for (const preparation of [script('prepare.sh'), ...preparations]) {
    if ((await exitCodeOf(preparation, CACHE)) !== 0) return 2;
  }
  const images = join(REPOSITORY, 'scripts/images/images-main.ts');
  if (!options['no-build'] && (await exitCodeOf(process.execPath, images)) !== 0) return 2;
  const directory = mkdtempSync(join(tmpdir(), 'witan-kata-'));
  process.env['PATH'] = `${CACHE}/bin:${process.env['PATH']}:/usr/sbin`;
  const command = [...process.argv, `--inside=${directory}`];
  const code = await exitCodeOf(script('isolate.sh'), directory, ...command);
  if (options.keep || code !== 0) process.stderr.write(`The logs are in ${directory}\n`);
  else rmSync(directory, { recursive: true, force: true });
  return code;
}

/** Runs a command's `main`, and exits. Servers and guests end with the namespaces. */
export async function exitWith(command: string, main: () => Promise<number>): Promise<never> {
  process.exit(
    await main().catch((error: unknown) => {
      process.stderr.write(`${command}: ${describeError(error)}\n`);
      return 2;
    }),
  );
}
