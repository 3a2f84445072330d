/**
 * A replica's membership in one cluster: wires up the keys, state, engine and leader tasks. It ends
 * when the replica stops, is replaced, or enters another cluster.
 */
import {
  bytesEqual,
  describeError,
  utf8,
  type ClusterId,
  type Epoch,
  type IncarnationId,
  type Random,
  type Sha256Hex,
  type SlotName,
} from '@witan/core';
import { StateMachine } from '@witan/state-machine';
import {
  ClusterState,
  openState,
  snapshotHoldsManifest,
  type CommandOutcome,
} from './cluster-state.ts';
import type { CustodyRules } from './custody-types.ts';
import type { Reopening } from './discovery/genesis.ts';
import type { PeerStatus } from './discovery/peer-status.ts';
import type { Applied, Configuration, EngineStatus } from './engine/consensus-engine.ts';
import { BOOTSTRAP_INDEX } from './engine/storage/engine-storage.ts';
import { LogChain } from './engine/storage/log-chain.ts';
import type { MessageSink } from './engine/message-sink.ts';
import type { ConnectionLoss } from './engine/leader-watch.ts';
import { RaftEngine } from './engine/raft-engine.ts';
import type { ReusedLog } from './engine/start.ts';
import type { ClusterInstance, MessageOrigin, PeerIdentity } from './identity.ts';
import { Admission } from './membership/admission.ts';
import { ChangeLock } from './membership/change-lock.ts';
import { Directory } from './membership/directory.ts';
import type { JoinAnswer, JoinRequest } from './membership/join.ts';
import { LeaderQueries } from './membership/leader-queries.ts';
import { MemberLiveness } from './membership/liveness.ts';
import { Refusals } from './membership/refusals.ts';
import { StopMark } from './membership/stop-mark.ts';
import { VersionGate } from './membership/versions.ts';
import type { ArrivedSnapshot, PeerSending } from './peer-calls.ts';
import type { OpenedLog } from './recovery/ports.ts';
import {
  answerMarks,
  restoreReused,
  type ConfirmAnswer,
  type ConfirmRequest,
  type TakenLog,
} from './recovery/reuse.ts';
import type { ReplicaOptions } from './replica-options.ts';
import { sleep } from './scheduler.ts';
import type { Keyring } from './seeds/keyring.ts';
import { Rekeying } from './seeds/rekeying.ts';
import { SeedRing, type SeedBundle } from './seeds/seed-chain.ts';
import { SeedRotation, alignSeeds } from './seeds/seed-rotation.ts';

/** Tick interval, in milliseconds. */
const TICK_MS = 100;
const CHANGE_TIMEOUT_MS = 5_000;

/** The information with which a replica enters a cluster. */
export interface ClusterEntry extends ClusterInstance {
  readonly seed: SeedBundle;
  readonly slots: readonly SlotName[];
  /** The initial state of a later epoch. Absent at bootstrap and for a joining replica. */
  readonly reopening?: Reopening | undefined;
  /** See `Reopening.isUnconfirmed`. */
  readonly isUnconfirmed?: boolean | undefined;
  /** The part of a joining replica's previous log that the leader confirmed. */
  readonly taken?: TakenLog | undefined;
  /**
   * The first voters of the epoch, if this replica is one of them. A joining replica has none and
   * waits for a snapshot.
   */
  readonly founders: readonly PeerIdentity[] | undefined;
  /** Members that a joining replica can reach. */
  readonly known: readonly PeerIdentity[];
}

