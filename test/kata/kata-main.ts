/** `npm run test:kata`: runs Witan's pods on Kata's real shim and agent. See docs/kata-tests.md. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { homedir, tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { describeError } from '@witan/core';
import { findRelease, protocolsOf } from './release.ts';
import { REPOSITORY, type Rig } from './rig.ts';
import { SCENARIOS } from './scenarios/index.ts';

const USAGE = `Usage: npm run test:kata -- [options]

  --kata DIR        Kata's binaries and units, laid out as in a release; default: $WITAN_TEST_KATA
  --only NAME,...   only these scenarios: ${Object.keys(SCENARIOS).join(', ')}
  --record DIR      write the requests of the scenarios' pods there, for replay without Kata
  --no-build        use the images that are in dist
  --keep            keep the directory with the logs
  --hold            after the last scenario, keep the cluster running until interrupted
`;

const OPTIONS = {
  kata: { type: 'string', default: process.env['WITAN_TEST_KATA'] ?? '' },
  only: { type: 'string', default: Object.keys(SCENARIOS).join(',') },
  record: { type: 'string' },
  'no-build': { type: 'boolean', default: false },
  keep: { type: 'boolean', default: false },
  hold: { type: 'boolean', default: false },
  /** Set by this program when it starts itself in the test's namespaces. */
  inside: { type: 'string' },
  help: { type: 'boolean', default: false },
} as const;

const CACHE = join(process.env['XDG_CACHE_HOME'] ?? join(homedir(), '.cache'), 'witan/kata');
const print = (text: string): void => void process.stdout.write(`${text}\n`);

async function exitCodeOf(command: string, ...args: readonly string[]): Promise<number> {
  const child = spawn(command, args, { stdio: 'inherit' });
  for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => child.kill('SIGTERM'));
  const [code] = (await once(child, 'exit')) as [number | null];
  return code ?? 1;
}

async function play(rig: Rig, names: readonly string[]): Promise<number> {
  const counts = { passed: 0, failed: 0, skipped: 0 };
  for (const [name, scenario] of Object.entries(SCENARIOS)) {
    if (!names.includes(name)) continue;
    print(name);
    try {
      const reason = await scenario(rig);
      if (typeof reason === 'string') print(`SKIPPED ${name}: ${reason}`);
      counts[typeof reason === 'string' ? 'skipped' : 'passed'] += 1;
    } catch (error) {
      counts.failed += 1;
      print(`FAILED ${name}: ${describeError(error)}`);
    }
  }
  print(`${counts.passed} passed, ${counts.failed} failed, ${counts.skipped} skipped`);
  return counts.failed === 0 ? 0 : 1;
}

/** Installs the packages, builds the images, and runs this program again in new namespaces. */
async function isolate(names: readonly string[], keeps: boolean, builds: boolean): Promise<number> {
  const script = (name: string): string => join(import.meta.dirname, name);
  if ((await exitCodeOf(script('prepare.sh'), CACHE)) !== 0) return 2;
  const needsVm = names.some((name) => name.startsWith('vm-'));
  if (needsVm && (await exitCodeOf(script('vm/prepare.sh'), CACHE)) !== 0) return 2;
  const images = join(REPOSITORY, 'scripts/images/images-main.ts');
  if (builds && (await exitCodeOf(process.execPath, images)) !== 0) return 2;
  const directory = mkdtempSync(join(tmpdir(), 'witan-kata-'));
  process.env['PATH'] = `${CACHE}/bin:${process.env['PATH']}:/usr/sbin`;
  const command = [...process.argv, `--inside=${directory}`];
  const code = await exitCodeOf(script('isolate.sh'), directory, ...command);
  if (keeps || code !== 0) process.stderr.write(`The logs are in ${directory}\n`);
  else rmSync(directory, { recursive: true, force: true });
  return code;
}

async function main(): Promise<number> {
  const { values } = parseArgs({ options: OPTIONS });
  if (values.help) {
    process.stdout.write(USAGE);
    return 0;
  }
  const names = values.only.split(',');
  const unknown = names.find((name) => !Object.hasOwn(SCENARIOS, name));
  if (unknown !== undefined) throw new Error(`--only: there is no scenario ${unknown}; see --help`);
  if (values.kata === '') {
    print('SKIPPED test:kata: pass --kata DIR or set WITAN_TEST_KATA; see docs/kata-tests.md');
    print(`0 passed, 0 failed, ${names.length} skipped`);
    return 0;
  }
  const release = findRelease(values.kata);
  if (typeof release === 'string') throw new Error(`${release}; see docs/kata-tests.md`);
  if (process.getuid?.() !== 0) throw new Error('this test creates namespaces; run it as root');
  if (values.inside === undefined) return await isolate(names, values.keep, !values['no-build']);
  const record = values.record === undefined ? undefined : resolve(values.record);
  const protocols = protocolsOf(release);
  const rig = { release, protocols, cache: CACHE, directory: values.inside, record };
  const code = await play(rig, names);
  if (values.hold) await new Promise(() => setInterval(() => undefined, 60_000));
  return code;
}

// Servers and guests end with the namespaces.
process.exit(
  await main().catch((error: unknown) => {
    process.stderr.write(`test:kata: ${describeError(error)}\n`);
    return 2;
  }),
);
