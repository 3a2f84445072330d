/**
 * The cost of updating one application, in a cluster and in one of a tenth of its size. The update
 * revokes the application's certificates, and one other application calls it.
 */
import { hash } from 'node:crypto';
import { readFile, writeFile } from 'node:fs/promises';
import type { Deployment } from '../../../../packages/devcluster/src/deployment.ts';
import { sleepMs } from '../../../../packages/devcluster/src/processes.ts';
import { figure, type Figure } from '../measure.ts';
import { spanDuring, spanOf, timesOf, type MeshPlan } from './mesh-cost.ts';
import { startPods, withBuiltCluster, type Pods } from './mesh-pods.ts';

const SCALE = 10;
const CPU_RATIO_MAX = 2;
const REVOCATION_MS_MAX = 2_500;
/** The application that changes. */
export const UPDATED = 'app-0';
/** The one that calls it. */
export const CALLER = 'app-1';
/** Replicas still work for a moment after the last renewal. */
const TAIL_MS = 500;

/** The size of a cluster. */
export interface Size {
  readonly applications: number;
  readonly podsEach: number;
}

/** One update. */
export interface Update {
  /** Of all replicas, beyond what they use when idle. */
  readonly cpuMs: number;
  /** From the start of `witan set` until the application and its caller have the CRL. */
  readonly revokedMs: number;
  readonly otherRenewals: number;
}

/** Writes a manifest in which each application calls the one before it. @returns its path */
export async function writeManifest(
  { manifestFile }: Deployment,
  names: readonly string[],
  runs: readonly number[],
): Promise<string> {
  const base = JSON.parse(await readFile(manifestFile, 'utf8')) as {
    readonly workloads: { readonly orders: { readonly referenceValues: readonly object[] } };
  };
  const each = (make: (name: string, at: number) => object): object =>
    Object.fromEntries(names.map((name, at) => [name, make(name, at)]));
  const [values] = base.workloads.orders.referenceValues;
  // Replacing an entry revokes the certificates, and the pods still match the other one.
  const versions = (name: string): string[] =>
    name === UPDATED ? [name, ...runs.map(String)] : [name];
  const workloads = each((name) => ({
    application: name,
    dnsNames: [name],
    referenceValues: versions(name).map((text) => ({ ...values, hostData: hash('sha256', text) })),
  }));
  const calls = (at: number): string[] => (at === 0 ? [] : [`${names[at - 1]}:80`]);
  const mesh = {
    workloads: each((namespace, at) => ({ namespace, address: at + 1, callsPods: calls(at) })),
  };
  const file = `${manifestFile}.next`;
  await writeFile(file, JSON.stringify({ ...base, workloads, mesh }));
  return file;
}

async function update(
  deployment: Deployment,
  file: string,
  pods: Pods,
  { podsEach }: Size,
  { durationMs }: MeshPlan,
): Promise<Update> {
  const pids = deployment.cluster.slots.map(({ pid }) => pid);
  const before = await spanOf(pids, durationMs / 2);
  const fromMs = Date.now();
  const all = (wanted: string, ...names: readonly string[]) =>
    pods.until(
      podsEach * names.length,
      ({ kind, atMs, detail }) => kind === wanted && atMs >= fromMs && names.includes(detail),
    );
  const span = await spanDuring(pids, async () => {
    await deployment.set(file);
    await all('renewed', UPDATED);
    await sleepMs(TAIL_MS);
  });
  const after = await spanOf(pids, durationMs / 2);
  const idleMs = ((before.cpuMs + after.cpuMs) / durationMs) * (span.untilMs - span.fromMs);
  const revokedMs = (await all('told', UPDATED, CALLER)).atMs - fromMs;
  const others = (await pods.lines()).filter(({ detail }) => detail !== UPDATED);
  return {
    cpuMs: span.cpuMs - idleMs,
    revokedMs,
    otherRenewals: timesOf(others, 'renewed').length,
  };
}

function measure(size: Size, plan: MeshPlan): Promise<readonly Update[]> {
  return withBuiltCluster(async (deployment) => {
    const names = Array.from({ length: size.applications }, (_, at) => `app-${at}`);
    await deployment.set(await writeManifest(deployment, names, [-1]));
    const count = size.applications * size.podsEach;
    const pods = await startPods(deployment, { kind: 'sidecars', count, workloads: names });
    await pods.until(count, ({ kind }) => kind === 'issued');
    await sleepMs(plan.warmUpMs);
    const updates: Update[] = [];
    for (let run = 0; run <= plan.runs; run += 1) {
      const file = await writeManifest(deployment, names, [run]);
      updates.push(await update(deployment, file, pods, size, plan));
      plan.progress(`${count} sidecars: ${JSON.stringify(updates.at(-1))}\n`);
    }
    const failed = (await pods.lines()).find(({ kind }) => kind === 'failed');
    await pods.stop();
    if (failed !== undefined) throw new Error(`a request failed: ${failed.detail}`);
    // The first update warms up the code.
    return updates.slice(1);
  });
}

/** The figures of both clusters, with their targets. */
export function describeUpdates(small: readonly Update[], large: readonly Update[]): Figure[] {
  const all = (runs: readonly Update[], key: keyof Update): number[] => runs.map((run) => run[key]);
  // Noise can exceed the cost of an update, which must not pass as a low ratio.
  const ratios = large.map(({ cpuMs }, at) => {
    const other = small[at]?.cpuMs ?? 0;
    return cpuMs > 0 && other > 0 ? cpuMs / other : Infinity;
  });
  const most = (key: keyof Update): number[] => [Math.max(...all([...small, ...large], key))];
  return [
    figure('update: CPU, small cluster', 'ms', 'lower', all(small, 'cpuMs')),
    figure(`update: CPU, ${SCALE} times the size`, 'ms', 'lower', all(large, 'cpuMs')),
    figure('update: ratio of CPU', '', 'lower', ratios, CPU_RATIO_MAX),
    figure('update: slowest revocation', 'ms', 'lower', most('revokedMs'), REVOCATION_MS_MAX),
    figure('update: renewals of other applications', '', 'lower', most('otherRenewals'), 0),
  ];
}

/** @param size of the larger cluster */
export async function updateFigures(size: Size, plan: MeshPlan): Promise<readonly Figure[]> {
  const small = await measure({ ...size, applications: size.applications / SCALE }, plan);
  return describeUpdates(small, await measure(size, plan));
}