/** One incarnation takes part in one instance of a cluster, once (I2). */
export class Cluster implements MessageOrigin {
  readonly clusterId: ClusterId;
  readonly epoch: Epoch;
  readonly recoveryHash: Sha256Hex;
  readonly founders: readonly PeerIdentity[] | undefined;
  /** The seeds that this replica holds. */
  readonly seeds: SeedRing;
  readonly state: ClusterState;
  /** The hash chain over the log, used to verify the contents of a journal (I4). */
  readonly chain: LogChain;
  /** The last log index reused from an earlier incarnation of this slot; 0 if none. */
  readonly reusedIndex: number;
  readonly engine: RaftEngine<CommandOutcome>;
  /** Tracks the state versions that members support, and limits proposals to them. */
  readonly versions: VersionGate;
  /** Whether this replica holds the stop reservation. */
  readonly stopMark: StopMark;
  /** Answers operators, while this replica leads. */
  readonly leaderQueries: LeaderQueries;
  readonly seedRotation: SeedRotation;
  readonly #replica: ReplicaOptions;
  readonly #onRemoved: () => void;
  readonly #keyring: Keyring;
  readonly #refusals: Refusals;
  readonly #directory: Directory;
  readonly #rekeying: Rekeying;
  readonly #admission: Admission;
  readonly #leaderSilence = new LeaderSilence();
  /** The log index at which the epoch started on this replica. */
  readonly #begunAt: number;
  readonly #beganUnconfirmed: boolean;
  /** The members that the leader named when it admitted this replica. */
  #namedMembers: readonly PeerIdentity[];
  #wasMember: boolean;
  #isHeld: boolean;
  #isClaiming = false;
  #stopped = false;

