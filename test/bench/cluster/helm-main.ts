/** `npm run bench -- helm`: the CPU time of `witan helm upgrade`, in turn with version 0.3.0. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { buildCheckout, buildCommit, RELEASE_0_3_0 } from '../../helm/builds.ts';
import { Installation } from '../../helm/installation.ts';
import { Kubernetes } from '../../helm/kubernetes.ts';
import { findHelm, missingFor } from '../../helm/programs.ts';
import { CHART } from '../../helm/sequences.ts';
import { startCommand, type Side } from '../../helm/side.ts';
import { hasCommit } from '../../support/release.ts';
import { figure, tellFigures, type Figure } from './measure.ts';

/** This build's time divided by that of 0.3.0. */
const RATIO_MAX = 1;

const USAGE = `Usage: npm run bench -- helm [--runs N] [--json]

Builds this checkout and version 0.3.0. Each upgrades a release with two workloads and a held Secret
N times (default: 7), from an empty configuration directory. Exits with code 1 if this checkout
takes more CPU time. It needs Helm 4, kubectl, kube-apiserver, etcd and the git history.

Example: npm run -s bench -- helm --runs 3
`;

/** Makes the CLI print its line of /proc, which also has the time of the programs that it ran. */
const REPORT_TIMES = `--import=data:text/javascript,import fs from 'node:fs';
  process.on('exit', () => fs.writeSync(2, fs.readFileSync('/proc/self/stat')));`;
const TICK_MS = 10;

/** User and system time, in milliseconds. */
interface CpuTime {
  readonly own: number;
  readonly total: number;
}

async function timeOf(side: Required<Side>, argv: readonly string[]): Promise<CpuTime> {
  const command = side.installation.helmCommand(argv).toSpliced(1, 0, REPORT_TIMES);
  const { ok, stderr } = await startCommand(side, command).outcome;
  assert.ok(ok, stderr);
  // The fields utime, stime, cutime and cstime.
  const ticks = stderr.slice(stderr.lastIndexOf(')')).split(' ').slice(12, 16);
  const sum = (fields: readonly string[]): number =>
    fields.reduce((ms, field) => ms + Number(field) * TICK_MS, 0);
  return { own: sum(ticks.slice(0, 2)), total: sum(ticks) };
}

async function measure(sides: readonly Required<Side>[], runs: number): Promise<readonly Figure[]> {
  const times = sides.map((): CpuTime[] => []);
  // The installation and the first upgrade fill the caches of Node and kubectl.
  for (let run = -2; run < runs; run += 1) {
    const values = `--set=worker=true,password=correct-horse-battery,greeting=hello${run}`;
    for (const [index, side] of sides.entries()) {
      const time = await timeOf(side, [
        'upgrade',
        '--install',
        'db',
        CHART,
        '--hold-secrets',
        values,
      ]);
      if (run >= 0) times[index]?.push(time);
    }
  }
  return (['own', 'total'] as const).flatMap((key) => {
    const what = key === 'own' ? 'the CLI' : 'with Helm and kubectl';
    const [current = [], old = []] = times.map((list) => list.map((time) => time[key]));
    // Adjacent runs are compared, because they share the machine's load.
    const ratios = current.map((ms, run) => ms / (old[run] ?? Number.NaN));
    return [
      figure(`this build, ${what}`, 'ms', 'lower', current),
      figure(`0.3.0, ${what}`, 'ms', 'lower', old),
      figure(`ratio, ${what}`, 'x', 'lower', ratios, RATIO_MAX),
    ];
  });
}

async function main(): Promise<number> {
  const { values } = parseArgs({
    options: {
      runs: { type: 'string', default: '7' },
      json: { type: 'boolean' },
      help: { type: 'boolean' },
    },
  });
  if (values.help === true) {
    process.stdout.write(USAGE);
    return 0;
  }
  const runs = Number(values.runs);
  if (!(Number.isInteger(runs) && runs > 0)) {
    process.stderr.write(`--runs needs a positive number\n${USAGE}`);
    return 2;
  }
  const helm = findHelm(4);
  const missing = [
    ...missingFor(4),
    ...((await hasCommit(RELEASE_0_3_0)) ? [] : ['the git history']),
  ];
  if (helm === undefined || missing.length > 0) {
    process.stderr.write(`this machine lacks ${missing.join(', ')}\n`);
    return 2;
  }
  const directory = mkdtempSync(join(tmpdir(), 'witan-helm-'));
  const kubernetes = new Kubernetes();
  const sides: Required<Side>[] = [];
  try {
    const builds = {
      current: await buildCheckout(directory),
      old: await buildCommit(directory, RELEASE_0_3_0),
    };
    await kubernetes.start();
    for (const [namespace, build] of Object.entries(builds)) {
      const installation = await Installation.start(join(directory, namespace), [build]);
      sides.push({ kubernetes, namespace, helm, installation });
      installation.provideImages(['registry.invalid/store:1']);
      await kubernetes.create({ kind: 'Namespace', metadata: { name: namespace } });
    }
    return tellFigures(await measure(sides, runs), values.json);
  } finally {
    await kubernetes.stop();
    for (const { installation } of sides) await installation.cluster.shutdown();
    rmSync(directory, { recursive: true });
  }
}

process.exitCode = await main();
