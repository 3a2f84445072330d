/**
 * A replica's status for operators, limited to what any client can request. Plain values, read
 * without waiting for another replica.
 */
import type { Phase } from '@witan/replica';
import type { ServiceContext } from '../services/context.ts';
import { explain, isHeard, isSimulatedCluster } from '../services/owner/status.ts';

/** A replica's own current view of itself. */
export interface ReplicaView {
  readonly slot: string;
  readonly version: string;
  readonly phase: Phase;
  /** One human-readable sentence. */
  readonly explanation: string;
  /** Whether it has sealed state that it cannot decrypt yet. */
  readonly holdsSealedState: boolean;
  readonly simulated: boolean;
  /** Whether writes are paused because the volume is full. */
  readonly journalWaits: boolean;
  /** Absent while it belongs to none. */
  readonly cluster: ClusterView | undefined;
}

/** Its cluster. */
export interface ClusterView {
  readonly clusterId: string;
  /** Generation of the active manifest, 0 before the first. */
  readonly generation: number;
  readonly isLeader: boolean;
  /** The current leader, which may be this replica. */
  readonly leader: { readonly slot: string; readonly address: string } | undefined;
  /** Milliseconds since the last message from a leader. */
  readonly leaderSilentMs: number;
  /** Whether requests are blocked until the floor keeper has accepted its epoch. */
  readonly isHeld: boolean;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  readonly epoch: number;
  readonly term: number;
  /** Workload certificates that the state has on record. */
  readonly issuedCertificates: number;
  readonly slots: readonly string[];
  readonly members: readonly MemberView[];
}

/** A member of the cluster. */
export interface MemberView {
  readonly slot: string;
  readonly address: string;
  readonly isVoter: boolean;
  /** Whether the leader can reach it. Only known on the leader. */
  readonly isHeard: boolean | undefined;
}

/** Reads a replica's current view. */
export function viewOf(context: ServiceContext, journalWaits: boolean): ReplicaView {
  const { replica, slot, version } = context;
  return {
    slot,
    version,
    phase: replica.phase(),
    explanation: explain(replica, replica.recoveryProgress()),
    holdsSealedState: replica.peerStatus().kind === 'sealed',
    simulated: isSimulatedCluster(context),
    journalWaits,
    cluster: clusterView(context),
  };
}

function clusterView({ replica: { cluster } }: ServiceContext): ClusterView | undefined {
  if (cluster === undefined) return undefined;
  const status = cluster.status();
  const { role, commitIndex, appliedIndex, term } = status;
  const nowMs = performance.now();
  const leader = cluster.leader();
  return {
    clusterId: cluster.clusterId,
    generation: cluster.generation,
    isLeader: role === 'leader',
    leader: leader === undefined ? undefined : { slot: leader.slot, address: leader.address },
    leaderSilentMs: cluster.leaderlessMs(),
    isHeld: cluster.isHeld,
    commitIndex,
    appliedIndex,
    epoch: cluster.epoch,
    term,
    issuedCertificates: cluster.state.machine.issuedCount,
    slots: cluster.slots,
    members: cluster.members().map(({ slot, address, nodeId }) => ({
      slot,
      address,
      isVoter: status.configuration.voters.includes(nodeId),
      isHeard: role === 'leader' ? isHeard(nodeId, status, nowMs) : undefined,
    })),
  };
}
