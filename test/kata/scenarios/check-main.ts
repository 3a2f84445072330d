/**
 * The initializer in the guests of the scenario `check`. A native guest has no kernel of its own,
 * so its command line and size come from `launch.json`, like the measurements.
 */
import fs from 'node:fs';
import os from 'node:os';
import { run } from '@witan/initializer';
import { probeHardware, type ProbeLaunch } from '../../../packages/cli/testing/probe-hardware.ts';

const { readFileSync } = fs;
const launch = JSON.parse(readFileSync('/opt/check/launch.json', 'utf8')) as ProbeLaunch & {
  readonly memoryMiB: number;
};
Object.assign(fs, {
  readFileSync: (...args: Parameters<typeof readFileSync>) =>
    args[0] === '/proc/cmdline' ? launch.guest.commandLine : readFileSync(...args),
});
Object.assign(os, {
  cpus: () => Array.from({ length: launch.vcpus }),
  totalmem: () => launch.memoryMiB * 2 ** 20,
});
process.getBuiltinModule('node:module').syncBuiltinESMExports();

process.exitCode = await run({
  argv: process.argv.slice(2),
  env: process.env,
  evidenceProvider: probeHardware('/opt/check/keys', launch),
  profile: 'development',
});
