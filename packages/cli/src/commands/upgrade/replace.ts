/** Replaces the replicas from the last to the first, by lowering the partition. */
import { pause } from '@witan/client';
import { CodedError } from '@witan/core';
import { slotsOf } from '@witan/kubernetes/settings';
import { blocked, isReady, readLive, type Live } from '../../installation/live.ts';
import type { PreparedInstallation } from '../../installation/resolve.ts';
import { initdataOf, isActive, type KubeObject } from '../../kubernetes/objects.ts';
import type { Steps } from '../../kubernetes/steps.ts';
import { diagnose, showLogs } from '../../rollout/diagnose.ts';
import { requireReplaceable, slotsDown } from './checks.ts';
import { isLimited, moveLeadership } from './forget-peers.ts';
import type { ClusterState, Owners } from './owners.ts';
import { holdPods, partitionOf, setPartition } from './partition.ts';

/** A change whose objects have been applied. */
export interface Replacement {
  readonly steps: Steps;
  readonly owners: Pick<Owners, 'withCluster'>;
  readonly target: PreparedInstallation;
}

/** A slot's pod. If it is missing or terminating, it is neither outdated nor ready. */
interface Replica {
  readonly slot: string;
  readonly isOutdated: boolean;
  readonly isReady: boolean;
}

const POLL_INTERVAL_MS = 1_000;
/** Each question to the cluster opens tunnels and attests replicas. */
const ASK_AGAIN_MS = 10_000;

/** Whether all replicas are updated and ready, and no other pod is left. */
export function isReplaced(live: Live, target: PreparedInstallation): boolean {
  const replicas = listReplicas(live, target);
  return (
    isObserved(live.statefulSet) && replicas.every(isDone) && live.pods.length === replicas.length
  );
}

/**
 * Continues from any partition, and leaves it at 0. The timeout starts again with each replica.
 *
 * @throws CliError CLI_UPGRADE_BLOCKED, CLI_KUBECTL_FAILED
 */
export async function replaceReplicas(job: Replacement): Promise<void> {
  const { steps, target } = job;
  let most = -1;
  let deadlineMs = 0;
  let askAtMs = 0;
  for (;;) {
    const live = await readLive(steps, target.settings);
    await requireTemplate(job, live.statefulSet);
    const replicas = listReplicas(live, target);
    const done = isObserved(live.statefulSet) ? replicas.filter(isDone).length : 0;
    const count = `${done} of ${replicas.length} replicas`;
    if (done > 0) steps.noteOnce(`${count} are updated and ready.`);
    if (done > most) [most, deadlineMs, askAtMs] = [done, performance.now() + steps.timeoutMs, 0];
    if (isObserved(live.statefulSet)) {
      const next = await protectOutdated(steps, live.statefulSet, replicas);
      if (isReplaced(live, target)) return;
      const hasQuestion = next !== undefined || target.settings.peers.some(isLimited);
      if (hasQuestion && performance.now() >= askAtMs) {
        await advance(job, live, next);
        askAtMs = performance.now() + ASK_AGAIN_MS;
      }
    }
    if (performance.now() >= deadlineMs) await timeOut(steps, live, count);
    await pause(POLL_INTERVAL_MS, steps.context.signal);
  }
}

function listReplicas(
  { statefulSet, pods }: Live,
  { settings, installation }: PreparedInstallation,
): readonly Replica[] {
  return slotsOf(settings).map((slot) => {
    const pod = pods.find((one) => one.metadata.name === slot && isActive(one));
    if (pod === undefined) return { slot, isOutdated: false, isReady: false };
    // The revision also covers what is not in the initdata, such as the placement.
    const isOutdated =
      pod.metadata.labels?.['controller-revision-hash'] !== statefulSet.status?.updateRevision ||
      initdataOf(pod)?.digest !== installation.hostData;
    return { slot, isOutdated, isReady: isReady(pod) };
  });
}

function isDone(replica: Replica): boolean {
  return replica.isReady && !replica.isOutdated;
}

