/**
 * Pods arrive at three times the rate that the cluster can serve. The replicas' CPU time is
 * limited, because the same machine could not otherwise generate that load.
 */
import type { Deployment } from '../../../../packages/devcluster/src/deployment.ts';
import { statusesOf } from '../../../../packages/devcluster/src/harness.ts';
import { sleepMs } from '../../../../packages/devcluster/src/processes.ts';
import { limitCpu } from '../cpu-limit.ts';
import { figure, percentile, type Figure } from '../measure.ts';
import { costOf, spanOf, timesOf, witanCost, type MeshPlan, type Span } from './mesh-cost.ts';
import type { PodLine } from './mesh-pods-guest.ts';
import { startPods, termOf, withBuiltCluster } from './mesh-pods.ts';

const OVERLOAD = 3;
const THROUGHPUT_MIN = 0.9;
const DEFERRAL_MS_MAX = 1_000;
/** A throttled replica can miss a ping. A real pod then retries. */
const FAILED_PER_RUN_MAX = 2;
/** Time for the queues to fill. */
const RAMP_MS = 4_000;
const OWNER_INTERVAL_MS = 2_000;

/** What happened to the pods of one run. */
export interface Overloaded {
  readonly rate: number;
  /** Pods that failed at any time, or started in the span and got no answer. */
  readonly failed: number;
  readonly deferralMs: number;
  readonly certificateMs: number;
}

/** @param offered pods per second */
export function summariseOverload(
  lines: readonly PodLine[],
  span: Span,
  offered: number,
): Overloaded {
  const started = lines.filter(({ sentMs }) => sentMs >= span.fromMs && sentMs < span.untilMs);
  const latencies = (wanted: PodLine['kind']): readonly number[] =>
    started.flatMap(({ kind, sentMs, atMs }) => (kind === wanted ? [atMs - sentMs] : []));
  const [issued, deferred] = [latencies('issued'), latencies('deferred')];
  // Each of the two processes may start one pod just outside the span.
  const expected = Math.floor((offered * (span.untilMs - span.fromMs)) / 1000) - 2;
  const unanswered = Math.max(0, expected - started.length);
  return {
    rate: costOf(span, timesOf(lines, 'issued')).rate,
    failed: timesOf(lines, 'failed').length + unanswered,
    deferralMs: percentile(deferred, 0.99),
    certificateMs: percentile(issued, 0.99),
  };
}

/** An owner attests all replicas, repeatedly. @returns the longest time that it took */
async function slowestStatusMs({ cluster }: Deployment, durationMs: number): Promise<number> {
  let slowestMs = 0;
  for (const untilMs = Date.now() + durationMs; Date.now() < untilMs;) {
    const startedMs = Date.now();
    const isWhole = (await statusesOf(cluster)).length === cluster.slots.length;
    slowestMs = Math.max(slowestMs, isWhole ? Date.now() - startedMs : Infinity);
    await sleepMs(OWNER_INTERVAL_MS);
  }
  return slowestMs;
}

async function oneRun(deployment: Deployment, plan: MeshPlan) {
  const pids = deployment.cluster.slots.map(({ pid }) => pid);
  const loops = { kind: 'loops', count: 2 * plan.concurrency } as const;
  const { rate: capacity } = await witanCost(deployment, loops, { ...plan, warmUpMs: RAMP_MS });
  const term = await termOf(deployment);
  const offered = OVERLOAD * capacity;
  const pods = await startPods(deployment, { kind: 'arrivals', count: offered });
  await pods.until(1, ({ kind }) => kind === 'issued');
  await sleepMs(RAMP_MS);
  const span = await spanOf(pids, plan.durationMs);
  const ownerMs = await slowestStatusMs(deployment, RAMP_MS);
  const lines = await pods.lines();
  await pods.stop();
  const found = summariseOverload(lines, span, offered);
  const errors = [
    ...new Set(lines.flatMap(({ kind, detail }) => (kind === 'failed' ? [detail] : []))),
  ];
  plan.progress(`${JSON.stringify({ capacity, ...found, errors })}\n`);
  return { ...found, capacity, ownerMs, elections: (await termOf(deployment)) - term };
}

/** Measures the capacity, and then the overload. */
export function overloadFigures(cpuShare: number, plan: MeshPlan): Promise<readonly Figure[]> {
  return withBuiltCluster(async (deployment) => {
    const loops = { kind: 'loops', count: plan.concurrency } as const;
    await witanCost(deployment, loops, { ...plan, durationMs: 0 });
    const pids = deployment.cluster.slots.map(({ pid }) => pid);
    const { method, lift } = limitCpu(pids, cpuShare);
    const runs: Awaited<ReturnType<typeof oneRun>>[] = [];
    try {
      while (runs.length < plan.runs) runs.push(await oneRun(deployment, plan));
    } finally {
      lift();
    }
    const all = (key: keyof (typeof runs)[number]) => runs.map((run) => run[key]);
    const total = (key: 'failed' | 'elections') => [all(key).reduce((sum, one) => sum + one)];
    const shares = runs.map(({ rate, capacity }) => rate / capacity);
    return [
      figure(
        `capacity, ${cpuShare} cores per replica (${method})`,
        '/s',
        'higher',
        all('capacity'),
      ),
      figure(`throughput at ${OVERLOAD} times that load`, '', 'higher', shares, THROUGHPUT_MIN),
      figure('p99 until told when to retry', 'ms', 'lower', all('deferralMs'), DEFERRAL_MS_MAX),
      figure('p99 until an admitted pod is served', 'ms', 'lower', all('certificateMs')),
      figure(
        'pods that failed, all runs',
        '',
        'lower',
        total('failed'),
        FAILED_PER_RUN_MAX * plan.runs,
      ),
      figure('slowest status request of an owner', 'ms', 'lower', all('ownerMs')),
      figure('elections, all runs', '', 'lower', total('elections'), 0),
    ];
  });
}
