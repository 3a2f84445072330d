/** Explains from Kubernetes why Coordinators do not answer. */
import type { ReplicaStatus } from '@witan/client';
import { scaleCommand } from '../kubernetes/blockers.ts';
import { initdataOf, isActive, titleOf, type KubeObject } from '../kubernetes/objects.ts';
import type { Finding } from './findings.ts';
import type { Installation } from '../installation/location.ts';
import { blockerIn, wantedBy, type LivePods } from './kubernetes.ts';
import { uncreated } from './workloads.ts';

const CHECK = 'coordinators';

/** @param statuses of the replicas that have answered */
export function coordinatorFindings(
  { namespace, name }: Installation,
  live: LivePods,
  statuses: readonly ReplicaStatus[],
): readonly Finding[] {
  const isOwn = ({ metadata }: KubeObject): boolean =>
    metadata.namespace === namespace &&
    metadata.labels?.['app.kubernetes.io/name'] === 'witan' &&
    metadata.labels['app.kubernetes.io/instance'] === name;
  const pods = live.pods.filter(isOwn);
  const ofPods = pods.filter(isActive).flatMap((pod): readonly Finding[] => {
    const status = statuses.find(({ slot }) => slot === pod.metadata.name);
    const blocker = blockerIn(live, pod);
    // A replica without a quorum is never ready, and its own status says why.
    if (blocker === undefined || (status && status.mark?.confirmed !== true)) return [];
    const state = blocker.isFailure && status === undefined ? 'failed' : 'warning';
    const found = `pod ${pod.metadata.name} in ${namespace}: ${blocker.text}`;
    return [{ check: CHECK, state, found, next: blocker.next }];
  });
  const set = live.controllers?.find((one) => one.kind === 'StatefulSet' && isOwn(one));
  if (set === undefined) return ofPods;
  const lacking = uncreated(set, pods, live).map((one) => ({ ...one, check: CHECK }));
  return [...ofPods, ...lacking, ...scaledDown(set, statuses)];
}

/** If Kubernetes says why Coordinators are missing, advice on addresses and ports would mislead. */
export function explainedBy(
  causes: readonly Finding[],
  symptoms: readonly Finding[],
): readonly Finding[] {
  if (!causes.some(({ check }) => check === CHECK)) return symptoms;
  const next = 'resolve the findings about the Coordinators’ pods first';
  return symptoms.map((one) => {
    const isSymptom = one.check === 'reach' || one.found.startsWith('CLI_NO_PODS');
    return isSymptom && one.state !== 'ok' ? { ...one, next } : one;
  });
}

function scaledDown(set: KubeObject, statuses: readonly ReplicaStatus[]): readonly Finding[] {
  const counts = statuses.map(
    ({ slots, members }) => slots.filter((slot) => members.some((one) => one.slot === slot)).length,
  );
  const members = Math.max(0, ...counts);
  if (wantedBy(set) >= Math.max(members, 1)) return [];
  const found = `${titleOf(set)} was scaled down to ${wantedBy(set)}`;
  const { slots } = initdataOf(set)?.settings ?? {};
  const installed = Array.isArray(slots) ? slots.length : 'N, where N is the number of slots';
  const next = scaleCommand(set, members || installed);
  return [{ check: CHECK, state: 'failed', found, next }];
}
