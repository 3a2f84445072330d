/** Collects the older pods that the members serve. */
import { OldPodService } from '@witan/protocol';
import { serviceRegistration, type ServiceRegistration } from '@witan/transport';
import { TRANSITIONS_MAX, TRANSITIONS_RESERVE } from '@witan/manifest';
import { PRUNING_SINCE } from '@witan/state-machine';
import type { PeerClaims } from '../../evidence/rules.ts';
import { listed } from '../../evidence/old-pods.ts';
import { clusterOf, requireMember, type ServiceContext } from '../context.ts';

export function oldPodService(context: ServiceContext): ServiceRegistration<PeerClaims> {
  return serviceRegistration<typeof OldPodService, PeerClaims>(OldPodService, {
    listOldPods: ({ stateVersion }, { peer }) => {
      requireMember(context, peer);
      return Promise.resolve({
        workloads: context.oldPods.below(clusterOf(context).state.machine, stateVersion),
      });
    },
  });
}

/**
 * Any client can ask, so concurrent callers share one request to each member (I10).
 *
 * @returns a function that lists the workloads that a seed rotation or a long history would strand
 */
export function strandedWorkloads(context: ServiceContext): () => Promise<string[]> {
  let pending: Promise<string[]> | undefined;
  const gather = async (): Promise<string[]> => {
    const cluster = clusterOf(context);
    const { generation, manifest } = cluster.state.machine;
    const isLong = generation >= TRANSITIONS_MAX - TRANSITIONS_RESERVE;
    const version = isLong ? PRUNING_SINCE : (manifest?.stateVersion ?? 0);
    const peers = cluster.members().filter(({ slot }) => slot !== context.slot);
    // The pods of a member that is down move to the others.
    const lists = await Promise.all(
      peers.map(({ slot }) => context.network.listOldPods(slot, version).catch(() => [])),
    );
    return listed([...context.oldPods.below(cluster.state.machine, version), ...lists.flat()]);
  };
  return () => (pending ??= gather().finally(() => (pending = undefined)));
}
