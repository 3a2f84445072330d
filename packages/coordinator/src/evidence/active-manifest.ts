/**
 * The cluster and the active manifest against which this process appraises peers and workloads. The
 * peer rules and connections are constructed before the replica, so they read both from here. Until
 * `follow` is called there is neither a cluster nor a manifest.
 */
import type { ValidatedManifest } from '@witan/manifest';
import type { Cluster, Replica } from '@witan/replica';

/** The part of a replica that is read. */
type ReplicaView = Pick<Replica, 'cluster' | 'activeManifest'>;

export class ActiveManifest {
  #replica: ReplicaView | undefined;

  follow(replica: ReplicaView): void {
    this.#replica = replica;
  }

  /** The cluster that this replica belongs to. */
  get cluster(): Cluster | undefined {
    return this.#replica?.cluster;
  }

  /**
   * The cluster, once its state includes this replica's admission. Until then a joining replica may
   * hold state from an old disk, whose manifest must not be used: it appraises peers as it did
   * before it had any state (I1, I4).
   */
  get settledCluster(): Cluster | undefined {
    return this.cluster?.isMember() === true ? this.cluster : undefined;
  }

  /** The active manifest; in a recovery, that of the best known state (I1). */
  get manifest(): ValidatedManifest | undefined {
    return this.#replica?.activeManifest;
  }

  /** Generation of the active manifest, 0 before the first. */
  get generation(): number {
    return this.settledCluster?.generation ?? 0;
  }
}
