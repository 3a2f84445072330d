/** The measurements of `--compare`. Each runs on a new cluster of either version. */
import { once } from 'node:events';
import { connect, createServer, type AddressInfo } from 'node:net';
import { pipeline } from 'node:stream';
import type { Deployment } from '../../../../packages/devcluster/src/deployment.ts';
import { waitForStatuses } from '../../../../packages/devcluster/src/harness.ts';
import { sleepMs } from '../../../../packages/devcluster/src/processes.ts';
import type { ProgramSpec } from '@witan/tee-sim';
import { residentBytesOf } from '../process-figures.ts';
import { spanDuring, spanOf, timesOf } from './mesh-cost.ts';
import type { PodLine } from './mesh-pods-guest.ts';
import { startPods, termOf, type Pods } from './mesh-pods.ts';
import { CALLER, UPDATED, writeManifest } from './mesh-update.ts';

/** Longer than a replica defers a pod. */
const STALL_MS = 25_000;
/** Longer than a pod waits between a change and its renewal. */
const QUIET_MS = 2_500;
/** The last pods of 0.3.0 back off for minutes before they find a second replica. */
const MOST = 0.99;
const IDLE_CHECKS = 4;
const UPGRADED_PODS = 10;

/** What to measure, and at which size. */
export interface ReleasePlan {
  readonly rows: readonly string[];
  readonly applications: number;
  /** For the rows `upgrade` and `failover`. */
  readonly pods: number;
  /** For the rows `capacity` and `rotation`. */
  readonly sidecars: number;
  readonly upgrades: number;
  readonly memoryMib: number;
  readonly skipsRelease: boolean;
  readonly progress: (text: string) => void;
}

/** A running cluster, and the pods of the same version. */
export interface Stage {
  readonly deployment: Deployment;
  readonly program: ProgramSpec;
  readonly plan: ReleasePlan;
  /** Whether an update renews the pods of other applications too. */
  readonly renewsAll: boolean;
  readonly found: (name: Quantity, value: number) => void;
}

/** A measured value. */
export type Quantity =
  | 'upgradeMs'
  | 'renewals'
  | 'checkBytes'
  | 'held'
  | 'peakMib'
  | 'failoverSeconds'
  | 'elections'
  | 'rotationSeconds';

function namesOf({ applications }: ReleasePlan): readonly string[] {
  return Array.from({ length: applications }, (_, at) => `app-${at}`);
}

async function setVersions({ deployment, plan }: Stage, ...versions: number[]): Promise<void> {
  await deployment.set(await writeManifest(deployment, namesOf(plan), versions));
}

/** The pods that have all their connections, and would be told of a change at once. */
function heldIn(lines: readonly PodLine[]): number {
  return timesOf(lines, 'held').length - timesOf(lines, 'unheld').length;
}

/** @returns the number of held pods, once it has reached `wanted` or has stopped growing */
async function untilHeld(pods: Pods, wanted: number): Promise<number> {
  for (let [most, grownMs] = [0, Date.now()]; ; await sleepMs(250)) {
    const held = heldIn(await pods.lines());
    if (held > most) [most, grownMs] = [held, Date.now()];
    if (held >= wanted || Date.now() - grownMs > STALL_MS) return held;
  }
}

async function startMesh({ deployment, program, plan }: Stage, count: number): Promise<Pods> {
  const load = { kind: 'sidecars', count, workloads: namesOf(plan) } as const;
  const pods = await startPods(deployment, load, program);
  await pods.until(count, ({ kind }) => kind === 'issued');
  await untilHeld(pods, count * MOST);
  return pods;
}

/** Returns when the pods have noticed. */
async function killLeader({ cluster }: Deployment, pods: Pods) {
  const [status] = await waitForStatuses(cluster, 'a leader', ([one]) => Boolean(one?.leader));
  const others = cluster.slots.filter(({ slot }) => slot !== status?.leader);
  const killedMs = Date.now();
  await cluster.killSlot(status?.leader ?? '');
  await pods.until(1, ({ kind, atMs }) => kind === 'lost' && atMs >= killedMs);
  await sleepMs(QUIET_MS);
  return { killedMs, survivors: others.map(({ pid }) => pid) };
}

/** When the number of held pods last rose to `wanted`; NaN if it is lower at the end. */
export function heldAgainAt(lines: readonly PodLine[], wanted: number): number {
  let [held, reachedMs] = [0, Number.NaN];
  for (const { kind, atMs } of lines) {
    if (kind === 'unheld') held -= 1;
    if (kind === 'held' && (held += 1) === wanted) reachedMs = atMs;
  }
  return held >= wanted ? reachedMs : Number.NaN;
}