  /**
   * Constructs the parts in dependency order. Only the state calls back, into the keys and the
   * directory, which are constructed before it.
   *
   * @param onRemoved called once this incarnation is no longer a member and another replica leads
   */
  constructor(replica: ReplicaOptions, entry: ClusterEntry, onRemoved: () => void) {
    const { clusterId, epoch, recoveryHash, founders, taken } = entry;
    const { self, crypto, scheduler, onEvent } = replica;
    this.#replica = replica;
    this.#onRemoved = onRemoved;
    this.clusterId = clusterId;
    this.epoch = epoch;
    this.recoveryHash = recoveryHash;
    this.founders = founders;
    this.#namedMembers = entry.known;
    this.#wasMember = founders !== undefined;
    this.#beganUnconfirmed = entry.isUnconfirmed === true;
    this.#isHeld = replica.claimEpoch !== undefined && epoch > 1 && founders !== undefined;
    this.#refusals = new Refusals(onEvent);
    this.#directory = new Directory(founders ?? [], founders === undefined ? entry.known : []);

    const keyring = taken?.keyring ?? replica.openKeyring(entry.seed, clusterId, epoch);
    this.#keyring = keyring;
    this.#rekeying = new Rekeying({
      generations: keyring.generations,
      isNewEpoch: epoch > 1,
      onEvent,
    });
    this.seeds = new SeedRing(crypto, clusterId, entry.seed);
    this.state = this.#createState(beginningOf(replica, entry, keyring), taken);
    this.#begunAt = founders === undefined ? 0 : this.state.machine.appliedIndex;

    const context = utf8(`${clusterId}/${epoch}/${recoveryHash}`);
    this.chain = new LogChain((...parts) => crypto.hash('sha256', ...parts), context);
    const reused = restoreReused(taken?.log, this.state, onEvent);
    this.reusedIndex = reused?.mark.index ?? 0;
    this.engine = this.#createEngine(entry, this.state, this.chain, reused);
    this.engine.onChange(replica.onChange);
    this.state.onSeedChange(() => {
      this.engine.compact();
    });

    this.stopMark = new StopMark(scheduler);
    const duties = this.#createDuties(this.engine, this.stopMark);
    this.versions = duties.versions;
    this.leaderQueries = duties.leaderQueries;
    this.#admission = duties.admission;
    this.seedRotation = new SeedRotation({
      ...replica,
      instance: { clusterId, epoch, recoveryHash },
      self,
      seeds: this.seeds,
      state: () => this.state.machine,
      propose: this.#proposeOwn,
      handOver: () => {
        this.leaderQueries.handOver();
      },
    });
    this.#scheduleTick();
  }

  /** Whether this epoch has committed anything. From then on no other epoch can bypass it. */
  get hasCommitted(): boolean {
    return !this.#isHeld && this.status().commitIndex > this.#begunAt;
  }

  /** Whether requests are blocked until the floor keeper has accepted this epoch. */
  get isHeld(): boolean {
    return this.#isHeld;
  }

  /** Whether the epoch began with a possibly outdated manifest that owners have not confirmed. */
  get isUnconfirmed(): boolean {
    if (!this.#beganUnconfirmed) return false;
    const step = this.state.machine.rotations.stepOf('confirm')?.step;
    return step?.target !== 'confirm' || step.recovery !== this.recoveryHash;
  }

  custodyRules(): CustodyRules {
    return { manifest: this.state.machine.manifest, isConfirmed: !this.isUnconfirmed };
  }

  /** All seeds as one value, without the candidates. */
  get seed(): SeedBundle {
    return this.seeds.encode(false);
  }

  get seedDigests(): readonly Sha256Hex[] {
    return this.seeds.digests;
  }

  get slots(): readonly SlotName[] {
    return this.state.machine.slots;
  }

  get generation(): number {
    return this.state.machine.generation;
  }

  /** Whether a new generation of sealing keys is still to begin. */
  get isRekeyingDue(): boolean {
    return this.#rekeying.isDue;
  }

  /** Whether this replica's log holds a manifest, committed or not. */
  get journalOpen(): boolean {
    return this.engine.journalOpen;
  }

  status(): EngineStatus {
    return this.engine.status();
  }

  /**
   * Milliseconds since the last message from a leader. This is how a learner notices its removal.
   */
  leaderlessMs(): number {
    return this.#leaderSilence.ticks * TICK_MS;
  }

  /** Whether the locally applied configuration lists this replica. False until a joiner has one. */
  isMember(): boolean {
    const { voters, votersOutgoing, learners } = this.status().configuration;
    return [...voters, ...votersOutgoing, ...learners].includes(this.#replica.self.nodeId);
  }

  /**
   * A joining replica votes once it has replaced its predecessor; then another replica may fail.
   */
  isVoter(): boolean {
    const { voters, votersOutgoing } = this.status().configuration;
    const halves = votersOutgoing.length === 0 ? [voters] : [voters, votersOutgoing];
    return halves.every((half) => half.includes(this.#replica.self.nodeId));
  }

  members(): readonly PeerIdentity[] {
    return this.#directory.members();
  }

  peer(nodeId: number): PeerIdentity | undefined {
    const { self } = this.#replica;
    return nodeId === self.nodeId ? self : this.#directory.find(nodeId);
  }

  leader(): PeerIdentity | undefined {
    const { leaderId } = this.status();
    return leaderId === 0 ? undefined : this.peer(leaderId);
  }

  peerStatus(): NonNullable<PeerStatus['cluster']> {
    const leader = this.leader();
    return {
      clusterId: this.clusterId,
      epoch: this.epoch,
      recoveryHash: this.recoveryHash,
      appliedIndex: this.status().appliedIndex,
      members: this.members(),
      ...(leader === undefined ? {} : { leader }),
    };
  }

  /** Raft messages from an attested peer that speaks for this cluster. */
  receive(from: PeerIdentity, messages: readonly Uint8Array[], seeds: readonly Sha256Hex[]): void {
    if (!this.#sharesSeed(from, seeds) || !this.#meet(from)) return;
    this.versions.heard(from);
    for (const message of messages) this.engine.receive(from.nodeId, message);
  }

  /** Whether a snapshot from that peer would be processed. */
  expectsSnapshot(from: PeerIdentity, seeds: readonly Sha256Hex[]): boolean {
    const isRetired = this.#directory.isRetired(from.incarnation);
    return !isRetired && this.#sharesSeed(from, seeds) && this.#mayFollow(from);
  }

  /** A snapshot from an attested peer that speaks for this cluster. */
  receiveSnapshot({ from, message, state }: ArrivedSnapshot): void {
    if (this.#meet(from)) this.engine.receiveSnapshot(from.nodeId, message, state);
  }

  /**
   * Takes the members from a repeated admission, if its sender has the current seeds.
   *
   * @returns false if a seed rotation separates this replica from the sender
   */
  admittedAgain(members: readonly PeerIdentity[], seed: SeedBundle): boolean {
    if (bytesEqual(seed.expose(), this.seeds.encode().expose())) this.#namedMembers = members;
    const { digests } = new SeedRing(this.#replica.crypto, this.clusterId, seed);
    return this.seeds.isSharedWith(digests);
  }

  /** An attested replica spoke for another cluster, or for another epoch of this one. */
  refuseForeign(from: PeerIdentity, clusterId: ClusterId, epoch: Epoch): void {
    const kind = clusterId === this.clusterId ? 'epoch' : 'cluster';
    this.#refusals.note(kind, from, { clusterId, epoch });
  }

  reportUnreachable(peer: PeerIdentity, loss?: ConnectionLoss): void {
    this.engine.reportUnreachable(peer.nodeId, loss);
  }

  async join(request: JoinRequest, from: IncarnationId): Promise<JoinAnswer> {
    const answer = await this.#admission.admit(request, from);
    switch (answer.kind) {
      case 'admitted': {
        const { clusterId, epoch, recoveryHash } = this;
        const { slots, configuration } = this.state.machine;
        const votes = configuration.voters.includes(request.self.nodeId);
        const known = { seed: this.seeds.encode(), slots, members: this.members(), votes };
        const { isUnconfirmed } = this;
        return { kind: 'admitted', clusterId, epoch, recoveryHash, ...known, isUnconfirmed };
      }
      case 'not-leader': {
        const leader = this.leader();
        return leader === undefined ? { kind: 'not-leader' } : { kind: 'not-leader', leader };
      }
      case 'busy':
      case 'refused':
        return answer;
      default:
        return answer satisfies never;
    }
  }

  /** On the leader, reports how much of a joining replica's previous log matches this cluster's. */
  confirmLog(request: ConfirmRequest, from: IncarnationId): Promise<ConfirmAnswer> {
    return answerMarks({ cluster: this, timeoutMs: CHANGE_TIMEOUT_MS }, request, from);
  }

  propose(
    command: Uint8Array,
    opensJournal: boolean,
    timeoutMs: number,
  ): Promise<Applied<CommandOutcome>> {
    return this.engine.propose(this.#keyring.sealCommand(command), { opensJournal, timeoutMs });
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await this.engine.stop();
  }

  /** The in-memory log of this incarnation, for a recovery. Call it only after stopping. */
  openedLog(): OpenedLog {
    const { clusterId, epoch } = this;
    return {
      incarnation: this.#replica.self.incarnation,
      clusterId,
      epoch,
      state: this.engine.log(),
      // Include the next seed: the end of this log may contain the step that activates it.
      seed: this.seeds.encode(),
      keyring: this.#keyring,
    };
  }

  /**
   * Whoever knows a previous seed can admit a genuine replica and give it a forged log, but not the
   * active seed (I12). Releases before 0.3.0 state no seeds.
   */
  #sharesSeed(from: PeerIdentity, seeds: readonly Sha256Hex[]): boolean {
    if (seeds.length === 0 || this.seeds.isSharedWith(seeds)) return true;
    this.#refusals.note('seed', from);
    return false;
  }

  /** @returns whether the peer's Raft messages are processed */
  #meet(from: PeerIdentity): boolean {
    if (this.#directory.isRetired(from.incarnation)) {
      this.#refusals.note('zombie', from);
      return false;
    }
    if (!this.#mayFollow(from)) return false;
    this.#directory.meet(from);
    return true;
  }

  /**
   * An open connection is not enough (I12): a replica without a manifest connects to peers on any
   * firmware, and closes those connections only some time after it gets one.
   *
   * A joining replica takes its log only from those that the admitting leader has appraised. Being
   * a twin is not enough, because a twin may itself have joined through broken firmware. A member
   * also follows a peer that its own rules accept, which may be a leader that it does not know yet.
   */
  #mayFollow({ incarnation }: PeerIdentity): boolean {
    const isPeer = (member: PeerIdentity): boolean => member.incarnation === incarnation;
    if (!this.#wasMember) return this.#namedMembers.some(isPeer);
    return (
      this.members().some(isPeer) ||
      this.#replica.appraisal.isAccepted(incarnation, this.state.machine.manifest)
    );
  }

  /** Proposes an internal maintenance command. */
  readonly #proposeOwn = (command: Uint8Array): Promise<Applied<CommandOutcome>> =>
    this.propose(command, false, CHANGE_TIMEOUT_MS);

  #createState(machine: StateMachine, taken: TakenLog | undefined): ClusterState {
    const { crypto, machine: machineOptions, onChange, onEvent } = this.#replica;
    const { generations } = this.#keyring;
    return new ClusterState(
      {
        keyring: this.#keyring,
        crypto,
        machine: machineOptions,
        takeGeneration: (command, isCapped) => this.#rekeying.take(command, isCapped),
        candidates: () => this.seeds.candidates,
        activeSeed: () => this.seeds.current.number,
        alignSeeds: (now) => {
          if (!alignSeeds(this.seeds, generations, now)) return false;
          const { number, usableFrom } = now.rotations.seeds;
          onEvent('seed in force', { number, usableFrom });
          return true;
        },
        onRestored: (index) => {
          this.#rekeying.demand(index);
        },
        onMembers: this.#membersChanged.bind(this),
        onApplied: (outcome) => {
          if (outcome.kind === 'applied' && outcome.rekeys) this.#rekeying.demand(outcome.index);
          // No command is proposed before the epoch was claimed, by whichever leader.
          this.#isHeld = false;
          onChange();
        },
        onEvent,
      },
      machine,
      taken?.state,
    );
  }

  #createEngine(
    { clusterId, epoch, seed, founders, reopening }: ClusterEntry,
    state: ClusterState,
    chain: LogChain,
    reused: ReusedLog | undefined,
  ): RaftEngine<CommandOutcome> {
    const { self, scheduler, random, tuning, onEvent, fatal } = this.#replica;
    const voters = founders?.map((peer) => peer.nodeId).toSorted((a, b) => a - b);
    return new RaftEngine({
      nodeId: self.nodeId,
      bootstrap: voters && {
        configuration: { voters, votersOutgoing: [], learners: [] },
        snapshot: reopening?.state ?? state.snapshot(),
        index: state.machine.appliedIndex,
      },
      reused,
      subscriber: state,
      durable: this.#replica.openDurableLog(seed, clusterId, epoch),
      sink: sinkTo(this.#directory, this.#replica),
      scheduler,
      randomInt: (bound) => randomBelow(random, bound),
      snapshotOpensJournal: snapshotHoldsManifest,
      chain,
      isHeld: () => this.#isHeld,
      fatal,
      onEvent,
      ...(tuning === undefined ? {} : { tuning }),
    });
  }

  /** Creates the membership tasks that run while this replica is the leader. */
  #createDuties(
    engine: RaftEngine<CommandOutcome>,
    stopMark: StopMark,
  ): {
    readonly versions: VersionGate;
    readonly leaderQueries: LeaderQueries;
    readonly admission: Admission;
  } {
    const { self, scheduler, peers, onEvent } = this.#replica;
    const changes = new ChangeLock();
    const common = {
      engine,
      scheduler,
      slots: () => this.state.machine.slots,
      members: () => this.state.members(),
      liveness: new MemberLiveness(),
      timeoutMs: CHANGE_TIMEOUT_MS,
      onEvent,
    };
    const versions = new VersionGate({
      ...common,
      self,
      versions: () => this.state.machine.versions,
      propose: async (command) => {
        const { outcome } = await this.#proposeOwn(command);
        return outcome.kind === 'applied' ? outcome.result : undefined;
      },
      exclusively: (run) => changes.run(run),
      pause: () => sleep(scheduler, TICK_MS),
    });
    const leaderQueries = new LeaderQueries({ ...common, versions, changes, stopMark, peers });
    const admission = new Admission({
      ...common,
      versions,
      changes,
      hasManifest: () => this.state.machine.generation > 0,
      admitsBeforeManifest: this.#replica.admitsBeforeManifest === true,
      check: (change) => this.state.machine.checkMembership(change)?.kind,
      isRetired: (incarnation) => this.#directory.isRetired(incarnation),
      stepDown: () => {
        leaderQueries.handOver();
      },
      onRefused: (kind, peer, fields) => {
        this.#refusals.note(kind, peer, fields);
      },
    });
    return { versions, leaderQueries, admission };
  }

  #membersChanged(members: readonly PeerIdentity[], configuration: Configuration): void {
    const remaining = new Set(members.map((peer) => peer.incarnation));
    const left = this.#directory.members().some((peer) => !remaining.has(peer.incarnation));
    if (left) this.#rekeying.demand(this.state.machine.appliedIndex);
    this.#directory.replace(members);
    const { self, onEvent } = this.#replica;
    const isMember = members.some((peer) => peer.nodeId === self.nodeId);
    onEvent('configuration applied', {
      voters: configuration.voters.length,
      outgoing: configuration.votersOutgoing.length,
      learners: configuration.learners.length,
    });
    if (isMember) this.#directory.forgetHints();
    if (this.#wasMember && !isMember) this.#removed();
    this.#wasMember = isMember;
  }

  /**
   * A leader that removed itself may be the only one that knows. The remaining members may need its
   * vote to elect a leader, so it keeps running until a new leader answers its join request.
   */
  #removed(): void {
    const { leaderId } = this.status();
    if (leaderId !== 0 && leaderId !== this.#replica.self.nodeId) this.#onRemoved();
  }

  #scheduleTick(): void {
    this.#replica.scheduler.after(TICK_MS, () => {
      if (this.#stopped) return;
      this.#tick();
      this.#scheduleTick();
    });
  }

  async #claim(): Promise<void> {
    if (this.#isClaiming) return;
    this.#isClaiming = true;
    try {
      await this.#replica.claimEpoch?.(this);
      this.#isHeld = false;
      this.#replica.onChange();
    } catch (error) {
      this.#replica.onEvent('claiming the epoch failed; retrying', { error: describeError(error) });
    } finally {
      this.#isClaiming = false;
    }
  }

  /** Tracks contact with the leader and, on the leader, runs the tasks that are due. */
  #tick(): void {
    const status = this.status();
    this.#leaderSilence.tick(status);
    const { role, configuration } = status;
    if (this.#isHeld) {
      if (role === 'leader') void this.#claim();
      return;
    }
    if (role === 'leader') void this.versions.tick(this.state.wantedVersion);
    if (role === 'leader' && configuration.votersOutgoing.length === 0) {
      void this.#rekeying.tick(this.state.machine.appliedIndex, this.#proposeOwn);
      void this.seedRotation.tick();
    }
    this.#admission.tick().catch((error: unknown) => {
      this.#replica.onEvent('member replacement failed', { error: String(error) });
    });
  }
}

