/**
 * `witan upgrade --forget-peers`. New Coordinators have to trust the build that they replace, which
 * trusts the one before it. Trusting only its running processes ends that chain, because a host
 * cannot start those again (I2, I12). See docs/security/joining.md.
 */
import type { ClusterMember, MembersAnswer } from '@witan/client';
import { fieldsOf } from '@witan/core';
import { initdataOf, type KubeObject } from '../../kubernetes/objects.ts';
import type { PreparedInstallation } from '../../installation/resolve.ts';
import { blocked, isReady } from '../../installation/live.ts';
import type { ClusterState } from './owners.ts';

/** Entries for `peers` that accept only the current members. */
export function limitedTo(
  { members }: MembersAnswer,
  entries: readonly unknown[],
): readonly unknown[] {
  const incarnations = members.map(({ incarnation }) => incarnation).toSorted();
  return entries.map((entry) => ({ ...fieldsOf(entry), incarnations }));
}

/** Whether an entry of `peers` accepts only certain processes. */
export function isLimited(entry: unknown): boolean {
  return 'incarnations' in fieldsOf(entry);
}

/** The voters that the new replicas would accept as their leader. */
export function trustedVoters(
  { settings, installation }: PreparedInstallation,
  { members }: MembersAnswer,
  pods: readonly KubeObject[],
): readonly ClusterMember[] {
  const listed = new Set(settings.peers.flatMap((entry) => fieldsOf(entry)['incarnations']));
  return members.filter(({ slot, incarnation, role, reachable }) => {
    const own = pods.filter(({ metadata }) => metadata.name === slot);
    const isNew = own.some(
      (pod) => isReady(pod) && initdataOf(pod)?.digest === installation.hostData,
    );
    return role !== 'learner' && reachable && (isNew || listed.has(incarnation));
  });
}

/** An old replica that has restarted since the plan was made must not lead (I14). */
export async function moveLeadership(
  { client, members }: ClusterState,
  target: PreparedInstallation,
  pods: readonly KubeObject[],
): Promise<void> {
  const trusted = trustedVoters(target, members, pods);
  if (trusted.length === 0)
    throw blocked('all old replicas have restarted since the plan was made', 'rerun this command');
  if (!trusted.some(({ role }) => role === 'leader')) await client.stepDown(members.term);
}
