/**
 * The CPU time that three Coordinators and three Vault servers spend on a certificate. They take
 * turns on one machine, so each ratio compares measurements that are seconds apart.
 */
import type { Deployment } from '../../../../packages/devcluster/src/deployment.ts';
import { sleepMs } from '../../../../packages/devcluster/src/processes.ts';
import { figure, type Figure } from '../measure.ts';
import type { PodLine, PodLoad } from './mesh-pods-guest.ts';
import { startPods, withBuiltCluster } from './mesh-pods.ts';
import { cpuMsOf } from '../process-figures.ts';
import { VaultPki } from './vault-pki.ts';

/** Guards against regression: the measured ratios, with room for noise. */
const FIRST_RATIO_MAX = 1.4;
const RATE_RATIO_MIN = 0.5;
const RENEWAL_RATIO_MAX = 1.7;
/** The shortest interval that the renewal loop allows. */
const RENEW_MS = 500;
/** This many sidecars per loop renew about as often as the loops get first certificates. */
const SIDECARS_PER_LOOP = 4;

/** Durations and sizes of the measurements. */
export interface MeshPlan {
  readonly runs: number;
  readonly durationMs: number;
  readonly warmUpMs: number;
  /** Concurrent clients. */
  readonly concurrency: number;
  readonly progress: (text: string) => void;
}

/** The result of one measurement. */
export interface Cost {
  /** Certificates per second. */
  readonly rate: number;
  /** CPU time of all servers per certificate. */
  readonly cpuMs: number;
}

/** A period, in Unix milliseconds, and the CPU time that the servers used in it. */
export interface Span {
  readonly fromMs: number;
  readonly untilMs: number;
  readonly cpuMs: number;
}

/** Waits for the duration. */
export function spanOf(pids: readonly number[], durationMs: number): Promise<Span> {
  return spanDuring(pids, () => sleepMs(durationMs));
}

/** Runs the work. */
export async function spanDuring(
  pids: readonly number[],
  work: () => Promise<unknown>,
): Promise<Span> {
  const used = async (): Promise<number> =>
    (await Promise.all(pids.map(cpuMsOf))).reduce((sum, one) => sum + one, 0);
  const [before, fromMs] = [await used(), Date.now()];
  await work();
  return { fromMs, untilMs: Date.now(), cpuMs: (await used()) - before };
}

/** @param timesMs when certificates were received, also outside the span */
export function costOf({ fromMs, untilMs, cpuMs }: Span, timesMs: readonly number[]): Cost {
  const { length } = timesMs.filter((atMs) => atMs >= fromMs && atMs < untilMs);
  return { rate: (length / (untilMs - fromMs)) * 1000, cpuMs: cpuMs / length };
}

/** The times of the lines of one kind. */
export function timesOf(lines: readonly PodLine[], kind: PodLine['kind']): readonly number[] {
  return lines.flatMap((line) => (line.kind === kind ? [line.atMs] : []));
}

/** The cost of first certificates or, for sidecars, of renewals. */
export async function witanCost(
  deployment: Deployment,
  load: PodLoad,
  { warmUpMs, durationMs }: Pick<MeshPlan, 'warmUpMs' | 'durationMs'>,
): Promise<Cost> {
  const pods = await startPods(deployment, load);
  await pods.until(load.count, ({ kind }) => kind === 'issued');
  await sleepMs(warmUpMs);
  const pids = deployment.cluster.slots.map(({ pid }) => pid);
  const span = await spanOf(pids, durationMs);
  const lines = await pods.lines();
  await pods.stop();
  const failed = lines.find(({ kind }) => kind === 'failed');
  if (failed !== undefined) throw new Error(`a request failed: ${failed.detail}`);
  return costOf(span, timesOf(lines, load.kind === 'sidecars' ? 'renewed' : 'issued'));
}

/** @param isKept whether clients keep their connections and tokens */
async function vaultCost(vault: VaultPki, plan: MeshPlan, isKept: boolean): Promise<Cost> {
  const timesMs: number[] = [];
  const ended = new AbortController();
  const loop = async (_: unknown, first: number): Promise<void> => {
    for (let server = first; !ended.signal.aborted; server += 1) {
      const session = vault.session(server);
      do {
        await session.sign();
        timesMs.push(Date.now());
      } while (isKept && !ended.signal.aborted);
      session.close();
    }
  };
  const measure = async (): Promise<Span> => {
    // Compiled code needs little warm-up.
    await sleepMs(Math.min(plan.warmUpMs, 1_000));
    return await spanOf(vault.pids, plan.durationMs).finally(() => ended.abort());
  };
  const [span] = await Promise.all([measure(), ...Array.from({ length: plan.concurrency }, loop)]);
  return costOf(span, timesMs);
}

type Run = Readonly<Record<'first' | 'renewal' | 'vault' | 'vaultKept', Cost>>;

/** The costs, and their ratios with the targets. */
export function describeCosts(runs: readonly Run[]): readonly Figure[] {
  const rows = (name: string, key: keyof Run): readonly Figure[] => {
    const all = (part: keyof Cost): readonly number[] => runs.map((run) => run[key][part]);
    return [
      figure(`${name}: CPU`, 'ms', 'lower', all('cpuMs')),
      figure(`${name}: rate`, '/s', 'higher', all('rate')),
    ];
  };
  const first = runs.map((run) => run.first.cpuMs / run.vault.cpuMs);
  const rate = runs.map((run) => run.first.rate / run.vault.rate);
  const renewal = runs.map((run) => run.renewal.cpuMs / run.vaultKept.cpuMs);
  return [
    ...rows('Vault, login and certificate', 'vault'),
    ...rows('Vault, kept connection and token', 'vaultKept'),
    ...rows('Witan, first certificate', 'first'),
    ...rows('Witan, renewal', 'renewal'),
    figure('first certificate / Vault', '', 'lower', first, FIRST_RATIO_MAX),
    figure('first certificates per second / Vault', '', 'higher', rate, RATE_RATIO_MIN),
    figure('renewal / Vault with a kept connection', '', 'lower', renewal, RENEWAL_RATIO_MAX),
  ];
}

/** Starts both systems and measures them in turns. */
export async function costFigures(plan: MeshPlan): Promise<readonly Figure[]> {
  const { concurrency, progress } = plan;
  const loops = { kind: 'loops', count: concurrency } as const;
  const count = concurrency * SIDECARS_PER_LOOP;
  const sidecars = { kind: 'sidecars', count, renewMs: RENEW_MS } as const;
  const vault = new VaultPki();
  const measure = async (deployment: Deployment): Promise<readonly Figure[]> => {
    await vault.start();
    const runs: Run[] = [];
    for (let run = 1; run <= plan.runs; run += 1) {
      // The Coordinators stay warm after the first run.
      const times = run === 1 ? plan : { ...plan, warmUpMs: Math.min(plan.warmUpMs, 2_000) };
      const found = {
        first: await witanCost(deployment, loops, times),
        vault: await vaultCost(vault, plan, false),
        renewal: await witanCost(deployment, sidecars, { ...times, warmUpMs: times.warmUpMs / 2 }),
        vaultKept: await vaultCost(vault, { ...plan, durationMs: plan.durationMs / 2 }, true),
      };
      const each = Object.entries(found).map(([name, { cpuMs }]) => `${name} ${cpuMs.toFixed(1)}`);
      progress(`run ${run} of ${plan.runs}, CPU in ms: ${each.join(', ')}\n`);
      runs.push(found);
    }
    return describeCosts(runs);
  };
  try {
    return await withBuiltCluster(measure);
  } finally {
    await vault.stop();
  }
}
