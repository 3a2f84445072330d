/**
 * `npm run bench -- mesh --herd N`: what becomes of N clients that begin at the same moment, as
 * when a node pool comes back, beside the rate that the same processes reached just before.
 */
import { OPERATION_MS } from '../many-pods.ts';
import { figure, type Figure } from '../measure.ts';
import type { PodLine } from './mesh-pods-guest.ts';
import { PROCESSES, startPods, withBuiltCluster } from './mesh-pods.ts';

/** Over all processes, while the rate is measured. */
const LOOPS = 16;
/** From the launch of the processes until all of them run. */
const START_MS = 5_000;
/** Between the last request of the loops and the herd. */
const QUIET_MS = 3_000;
/** All are served in the time that the rate implies, plus a quarter. */
const TIMES_EXPECTED_MAX = 1.25;
const ATTEMPTS_MAX = 2;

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
    const rateFromMs = Date.now() + START_MS + plan.warmUpMs;
    const rateUntilMs = rateFromMs + plan.durationMs;
    const herdAtMs = rateUntilMs + QUIET_MS;
    const count = PROCESSES * Math.ceil(plan.herd / PROCESSES);
    const pods = await startPods(deployment, {
      kind: 'herd',
      count,
      atMs: herdAtMs,
      loops: LOOPS / PROCESSES,
      loopsUntilMs: rateUntilMs,
    });
    await pods.until(
      count,
      ({ sentMs }) => sentMs === herdAtMs,
      herdAtMs - Date.now() + 2 * OPERATION_MS,
    );
    const lines = await pods.lines();
    await pods.stop();
    const found = summarisedHerd(lines, { rateFromMs, rateUntilMs, herdAtMs });
    for (const [error, count] of Object.entries(found.errors)) {
      plan.progress(`  ${count} clients saw last: ${error}\n`);
    }
    return describeHerd(found);
  });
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
  lines: readonly PodLine[],
  times: {
    readonly rateFromMs: number;
    readonly rateUntilMs: number;
    readonly herdAtMs: number;
  },
): HerdFound {
  const { rateFromMs, rateUntilMs, herdAtMs } = times;
  const inSpan = lines.filter(
    ({ kind, atMs }) => kind === 'issued' && atMs >= rateFromMs && atMs < rateUntilMs,
  );
  const rate = (inSpan.length / (rateUntilMs - rateFromMs)) * 1000;
  const herd = lines.filter(({ sentMs }) => sentMs === herdAtMs);
  const served = herd.filter(({ kind }) => kind === 'issued');
  const lastMs = Math.max(...served.map(({ atMs }) => atMs));
  const attempts = herd.map((line) => line.attempts ?? 0);
  const errors: Record<string, number> = {};
  for (const { detail } of herd) if (detail !== '') errors[detail] = (errors[detail] ?? 0) + 1;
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
