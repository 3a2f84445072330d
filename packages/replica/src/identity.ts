/**
 * Replica and cluster identities, as authenticated by attested channels and carried in messages.
 */
import type { ClusterId, Epoch, IncarnationId, Sha256Hex, SlotName } from '@witan/core';

/** A replica as its peers know it. */
export interface PeerIdentity {
  readonly nodeId: number;
  readonly slot: SlotName;
  readonly incarnation: IncarnationId;
  /** host:port; a hint that carries no trust. */
  readonly address: string;
  /** The highest state version that it supports; absent means 0. */
  readonly version?: number;
}

/** An answer, with the sender's identity as authenticated by the channel. */
export interface Answer<Value> {
  readonly from: IncarnationId;
  readonly value: Value;
}

/**
 * One instance of a cluster. Two partitioned groups of replicas might both start the same epoch;
 * the recovery hash distinguishes them, so that neither accepts anything from the other.
 */
export interface ClusterInstance {
  readonly clusterId: ClusterId;
  readonly epoch: Epoch;
  readonly recoveryHash: Sha256Hex;
}

/** The cluster instance that Raft messages belong to, and the seeds that their sender holds. */
export interface MessageOrigin extends ClusterInstance {
  /** See `SeedRing.digests`. Empty for a release that does not send them. */
  readonly seedDigests: readonly Sha256Hex[];
}

/** Whether both are the same. */
export function isSameInstance(left: ClusterInstance, right: ClusterInstance): boolean {
  return (
    left.clusterId === right.clusterId &&
    left.epoch === right.epoch &&
    left.recoveryHash === right.recoveryHash
  );
}
