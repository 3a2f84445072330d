/**
 * The lifecycle of one incarnation (I2): discover peers, bootstrap or join a cluster, take part in
 * it, and stop permanently once replaced.
 *
 * Assumes that every peer call carries the identity that its attested channel authenticated.
 */
import {
  assert,
  type ClusterId,
  type IncarnationId,
  type Sha256Hex,
  type SlotName,
} from '@witan/core';
import type { ValidatedManifest } from '@witan/manifest';
import { Cluster, type ClusterEntry } from './cluster.ts';
import { Custody } from './custody.ts';
import { decide, type Waiting } from './discovery/decide.ts';
import { createGenesis, deliverGenesis } from './discovery/bootstrap.ts';
import { instanceBegunBy, refuseGenesis, type Genesis } from './discovery/genesis.ts';
import type { PeerStatus, PeerStatusKind } from './discovery/peer-status.ts';
import { isLed, isSuperseded, probePeers, wasReplaced } from './discovery/probe-peers.ts';
import { ReplicaError } from './errors.ts';
import {
  isSameInstance,
  type ClusterInstance,
  type MessageOrigin,
  type PeerIdentity,
} from './identity.ts';
import {
  answerJoin,
  askToJoin,
  refusalFields,
  type JoinAnswer,
  type JoinRequest,
} from './membership/join.ts';
import { RecoveryParticipation } from './recovery/participation.ts';
import type { BackupLog, RecoveryNotice, ShareSubmission } from './recovery/ports.ts';
import type { RecoveryProgress } from './recovery/progress.ts';
import { takeFormerLog } from './recovery/reuse.ts';
import type { Phase, ReplicaOptions } from './replica-options.ts';
import { sleep } from './scheduler.ts';

/** Pause between two rounds of probing, in milliseconds; short at first, then longer. */
const PROBE_PAUSE_MS = 100;
const PROBE_PAUSE_MS_MAX = 500;
/** A cluster with no manifest and no leader for this long may be bootstrapped again. */
const UNSETTLED_MS = 3_000;
/** A member without a leader for this long probes its peers: it may have been replaced. */
const LEADERLESS_MS = 1_000;
/** An admitted replica that has no state after this long repeats its join request. */
const STATELESS_MS = 500;

/** One incarnation of a replica. Runs from `start` until it is stopped or replaced. */
export class Replica {
  readonly #options: ReplicaOptions;
  readonly #custody: Custody;
  #cluster: Cluster | undefined;
  #genesis: Genesis | undefined;
  readonly #recovery: RecoveryParticipation;
  /** Instances of clusters that this process has left: it never takes part in one twice (I2). */
  readonly #left: ClusterInstance[] = [];
  #removed = false;
  #stopped = false;
  #waiting: Waiting | undefined;
  #pauseMs = PROBE_PAUSE_MS;
  #enteredMs = 0;
  /** The foreign cluster that was logged last. */
  #ignored: ClusterId | undefined;
  /** Whether it was admitted to a cluster as a voter. */
  #votes = false;
  /** Why this leader has turned replicas away before the first manifest, since its last probe. */
  readonly #turnedAway = new Set<'GENESIS_PENDING' | 'FOUNDER_LOST'>();

