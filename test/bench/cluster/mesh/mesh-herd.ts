/**
 * `npm run bench -- mesh --herd N`: what becomes of N clients that begin at the same moment, as
 * when a node pool comes back, beside the rate that the same processes reached just before.
 */
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { ProgramSpec } from '@witan/tee-sim';
import type { Deployment } from '../../../../packages/devcluster/src/deployment.ts';
import { DevClusterError } from '../../../../packages/devcluster/src/errors.ts';
import { LOAD_PROGRAM, readReferenceValues } from '../../../../packages/devcluster/src/harness.ts';
import { figure, type Figure } from '../measure.ts';
import type { HerdLine, HerdSettings } from './mesh-herd-guest.ts';
import { withBuiltCluster } from './mesh-pods.ts';

/** One process would be the bottleneck on more than one core. */
const PROCESSES = 2;
/** Over all processes, while the rate is measured. */
const LOOPS = 16;
/** From the launch of the processes until all of them run. */
const START_MS = 5_000;
/** Between the last request of the loops and the herd. */
const QUIET_MS = 3_000;
/** A client that has nothing by then has failed. */
const HERD_MS = 120_000;
/** All are served in the time that the rate implies, plus a quarter. */
const TIMES_EXPECTED_MAX = 1.25;
const ATTEMPTS_MAX = 2;

const HERD_PROGRAM: ProgramSpec = {
  ...LOAD_PROGRAM,
  name: 'herd',
  entry: 'test/bench/cluster/mesh/mesh-herd-guest.ts',
  files: [...LOAD_PROGRAM.files, 'test/bench/cluster'],
};

/** What is measured. */
export interface HerdPlan {
  readonly herd: number;
  readonly warmUpMs: number;
  /** For the rate. */
  readonly durationMs: number;
  readonly progress: (text: string) => void;
}

/** Starts a cluster, lets the herd come, and stops the cluster. */
export function herdFigures(plan: HerdPlan): Promise<readonly Figure[]> {
  return withBuiltCluster(async (deployment) => {
    const { cluster } = deployment;
    const rateFromMs = Date.now() + START_MS + plan.warmUpMs;
    const rateUntilMs = rateFromMs + plan.durationMs;
    const herdAtMs = rateUntilMs + QUIET_MS;
    const settings: HerdSettings = {
      endpoints: cluster.endpoints,
      coordinators: (await readReferenceValues(cluster)).coordinators,
      workload: 'orders',
      loops: LOOPS / PROCESSES,
      loopsUntilMs: rateUntilMs,
      herd: Math.ceil(plan.herd / PROCESSES),
      herdAtMs,
      herdUntilMs: herdAtMs + HERD_MS,
    };
    const lines = await runGuests(deployment, settings);
    const found = summarisedHerd(lines, { rateFromMs, rateUntilMs, herdAtMs });
    for (const [error, count] of Object.entries(found.errors)) {
      plan.progress(`  ${count} clients saw last: ${error}\n`);
    }
    return describeHerd(found);
  }, HERD_PROGRAM);
}

async function runGuests(
  deployment: Deployment,
  settings: HerdSettings,
): Promise<readonly HerdLine[]> {
  const { cluster } = deployment;
  const document = await deployment.initdata(settings.workload);
  const outputs = Array.from({ length: PROCESSES }, async (_, at) => {
    const base = join(cluster.layout.directory, `herd-${at}`);
    await writeFile(`${base}.json`, JSON.stringify(settings));
    const { guestId } = await cluster.tee.launch({
      tee: 'snp',
      program: HERD_PROGRAM,
      initdata: document,
      chip: 'chip-herd',
      args: [`${base}.json`],
      stdoutPath: `${base}.out`,
      stderrPath: `${base}.err`,
    });
    const { exitCode } = await cluster.tee.wait(guestId);
    if (exitCode !== 0) {
      const found = (await readFile(`${base}.err`, 'utf8')).slice(0, 500);
      const fields = { expected: 'clients that come to their end', found };
      throw new DevClusterError('DEVCLUSTER_STEP_FAILED', 'the clients have failed', { fields });
    }
    return await readFile(`${base}.out`, 'utf8');
  });
  return (await Promise.all(outputs))
    .flatMap((text) => text.split('\n'))
    .flatMap((line) => (line.startsWith('{') ? [JSON.parse(line) as HerdLine] : []));
}

/** What became of a herd. */
export interface HerdFound {
  /** Certificates a second, before it came. */
  readonly rate: number;
  readonly served: number;
  readonly failed: number;
  /** Until all were served; Infinity where some were not. */
  readonly seconds: number;
  /** What the rate implies for all that came. */
  readonly expectedSeconds: number;
  readonly attemptsMean: number;
  readonly attemptsMost: number;
  /** What failed last, before a client was served or in the end, and for how many. */
  readonly errors: Readonly<Record<string, number>>;
}

/** What the lines of all processes say. */
export function summarisedHerd(
  lines: readonly HerdLine[],
  times: {
    readonly rateFromMs: number;
    readonly rateUntilMs: number;
    readonly herdAtMs: number;
  },
): HerdFound {
  const { rateFromMs, rateUntilMs, herdAtMs } = times;
  const inSpan = lines.filter(
    ({ part, served, atMs }) =>
      part === 'loop' && served && atMs >= rateFromMs && atMs < rateUntilMs,
  );
  const rate = (inSpan.length / (rateUntilMs - rateFromMs)) * 1000;
  const herd = lines.filter(({ part }) => part === 'herd');
  const served = herd.filter((line) => line.served);
  const lastMs = Math.max(...served.map(({ atMs }) => atMs));
  const attempts = herd.map((line) => line.attempts);
  const errors: Record<string, number> = {};
  for (const { error } of herd) if (error !== '') errors[error] = (errors[error] ?? 0) + 1;
  return {
    rate,
    served: served.length,
    failed: herd.length - served.length,
    seconds: served.length < herd.length ? Infinity : (lastMs - herdAtMs) / 1000,
    expectedSeconds: herd.length / rate,
    attemptsMean: attempts.reduce((sum, count) => sum + count, 0) / herd.length,
    attemptsMost: Math.max(...attempts),
    errors,
  };
}

function describeHerd(found: HerdFound): readonly Figure[] {
  const { rate, served, failed, seconds, expectedSeconds } = found;
  const most = TIMES_EXPECTED_MAX * expectedSeconds;
  return [
    figure('certificates, before the herd', '/s', 'higher', [rate]),
    figure('clients at one moment, served', '', 'higher', [served]),
    figure('failed', '', 'lower', [failed], 0),
    figure('expected from the rate', 's', 'lower', [expectedSeconds]),
    figure('until all were served', 's', 'lower', [seconds], Math.round(most * 10) / 10),
    figure('attempts, mean', '', 'lower', [found.attemptsMean]),
    figure('attempts, most', '', 'lower', [found.attemptsMost], ATTEMPTS_MAX),
  ];
}
