/** Thousands of connected sidecars: their cost, a rotation, a failover and an outage. */
import type { Deployment } from '../../../../packages/devcluster/src/deployment.ts';
import { statusesOf } from '../../../../packages/devcluster/src/harness.ts';
import { sleepMs } from '../../../../packages/devcluster/src/processes.ts';
import { figure, type Figure } from '../measure.ts';
import { spanOf, timesOf, type MeshPlan } from './mesh-cost.ts';
import { startPods, termOf, withBuiltCluster, type Pods } from './mesh-pods.ts';
import type { PodLine } from './mesh-pods-guest.ts';
import { cpuMsOf, residentBytesOf } from '../process-figures.ts';

const MIB = 2 ** 20;
/** The memory limit that `witan install` sets. */
const MEMORY_MIB_MAX = 1_024;
/** Time for the survivors to notice that the leader is gone. */
const NOTICE_MS = 3_000;
/** For the third of 5,000 sidecars that a leader has. */
const RECONNECTED_SECONDS_MAX = 50;
/** Longer than a sidecar waits for the response to a keepalive ping. */
const OUTAGE_MS = 25_000;
/** Renewals before the growth of memory is measured. */
const GROWTH_FROM = 1_000;

async function residentMib(pids: readonly number[], kind?: 'VmHWM'): Promise<readonly number[]> {
  return await Promise.all(pids.map(async (pid) => (await residentBytesOf(pid, kind)) / MIB));
}

function sum(values: readonly number[]): number {
  return values.reduce((total, one) => total + one, 0);
}

async function lostSince(pods: Pods, fromMs: number): Promise<readonly PodLine[]> {
  return (await pods.lines()).filter(({ kind, atMs }) => kind === 'lost' && atMs >= fromMs);
}

/** Every sidecar is told of a new mesh CA, and renews. */
async function update(deployment: Deployment, pods: Pods, count: number): Promise<Figure[]> {
  const { witan, ownerKeyFile, options } = deployment;
  const [term, fromMs] = [await termOf(deployment), Date.now()];
  await witan(['rotate', 'mesh-ca', 'prepare', '--owner-key', ownerKeyFile, ...options]);
  const last = await pods.until(count, ({ kind }) => kind === 'renewed');
  const elections = (await termOf(deployment)) - term;
  const lost = await lostSince(pods, fromMs);
  return [
    figure('rotation: all renewed', 's', 'lower', [(last.atMs - fromMs) / 1000]),
    figure('rotation: connections lost', '', 'lower', [lost.length]),
    figure('rotation: elections', '', 'lower', [elections], 0),
  ];
}

/** Waits until every connection lost since `fromMs` is replaced. @returns when the last one was */
async function untilReconnected(pods: Pods, fromMs: number): Promise<number> {
  let [moved, lastMs] = [0, fromMs];
  while (moved < (await lostSince(pods, fromMs)).length) {
    moved = (await lostSince(pods, fromMs)).length;
    lastMs = (await pods.until(moved, (it) => it.kind === 'connected' && it.atMs >= fromMs)).atMs;
  }
  return lastMs;
}

/** The leader is killed and stays away, so two replicas hold all connections. */
async function failover(deployment: Deployment, pods: Pods): Promise<Figure[]> {
  const { cluster } = deployment;
  const [status] = await statusesOf(cluster);
  const leader = cluster.slot(status?.leader ?? '');
  const survivors = cluster.slots.filter(({ slot }) => slot !== leader.slot).map(({ pid }) => pid);
  const usedMs = async (): Promise<number> => sum(await Promise.all(survivors.map(cpuMsOf)));
  const [beforeMs, fromMs] = [await usedMs(), Date.now()];
  await cluster.killSlot(leader.slot);
  await sleepMs(NOTICE_MS);
  const lastMs = await untilReconnected(pods, fromMs);
  const lost = await lostSince(pods, fromMs);
  const others = lost.filter(({ detail }) => detail !== leader.address);
  const cpuSeconds = ((await usedMs()) - beforeMs) / 1000;
  const peak = Math.max(...(await residentMib(survivors, 'VmHWM')));
  return [
    figure('failover: sidecars of the leader', '', 'higher', [lost.length - others.length], 1),
    figure('failover: other connections lost', '', 'lower', [others.length]),
    figure(
      'failover: all connected again',
      's',
      'lower',
      [(lastMs - fromMs) / 1000],
      RECONNECTED_SECONDS_MAX,
    ),
    figure('failover: CPU of both survivors', 's', 'lower', [cpuSeconds]),
    figure('failover: peak memory of a survivor', 'MiB', 'lower', [peak], MEMORY_MIB_MAX),
  ];
}