/** As `witan helm upgrade` does, adds the new version and then retires the old one. */
async function upgrade(stage: Stage, pods: Pods): Promise<void> {
  const pids = stage.deployment.cluster.slots.map(({ pid }) => pid);
  const renewals = async (): Promise<readonly number[]> => timesOf(await pods.lines(), 'renewed');
  const before = await spanOf(pids, QUIET_MS);
  const span = await spanDuring(pids, async () => {
    for (const versions of [[1, 2], [2]]) {
      const fromMs = Date.now();
      await setVersions(stage, ...versions);
      // A busy cluster pauses between renewals, so silence alone does not mark the end.
      const count = stage.renewsAll ? stage.plan.pods : 1;
      await pods.until(count, ({ kind, atMs }) => kind === 'renewed' && atMs >= fromMs);
      while (Date.now() - Math.max(...(await renewals())) < QUIET_MS) await sleepMs(250);
    }
  });
  const after = await spanOf(pids, QUIET_MS);
  const idleMs = (Math.min(before.cpuMs, after.cpuMs) / QUIET_MS) * (span.untilMs - span.fromMs);
  stage.found('upgradeMs', span.cpuMs - idleMs);
  stage.found('renewals', (await renewals()).length);
}

/** A cluster that both versions can serve. */
export async function ordinaryCluster(stage: Stage): Promise<void> {
  const { deployment, plan } = stage;
  // An upgrade without pods warms up the code.
  for (const versions of [[0], [0, 1], [1]]) await setVersions(stage, ...versions);
  const pods = await startMesh(stage, plan.pods);
  if (plan.rows.includes('upgrade')) await upgrade(stage, pods);
  if (plan.rows.includes('failover')) {
    const wanted = Math.ceil(plan.pods * MOST);
    await untilHeld(pods, wanted);
    const { killedMs } = await killLeader(deployment, pods);
    await untilHeld(pods, wanted);
    stage.found('failoverSeconds', (heldAgainAt(await pods.lines(), wanted) - killedMs) / 1000);
  }
  await pods.stop();
}

/** A cluster at the limit of its memory. */
export async function fullCluster(stage: Stage): Promise<void> {
  const { deployment, plan, found } = stage;
  const { witan, ownerKeyFile, options } = deployment;
  await setVersions(stage, 0);
  const pods = await startMesh(stage, plan.sidecars);
  if (plan.rows.includes('rotation')) {
    const [term, fromMs] = [await termOf(deployment), Date.now()];
    await witan(['rotate', 'mesh-ca', 'prepare', '--owner-key', ownerKeyFile, ...options]);
    const last = await pods.until(plan.sidecars, ({ kind }) => kind === 'renewed');
    found('elections', (await termOf(deployment)) - term);
    found('rotationSeconds', (last.atMs - fromMs) / 1000);
  }
  if (plan.rows.includes('capacity')) {
    const { survivors } = await killLeader(deployment, pods);
    await untilHeld(pods, plan.sidecars);
    // A full replica says so only in its response.
    await sleepMs(QUIET_MS);
    found('held', heldIn(await pods.lines()));
    const peaks = await Promise.all(survivors.map((pid) => residentBytesOf(pid, 'VmHWM')));
    found('peakMib', Math.max(...peaks) / 2 ** 20);
  }
  await pods.stop();
}

/** Two applications. Each upgrade of one revokes its pods' certificates, and the other is idle. */
export async function agedCluster(given: Stage): Promise<void> {
  const stage = { ...given, plan: { ...given.plan, applications: 2 } };
  const { deployment, program, plan } = stage;
  await setVersions(stage, 0);
  const load = { kind: 'sidecars', count: UPGRADED_PODS, workloads: [UPDATED] } as const;
  const pods = await startPods(deployment, load, program);
  await pods.until(UPGRADED_PODS, ({ kind }) => kind === 'issued');
  for (let version = 1; version <= plan.upgrades; version += 1) {
    await setVersions(stage, version);
    await pods.until(version * UPGRADED_PODS, ({ kind }) => kind === 'renewed');
  }
  await pods.stop();
  stage.found('checkBytes', await bytesOfCheck(stage));
}

/** Counts both directions at a relay to each replica. */
async function bytesOfCheck({ deployment, program }: Stage): Promise<number> {
  let bytes = 0;
  const relays = deployment.cluster.endpoints.map((endpoint) => {
    const { hostname, port } = new URL(`tcp://${endpoint}`);
    return createServer((pod) => {
      const replica = connect(Number(port), hostname);
      pipeline(pod, replica, pod, () => undefined);
      for (const end of [pod, replica]) end.on('data', ({ length }) => (bytes += length));
    }).listen(0, '127.0.0.1');
  });
  try {
    await Promise.all(relays.map((relay) => once(relay, 'listening')));
    const endpoints = relays.map((relay) => `127.0.0.1:${(relay.address() as AddressInfo).port}`);
    const load = { kind: 'sidecars', count: 1, workloads: [CALLER], checkMs: 1_000 } as const;
    const pod = await startPods(deployment, load, program, endpoints);
    await pod.until(2, ({ kind }) => kind === 'checked');
    bytes = 0;
    await pod.until(2 + IDLE_CHECKS, ({ kind }) => kind === 'checked');
    const each = bytes / IDLE_CHECKS;
    await pod.stop();
    return each;
  } finally {
    for (const relay of relays) relay.close();
  }
}
