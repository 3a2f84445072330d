/**
 * Controls a replica's participation in a full recovery: when a member leaves its cluster, which
 * peers it reports to, and which input it accepts from peers and owners.
 */
import type { IncarnationId, Sha256Hex, SlotName } from '@witan/core';
import type { ValidatedManifest } from '@witan/manifest';
import type { StateMachine } from '@witan/state-machine';
import type { Genesis } from '../discovery/genesis.ts';
import type { PeerStatus } from '../discovery/peer-status.ts';
import { isStranded } from '../discovery/probe-peers.ts';
import { ReplicaError } from '../errors.ts';
import type { ClusterInstance } from '../identity.ts';
import type { SeedBundle } from '../seeds/seed-chain.ts';
import { FullRecovery, type FullRecoveryOptions } from './full-recovery.ts';
import type { BackupLog, OpenedLog, RecoveryNotice, ShareSubmission } from './ports.ts';
import type { RecoveryProgress } from './progress.ts';

/** The view of a cluster that may need recovery. */
export interface RecoverableCluster extends ClusterInstance {
  /** 0 before the first manifest: then there is nothing to recover. */
  readonly generation: number;
  readonly seed: SeedBundle;
  readonly state: { readonly machine: Pick<StateMachine, 'members' | 'configuration'> };
  /** The in-memory log of this incarnation. Call it only after leaving the cluster. */
  openedLog(): OpenedLog;
}

/** The parts of the replica that recovery uses. */
export interface RecoveringReplica {
  readonly cluster: () => RecoverableCluster | undefined;
  /** Whether the replica is in a cluster that has lost its leader for a while. */
  readonly isLeaderless: () => boolean;
  /** Whether the replica has stopped, or was replaced. */
  readonly isOver: () => boolean;
  /** Forgets the cluster, in which this incarnation takes part no more. */
  readonly forgetCluster: (instance: ClusterInstance) => void;
  /** Enters the reopened cluster as one of its first voters. */
  readonly enterReopened: (genesis: Genesis) => void;
}

/** Decides when this replica takes part in a full recovery, and in which. */
export class RecoveryParticipation {
  readonly #options: FullRecoveryOptions;
  readonly #replica: RecoveringReplica;
  readonly #recovery: FullRecovery;
  #leftCluster: ClusterInstance | undefined;
  #isActive = false;

  constructor(options: FullRecoveryOptions, replica: RecoveringReplica) {
    this.#options = options;
    this.#replica = replica;
    this.#recovery = new FullRecovery(options);
  }

  /** The cluster that this incarnation has left: it takes part in its recovery only. */
  get leftCluster(): ClusterInstance | undefined {
    return this.#leftCluster;
  }

  /** Whether this replica has no cluster and reports its state to peers. */
  get isActive(): boolean {
    return this.#isActive;
  }

  /** The lowest epoch whose genesis may still be accepted. */
  get promised(): FullRecovery['promised'] {
    return this.#recovery.promised;
  }

  /** The manifest of the best state that was opened. */
  get manifest(): ValidatedManifest | undefined {
    return this.#recovery.manifest;
  }

  progress(): RecoveryProgress {
    return this.#recovery.progress();
  }

  /** @throws ReplicaError REPLICA_NOT_RECOVERING */
  async noticed(notice: RecoveryNotice, from: IncarnationId): Promise<RecoveryNotice> {
    if (notice.self.incarnation !== from || !this.#mayRecover()) throw notRecovering();
    return this.#recovery.noticed(notice);
  }

  /** @throws ReplicaError REPLICA_NOT_RECOVERING, and as `FullRecovery.submit` */
  submit(submission: ShareSubmission): { readonly owner: Sha256Hex } {
    if (!this.#mayRecover()) throw notRecovering();
    return this.#recovery.submit(submission);
  }

  /** Whether this replica already holds a backup, or a peer holds this one. */
  isRestoring({ claim }: BackupLog): boolean {
    if (this.#recovery.hasBackup) return true;
    return this.#recovery.progress().best?.incarnation === claim.held.incarnation;
  }

  async isRestoredByPeer(backup: BackupLog, peers: Iterable<PeerStatus>): Promise<boolean> {
    for (const { kind, self } of peers) {
      if (kind === 'sealed' && (await this.#recovery.isRestoredBy(self, backup))) return true;
    }
    return false;
  }

  /** Starts the recovery of a backup. @throws as `FullRecovery.holdBackup` */
  restore(backup: BackupLog): void {
    this.#recovery.holdBackup(backup);
    this.#isActive = true;
  }

  /**
   * Runs one recovery round. A member takes part only once its cluster has lost quorum for good.
   *
   * @returns whether this replica has just unsealed the cluster
   */
  async round(answers: ReadonlyMap<SlotName, PeerStatus>): Promise<boolean> {
    const cluster = this.#replica.cluster();
    if (cluster !== undefined) {
      if (!this.#replica.isLeaderless() || cluster.generation === 0) return false;
      const { members, configuration } = cluster.state.machine;
      const isGivenUp = (slot: SlotName): boolean => this.#recovery.isGivenUp(slot, cluster.seed);
      const { self } = this.#options;
      const own = { self, members, configuration, isGivenUp };
      if (isStranded(own, answers)) this.#leaveForRecovery(cluster);
    }
    this.#isActive = this.#replica.cluster() === undefined;
    const genesis = await this.#recovery.round(answers, this.#isActive);
    const isFree = this.#replica.cluster() === undefined && !this.#replica.isOver();
    if (genesis === undefined || !isFree) return false;
    this.#replica.enterReopened(genesis);
    return true;
  }

  /** Discards the collected data once the replica has entered a cluster. */
  end(): void {
    this.#leftCluster = undefined;
    this.#isActive = false;
    this.#recovery.close();
  }

  /**
   * Permanently leaves a cluster that lost quorum. This incarnation accepts no more entries in it,
   * so its report stays accurate.
   */
  #leaveForRecovery(cluster: RecoverableCluster): void {
    const { clusterId, epoch, recoveryHash } = cluster;
    this.#options.onEvent('left the cluster to recover it', { clusterId, epoch });
    this.#options.custody.bind(clusterId);
    this.#leftCluster = { clusterId, epoch, recoveryHash };
    this.#replica.forgetCluster(this.#leftCluster);
    this.#recovery.holdOwnLog(cluster.openedLog());
    this.#options.onChange();
  }

  #mayRecover(): boolean {
    if (this.#replica.isOver()) return false;
    return this.#replica.cluster() === undefined || this.#replica.isLeaderless();
  }
}

function notRecovering(): ReplicaError {
  const message = 'this replica is in a working cluster: there is nothing to recover';
  return new ReplicaError('REPLICA_NOT_RECOVERING', message);
}