  constructor(options: ReplicaOptions) {
    const custody = new Custody(options.appraisal, () => this.#cluster);
    this.#custody = custody;
    // No part of the replica gets the unguarded calls (I12).
    const onChange = (): void => {
      custody.stateChanged();
      options.onChange();
    };
    this.#options = { ...options, peers: custody.guard(options.peers), onChange };
    this.#recovery = new RecoveryParticipation(
      { ...this.#options, custody },
      {
        cluster: () => this.#cluster,
        isLeaderless: () => this.#isLeaderless(),
        isOver: () => this.#stopped || this.#removed,
        forgetCluster: this.#forgetCluster.bind(this),
        enterReopened: this.#enterAsFounder.bind(this),
      },
    );
  }

  /** Starts probing the other slots. A single-replica cluster bootstraps immediately. */
  start(): void {
    void this.#live();
  }

  get cluster(): Cluster | undefined {
    return this.#cluster;
  }

  /** The only cluster whose secrets this process handles (I12). */
  get boundTo(): ClusterId | undefined {
    return this.#custody.boundTo;
  }

  /**
   * Whether the cluster has had a manifest, and the state here has none. Such a replica must answer
   * no client: whoever knows the seed could pass the cluster off as a new one (I12).
   */
  get awaitsManifest(): boolean {
    return this.#cluster?.generation === 0 && this.boundTo !== undefined;
  }

  /** The condition that the replica is waiting for while it probes its peers. */
  get waiting(): Waiting | undefined {
    return this.#needsProbe() ? this.#waiting : undefined;
  }

  phase(): Phase {
    if (this.#stopped) return 'stopped';
    if (this.#removed) return 'removed';
    const cluster = this.#cluster;
    if (cluster === undefined) return this.#isRecovering() ? 'sealed' : 'discovering';
    if (!cluster.isVoter() || this.awaitsManifest) return 'joining';
    return cluster.generation === 0 ? 'founded' : 'serving';
  }

  peerStatus(): PeerStatus {
    const { self, slots } = this.#options;
    const cluster = this.#cluster?.peerStatus();
    return {
      kind: this.#standingKind(),
      self,
      slots,
      ...(cluster === undefined ? {} : { cluster }),
    };
  }

  // --- what peers ask, each with the identity that the channel proved ---------------------------

  /** Answers a greeting. A caller without a cluster may be the one that this replica waits for. */
  greeted(caller: PeerStatus): PeerStatus {
    if (this.#cluster === undefined && caller.kind !== 'sealed') this.#pauseMs = PROBE_PAUSE_MS;
    return this.peerStatus();
  }

  genesisDelivered(
    genesis: Genesis,
    from: IncarnationId,
  ): { readonly accepted: boolean; readonly code: string } {
    const instance = instanceBegunBy(genesis);
    if (this.#isIn(instance)) return { accepted: true, code: '' };
    if (!this.#custody.mayEnter(genesis.clusterId)) {
      return { accepted: false, code: 'BOUND_TO_ANOTHER_CLUSTER' };
    }
    const rules = { promised: this.#recovery.promised, crypto: this.#options.crypto };
    const refusal = refuseGenesis(genesis, this.peerStatus(), from, rules);
    const isOver = this.#removed || this.#stopped || this.#hasLeft(instance);
    if (refusal !== undefined || isOver) return { accepted: false, code: refusal ?? 'STOPPING' };
    this.#enterAsFounder(genesis);
    return { accepted: true, code: '' };
  }

  async joinAsked(request: JoinRequest, from: IncarnationId): Promise<JoinAnswer> {
    const ask = () => this.#custody.joinAnswerFor(request, from);
    const answer = await answerJoin(request, ask, this.#options.onEvent);
    const code = answer.kind === 'busy' ? answer.code : '';
    if (code === 'GENESIS_PENDING' || code === 'FOUNDER_LOST') this.#turnedAway.add(code);
    return answer;
  }

  messagesArrived(
    from: PeerIdentity,
    origin: MessageOrigin,
    messages: readonly Uint8Array[],
  ): void {
    if (this.#isIn(origin)) this.#cluster?.receive(from, messages, origin.seedDigests);
  }

  /** See `RecoveryParticipation.noticed`. */
  recoveryNoticed(notice: RecoveryNotice, from: IncarnationId): Promise<RecoveryNotice> {
    return this.#recovery.noticed(notice, from);
  }

  // --- what owners ask --------------------------------------------------------------------------

  /**
   * Takes an owner's share, with what the owner authorises, for a full recovery.
   *
   * @returns whose share it is
   * @throws ReplicaError REPLICA_NOT_RECOVERING, and as `FullRecovery.submit`
   */
  submitShare(submission: ShareSubmission): { readonly owner: Sha256Hex } {
    this.#pauseMs = PROBE_PAUSE_MS;
    return this.#recovery.submit(submission);
  }

  /** Whether a restore would discard no state. */
  get isEmpty(): boolean {
    const cluster = this.#cluster;
    const isSettled = cluster !== undefined && (cluster.journalOpen || this.boundTo !== undefined);
    const hasState = this.#options.holdsSealedState || this.#recovery.leftCluster !== undefined;
    return !isSettled && !hasState;
  }

  mayRestore(backup: BackupLog): boolean {
    // Only a bootstrap shows that all slots are empty. Otherwise anybody could disturb a replica
    // that is about to join a cluster or its recovery.
    const isNew = this.#cluster !== undefined || this.#recovery.isRestoring(backup);
    return this.isEmpty && isNew && this.#custody.mayEnter(backup.claim.held.clusterId);
  }

  /** Whether another slot has begun to restore this backup. */
  async isRestoredByPeer(backup: BackupLog): Promise<boolean> {
    const answers = await probePeers(this.#options, this.peerStatus());
    return this.#recovery.isRestoredByPeer(backup, answers.values());
  }

  /**
   * Leaves the empty cluster of a new installation, and waits for shares that unseal the backup.
   *
   * @throws ReplicaError REPLICA_NOT_EMPTY; nothing has changed then
   */
  restore(backup: BackupLog): void {
    if (!this.mayRestore(backup)) throw new ReplicaError('REPLICA_NOT_EMPTY');
    const { clusterId, index, generation } = backup.claim.held;
    this.#leaveUnsettled();
    this.#custody.bind(clusterId);
    this.#recovery.restore(backup);
    this.#pauseMs = PROBE_PAUSE_MS;
    this.#event('backup received', { clusterId, index, generation });
  }

  /** The progress of a full recovery; undefined if none is running. */
  recoveryProgress(): RecoveryProgress | undefined {
    return this.#isRecovering() || this.#isLeaderless() ? this.#recovery.progress() : undefined;
  }

  /**
   * Says which peers are replicas: the cluster's, once this is a member (I4); else the recovered.
   */
  get activeManifest(): ValidatedManifest | undefined {
    const cluster = this.#cluster;
    return cluster?.isMember() === true ? cluster.state.machine.manifest : this.#recovery.manifest;
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#cluster?.stop();
  }

  // --- the loop ---------------------------------------------------------------------------------

  async #live(): Promise<void> {
    try {
      while (!this.#stopped && !this.#removed) {
        if (this.#needsProbe()) await this.#probe();
        await sleep(
          this.#options.scheduler,
          this.#needsProbe() ? this.#nextPauseMs() : PROBE_PAUSE_MS,
        );
      }
    } catch (error) {
      this.#options.fatal(error);
    }
  }

  #needsProbe(): boolean {
    const cluster = this.#cluster;
    if (cluster === undefined) return true;
    if (cluster.leaderlessMs() > LEADERLESS_MS) return true;
    const hasGenesis = cluster.generation === 0 && this.#genesis !== undefined;
    if (hasGenesis) return cluster.status().leaderId === 0 || this.#turnedAway.size > 0;
    // The admission is still unconfirmed after a while, so it may have been lost.
    const forMs = this.#options.scheduler.monotonicMs() - this.#enteredMs;
    return !cluster.isMember() && forMs > STATELESS_MS;
  }

  #nextPauseMs(): number {
    const pauseMs = this.#pauseMs;
    this.#pauseMs = Math.min(PROBE_PAUSE_MS_MAX, this.#pauseMs * 1.5);
    return pauseMs;
  }

  async #probe(): Promise<void> {
    const all = await probePeers(this.#options, this.peerStatus());
    if (this.#stopped) return;
    const answers = this.#withoutOtherClusters(all);
    const { configuration } = this.#cluster?.status() ?? {};
    if (wasReplaced(this.peerStatus(), configuration, answers)) {
      this.#remove('a peer knows a newer configuration without this incarnation');
      return;
    }
    const past = this.#recovery.leftCluster ?? (this.#isLeaderless() ? this.#cluster : undefined);
    if (past !== undefined && isSuperseded(past, this.#cluster === undefined, answers)) {
      this.#remove('the cluster continues without this incarnation');
      return;
    }
    this.#leaveIfNothingIsLost();
    if (this.#turnedAway.has('FOUNDER_LOST')) this.#leaveToBootstrap(answers);
    this.#turnedAway.clear();
    // A peer that has just accepted the genesis has a new status.
    if (await this.#passGenesisOn(answers)) return;
    const own = this.peerStatus();
    if (
      this.#recovery.leftCluster !== undefined ||
      (own.kind === 'member' && this.#cluster?.isMember() === true)
    ) {
      await this.#recover(answers);
      return;
    }
    const decision = decide(own, answers);
    switch (decision.kind) {
      case 'join':
        this.#waiting = undefined;
        await this.#join(decision.at);
        // The replicas that answer may be all that survived.
        return isLed(answers) ? undefined : this.#recover(answers);
      case 'found':
        return this.#found(decision.members);
      case 'wait':
        if (this.#waiting?.code !== decision.code) {
          this.#event('waiting', { code: decision.code, slots: decision.slots.join(',') });
        }
        this.#waiting = decision;
        // A joining replica may be waiting for its state in a cluster that has lost quorum.
        return decision.code === 'RECOVERY_NEEDED' || decision.code === 'STATE_PENDING'
          ? this.#recover(answers)
          : undefined;
      default:
        return decision satisfies never;
    }
  }

  /** A bound process ignores the members of other clusters (I12). */
  #withoutOtherClusters(all: ReadonlyMap<SlotName, PeerStatus>): ReadonlyMap<SlotName, PeerStatus> {
    const answers = new Map(all);
    for (const [slot, { cluster }] of all) {
      if (cluster === undefined || this.#custody.mayEnter(cluster.clusterId)) continue;
      answers.delete(slot);
      if (this.#ignored === cluster.clusterId) continue;
      this.#ignored = cluster.clusterId;
      this.#event('member of another cluster ignored', { peer: slot, clusterId: this.#ignored });
    }
    return answers;
  }

  async #recover(answers: ReadonlyMap<SlotName, PeerStatus>): Promise<void> {
    if (await this.#recovery.round(answers)) await this.#passGenesisOn(answers);
  }

  #isRecovering(): boolean {
    return this.#standingKind() === 'sealed' && this.#recovery.isActive;
  }

  #isLeaderless(): boolean {
    const cluster = this.#cluster;
    return cluster !== undefined && cluster.leaderlessMs() > LEADERLESS_MS;
  }

  #isIn(instance: ClusterInstance): boolean {
    return this.#cluster !== undefined && isSameInstance(this.#cluster, instance);
  }

  #hasLeft(instance: ClusterInstance): boolean {
    return this.#left.some((left) => isSameInstance(left, instance));
  }

  // --- joining ----------------------------------------------------------------------------------

  async #join(at: readonly SlotName[]): Promise<void> {
    const { self, slots } = this.#options;
    const answer = await askToJoin(this.#options, { self, slots, boundTo: this.boundTo }, at);
    if (answer === undefined || this.#stopped) return;
    // Its state may have come meanwhile; then it is a member like all others.
    if (this.#standingKind() === 'member' && this.#cluster?.isMember() === true) return;
    switch (answer.kind) {
      case 'admitted':
        return this.#admitted(answer);
      case 'busy':
        // That refusal needs action by owners; the others are transient.
        if (answer.code !== 'MANIFEST_UNCONFIRMED') this.#pauseMs = PROBE_PAUSE_MS;
        this.#event('not admitted yet', { code: answer.code });
        return;
      case 'refused':
        this.#event('not admitted', refusalFields(answer, self));
        // This incarnation can never rejoin; a new one can take the slot.
        if (answer.code === 'INCARNATION_RETIRED') this.#remove(answer.code);
        return;
      case 'not-leader':
        return;
      default:
        answer satisfies never;
    }
  }

  async #admitted(answer: JoinAnswer & { readonly kind: 'admitted' }): Promise<void> {
    // Entering a cluster twice would lose term and vote (I2). A replica that is readmitted under
    // the same identity keeps its memory and continues to wait for the state.
    if (this.#isIn(answer) && !this.#cluster?.admittedAgain(answer.members, answer.seed)) {
      this.#remove('the leader has another active seed');
    }
    if (this.#isIn(answer) || !this.#custody.mayEnter(answer.clusterId)) return;
    this.#event('admitted as a learner', { clusterId: answer.clusterId, epoch: answer.epoch });
    if (this.#hasLeft(answer)) {
      // The cluster relies on state that this incarnation discarded. A new one can replace it.
      this.#remove('a cluster that this process left is still running');
      return;
    }
    if (this.#standingKind() === 'member') return;
    this.#leaveUnsettled();
    if (answer.hasManifest === true) this.#custody.bind(answer.clusterId);
    // Stopped, accepted a genesis in the meantime, or bound by a share of another cluster.
    const isOver = (): boolean =>
      this.#stopped ||
      this.#removed ||
      this.#cluster !== undefined ||
      !this.#custody.mayEnter(answer.clusterId);
    const taken = await takeFormerLog(this.#options, answer, isOver);
    if (isOver()) return;
    this.#votes = answer.votes;
    this.#enter({ ...answer, taken, founders: undefined, known: answer.members });
  }

  /**
   * A learner that has received no manifest when the cluster loses its leader may leave: it holds
   * no needed state and no genesis to deliver.
   */
  #leaveIfNothingIsLost(): void {
    const cluster = this.#cluster;
    const isMissed = this.#votes || this.#genesis !== undefined;
    if (cluster === undefined || isMissed || !this.#isUnsettled()) return;
    this.#event('unsettled cluster left', { clusterId: cluster.clusterId });
    this.#leaveUnsettled();
  }

  // --- bootstrap --------------------------------------------------------------------------------

  /**
   * Nobody can replace a founder before the first manifest. So one leader after another leaves,
   * until the cluster has no quorum and all slots bootstrap again, with a new seed. Only a leader
   * knows that no manifest was committed. It stays if no bootstrap could follow.
   */
  #leaveToBootstrap(answers: ReadonlyMap<SlotName, PeerStatus>): void {
    const cluster = this.#cluster;
    if (cluster?.status().role !== 'leader' || cluster.generation > 0 || cluster.journalOpen)
      return;
    const ready = [...answers.values()].filter(({ kind }) => kind !== 'sealed');
    if (ready.length < this.#options.slots.length - 1) return;
    this.#event('unsettled cluster left', { clusterId: cluster.clusterId });
    this.#leaveUnsettled();
    this.#options.onChange();
  }

  #found(members: readonly PeerIdentity[]): void {
    const genesis = createGenesis(this.#options, this.#options.slots, members);
    this.#event('cluster founded', { clusterId: genesis.clusterId, members: members.length });
    this.#enterAsFounder(genesis);
    this.#pauseMs = PROBE_PAUSE_MS;
  }

  #enterAsFounder(genesis: Genesis): void {
    this.#leaveUnsettled();
    this.#genesis = genesis;
    const { members, reopening } = genesis;
    if (reopening !== undefined) this.#custody.bind(genesis.clusterId);
    const begun = { ...instanceBegunBy(genesis), isUnconfirmed: reopening?.isUnconfirmed };
    this.#enter({ ...genesis, ...begun, founders: members, known: members });
  }

  /** Leaves a cluster that never had a manifest, for good. */
  #leaveUnsettled(): void {
    const left = this.#cluster;
    if (left === undefined) return;
    assert(left.generation === 0 && !left.journalOpen, 'only an unsettled cluster is left (I2)');
    this.#forgetCluster(left);
  }

  #forgetCluster({ clusterId, epoch, recoveryHash }: ClusterInstance): void {
    this.#left.push({ clusterId, epoch, recoveryHash });
    void this.#cluster?.stop();
    this.#turnedAway.clear();
    this.#cluster = undefined;
    this.#genesis = undefined;
  }

  /** @returns whether a peer may have just accepted the genesis */
  async #passGenesisOn(answers: ReadonlyMap<SlotName, PeerStatus>): Promise<boolean> {
    const genesis = this.#genesis;
    const cluster = this.#cluster;
    if (genesis === undefined || cluster === undefined) return false;
    if (genesis.reopening === undefined && cluster.generation > 0) return false;
    return deliverGenesis(this.#options, genesis, answers);
  }

  #enter(entry: ClusterEntry): void {
    assert(this.#custody.mayEnter(entry.clusterId), 'a process stays with its cluster (I12)');
    this.#waiting = undefined;
    this.#enteredMs = this.#options.scheduler.monotonicMs();
    this.#cluster = new Cluster(this.#options, entry, () => {
      this.#remove('a configuration without this incarnation was applied');
    });
    this.#recovery.end();
    this.#options.onChange();
  }

  #remove(reason: string): void {
    if (this.#removed) return;
    this.#removed = true;
    this.#event('replaced by a later incarnation of this slot', { reason });
    void this.#cluster?.stop();
    this.#options.onChange();
  }

  #standingKind(): PeerStatusKind {
    // A bound process takes part in no bootstrap (I12).
    const isBound = this.boundTo !== undefined;
    if (this.#cluster === undefined) {
      return this.#options.holdsSealedState || isBound ? 'sealed' : 'new';
    }
    return this.#isUnsettled() && this.#genesis !== undefined && !isBound ? 'unsettled' : 'member';
  }

  /** Whether it has no manifest in its log and no leader. */
  #isUnsettled(): boolean {
    const cluster = this.#cluster;
    if (cluster === undefined || cluster.generation > 0 || cluster.journalOpen) return false;
    return cluster.leaderlessMs() > UNSETTLED_MS;
  }

  #event(event: string, fields: Readonly<Record<string, string | number>>): void {
    this.#options.onEvent(event, fields);
  }
}