/** Counts ticks since the last message from a leader. Unaffected by clock jumps. */
class LeaderSilence {
  #leaderId = 0;
  #heard = 0;
  #ticks = 0;

  get ticks(): number {
    return this.#ticks;
  }

  /** Call at regular intervals. */
  tick({ role, leaderId, leaderHeard }: EngineStatus): void {
    const isNew = leaderId !== this.#leaderId || leaderHeard !== this.#heard;
    const isHeard = role === 'leader' || (leaderId !== 0 && isNew);
    this.#leaderId = leaderId;
    this.#heard = leaderHeard;
    this.#ticks = isHeard ? 0 : this.#ticks + 1;
  }
}

/** The initial state of a replica in a cluster. */
function beginningOf(
  { self, crypto, machine }: ReplicaOptions,
  { clusterId, epoch, slots, founders, reopening }: ClusterEntry,
  keyring: Keyring,
): StateMachine {
  if (reopening !== undefined) {
    return openState(reopening.state, { keyring, crypto, machine, candidates: () => [] });
  }
  // A joining replica holds a placeholder until the leader's snapshot replaces it.
  const appliedIndex = founders === undefined ? 0 : BOOTSTRAP_INDEX;
  const founded = { clusterId, epoch, slots, members: founders ?? [self], appliedIndex };
  return StateMachine.genesis(founded, { ...machine, crypto });
}

/** Sends Raft messages, resolving node ids to peers through the directory. */
function sinkTo(directory: Directory, { send, sendSnapshot }: PeerSending): MessageSink {
  return {
    send: (nodeId, messages, lane) => {
      const peer = directory.find(nodeId);
      return peer !== undefined && send(peer, messages, lane);
    },
    sendSnapshot: (nodeId, parcel) => {
      const peer = directory.find(nodeId);
      if (peer !== undefined) return sendSnapshot(peer, parcel);
      return { finished: Promise.resolve('failed'), cancel: () => undefined };
    },
  };
}

/** Uniform below `bound`, which is far smaller than 2^32, so that the bias does not matter. */
function randomBelow(random: Random, bound: number): number {
  const [a = 0, b = 0, c = 0, d = 0] = random.bytes(4);
  return (((a << 24) | (b << 16) | (c << 8) | d) >>> 0) % bound;
}