/** Runs each step once. */
export function sidecarFigures(count: number, plan: MeshPlan): Promise<readonly Figure[]> {
  return withBuiltCluster(async (deployment) => {
    const pids = deployment.cluster.slots.map(({ pid }) => pid);
    const [before, fromMs] = [await residentMib(pids), Date.now()];
    const pods = await startPods(deployment, { kind: 'sidecars', count });
    const last = await pods.until(count, ({ kind }) => kind === 'issued');
    plan.progress(`${count} sidecars started in ${(last.atMs - fromMs) / 1000} s\n`);
    const idle = await spanOf(pids, plan.durationMs);
    const resident = await residentMib(pids);
    const lines = await pods.lines();
    const connected = timesOf(lines, 'connected').length - timesOf(lines, 'lost').length;
    const eachKib = ((sum(resident) - sum(before)) * 1024) / count;
    const figures = [
      figure('connected sidecars', '', 'higher', [connected], count),
      figure('memory of a replica without sidecars', 'MiB', 'lower', before),
      figure('memory of a replica with sidecars', 'MiB', 'lower', resident),
      figure('memory per sidecar', 'KiB', 'lower', [eachKib]),
      figure('idle CPU of all replicas', 'cores', 'lower', [idle.cpuMs / plan.durationMs]),
      ...(await update(deployment, pods, count)),
      ...(await failover(deployment, pods)),
    ];
    const failed = timesOf(await pods.lines(), 'failed').length;
    await pods.stop();
    return [...figures, figure('failed requests of sidecars', '', 'lower', [failed], 0)];
  });
}

/** Two of three replicas are paused, so every sidecar loses its connection. */
export function outageFigures(count: number): Promise<readonly Figure[]> {
  return withBuiltCluster(async (deployment) => {
    const { cluster } = deployment;
    const pods = await startPods(deployment, { kind: 'sidecars', count });
    await pods.until(count, ({ kind }) => kind === 'issued');
    const [paused, fromMs] = [cluster.slots.slice(1), Date.now()];
    for (const { slot } of paused) await cluster.signalSlot(slot, 'SIGSTOP');
    await sleepMs(OUTAGE_MS);
    for (const { slot } of paused) await cluster.signalSlot(slot, 'SIGCONT');
    const resumedMs = Date.now();
    const lastMs = await untilReconnected(pods, fromMs);
    const lost = await lostSince(pods, fromMs);
    await pods.stop();
    return [
      figure('outage: connections lost', '', 'lower', [lost.length]),
      figure('outage: all connected again', 's', 'lower', [(lastMs - resumedMs) / 1000]),
    ];
  });
}

/** The growth of two replicas' memory while the third stays away. */
export function absentFigures({ warmUpMs, durationMs }: MeshPlan): Promise<Figure> {
  return withBuiltCluster(async ({ cluster }) => {
    const [absent, ...survivors] = cluster.slots;
    const pids = survivors.map(({ pid }) => pid);
    await cluster.killSlot(absent?.slot ?? '');
    await sleepMs(warmUpMs);
    const before = await residentMib(pids);
    await sleepMs(durationMs);
    const grown = (await residentMib(pids)).map((mib, at) => mib - (before[at] ?? 0));
    return figure('absent replica: growth of the others', 'MiB', 'lower', grown);
  });
}

/** The growth of the replicas' memory over a number of renewals. */
export function growthFigures(renewals: number): Promise<Figure> {
  return withBuiltCluster(async (deployment) => {
    const pids = deployment.cluster.slots.map(({ pid }) => pid);
    const pods = await startPods(deployment, { kind: 'sidecars', count: 128, renewMs: 500 });
    await pods.until(GROWTH_FROM, ({ kind }) => kind === 'renewed');
    const before = await residentMib(pids);
    await pods.until(GROWTH_FROM + renewals, ({ kind }) => kind === 'renewed');
    const after = await residentMib(pids);
    await pods.stop();
    const grown = after.map((mib, at) => ((mib - (before[at] ?? 0)) * MIB) / renewals);
    return figure('resident memory per renewal', 'bytes', 'lower', grown);
  });
}