/** Until then, the status may name the revision of an earlier template. */
function isObserved({ metadata, status }: KubeObject): boolean {
  return (status?.observedGeneration ?? 0) >= (metadata.generation ?? 0);
}

async function requireTemplate(
  { steps, target }: Replacement,
  statefulSet: KubeObject,
): Promise<void> {
  const [found, expected] = [initdataOf(statefulSet)?.digest, target.installation.hostData];
  if (found === expected) return;
  await holdPods(steps, statefulSet);
  throw blocked(
    `the StatefulSet now has the initdata ${found ?? 'none'} instead of ${expected}`,
    'rerun this command, with --no-apply if a GitOps tool manages the objects',
  );
}

/**
 * Moves the partition to just above the last outdated pod, unless that pod is already released.
 *
 * @returns that pod's ordinal, if all later pods are ready and it has yet to be released
 */
async function protectOutdated(
  steps: Steps,
  statefulSet: KubeObject,
  replicas: readonly Replica[],
): Promise<number | undefined> {
  const last = replicas.findLastIndex(({ isOutdated }) => isOutdated);
  const partition = partitionOf(statefulSet);
  if (partition === last) return undefined;
  // A deleted pod does not count as outdated, but must not return as a build that has failed.
  if (partition > last + 1 && !replicas.slice(partition).every(isDone)) return undefined;
  if (partition !== last + 1) await setPartition(steps, statefulSet, last + 1);
  return last >= 0 && replicas.slice(last + 1).every(isDone) ? last : undefined;
}

/** Releases the pod `next` if that is safe, and finds a leader that joining replicas accept. */
async function advance(job: Replacement, live: Live, next: number | undefined): Promise<void> {
  const { steps, owners, target } = job;
  let isSafe = false;
  try {
    isSafe = await owners.withCluster(async (state) => {
      if (next !== undefined && !(await prepareToStop(job, state, live, next))) return false;
      if (target.settings.peers.some(isLimited)) await moveLeadership(state, target, live.pods);
      return true;
    });
  } catch (error) {
    // Replicas come and go during a rollout, which has its own timeout.
    if (!(error instanceof CodedError) || error.code === 'CLI_UPGRADE_BLOCKED') throw error;
    if (next !== undefined) steps.noteOnce(`Waiting for the Coordinators (${error.code}).`);
  }
  if (isSafe && next !== undefined) await setPartition(steps, live.statefulSet, next);
}

/** @returns whether all other replicas vote, or this one is down anyway */
async function prepareToStop(
  { steps, target }: Replacement,
  { client, deployment, members }: ClusterState,
  live: Live,
  ordinal: number,
): Promise<boolean> {
  const replicas = listReplicas(live, target);
  requireReplaceable(replicas.length, deployment);
  const votes = ({ slot }: Replica): boolean => slotsDown(members, [slot]).length === 0;
  const missing = replicas.filter((one, at) => at !== ordinal && !(one.isReady && votes(one)));
  if (missing.length === 0 || replicas.findLastIndex((one) => !votes(one)) === ordinal) return true;
  steps.noteOnce(`Waiting for a ready voter in ${missing.map(({ slot }) => slot).join(', ')}.`);
  // Below the partition, a pod restarts as the old build, which cannot join a new leader.
  const leader = members.members.find(({ role }) => role === 'leader');
  const hasNewLeader = replicas.some((one) => one.slot === leader?.slot && !one.isOutdated);
  if (hasNewLeader && missing.some(({ isOutdated }) => isOutdated))
    await client.stepDown(members.term);
  return false;
}

async function timeOut(steps: Steps, { statefulSet, pods }: Live, count: string): Promise<never> {
  const findings = await diagnose(steps, [statefulSet], pods);
  steps.context.printer.note(findings.map((line) => `${line}\n`).join(''));
  await showLogs(steps, [statefulSet], pods);
  throw blocked(
    `timed out with ${count} updated and ${pods.length} pods`,
    'fix the cause and rerun this command, or pass another --image or --settings',
  );
}
