/**
 * The consensus engine built on raft-ts: one loop that feeds ticks, messages, proposals and reads
 * to the core and processes its Readies.
 *
 * Assumes that the channel has authenticated the sender of every message passed to `receive`, and
 * that only the scheduler's callbacks run concurrently with the durable log. Only the loop mutates
 * Raft's state (hashicorp/raft issue 695). Heartbeats wait for neither the disk nor applying: both
 * have their own queues, and applying yields.
 */
import {
  LocalAppendThread,
  LocalApplyThread,
  RaftError,
  RawNode,
  decodeMessage,
  nodeId as raftNodeId,
  type Message,
  type Ready,
} from 'raft-ts';
import { stopped } from '../errors.ts';
import { AppendWorker } from './storage/append-worker.ts';
import { Applier } from './applier.ts';
import { CommitAnnouncer } from './commit-announcer.ts';
import { Compactor } from './storage/compactor.ts';
import type {
  Applied,
  ConsensusEngine,
  EngineStatus,
  MembershipChange,
  WaitOptions,
} from './consensus-engine.ts';
import { durableStateOf, type DurableState } from './storage/durable-records.ts';
import { EngineStorage } from './storage/engine-storage.ts';
import { encodeEnvelope } from './envelope.ts';
import {
  followerTimeoutTicks,
  LeaderWatch,
  rankAfter,
  type ConnectionLoss,
} from './leader-watch.ts';
import { MessageSender } from './message-sender.ts';
import { confChangeOf, raftConfigOf, type RaftEngineOptions } from './options.ts';
import { PeerContact } from './peer-contact.ts';
import { Proposer, busy, notLeader } from './proposer.ts';
import { ReadBarrier } from './read-barrier.ts';
import { isLaterEpoch, loadStart, startOf, startSnapshot } from './start.ts';
import { startTicking } from './ticker.ts';
import { DEFAULT_TUNING, type EngineTuning } from './tuning.ts';

/** One member of a Raft group, with its log, journal and transport. */
export class RaftEngine<Outcome = unknown> implements ConsensusEngine<Outcome> {
  readonly #options: RaftEngineOptions<Outcome>;
  readonly #tuning: EngineTuning;
  readonly #node: RawNode;
  readonly #storage: EngineStorage;
  readonly #append: AppendWorker;
  readonly #reads: ReadBarrier;
  readonly #applier: Applier<Outcome>;
  readonly #proposer: Proposer<Outcome>;
  readonly #sender: MessageSender;
  readonly #leaderWatch: LeaderWatch;
  readonly #commits: CommitAnnouncer;
  readonly #compactor: Compactor;
  readonly #stopTicking: () => void;
  readonly #listeners = new Set<() => void>();
  readonly #contact = new PeerContact();
  #wasLeader = false;
  #pumpWanted = false;
  #changed = false;
  #stopped = false;

  constructor(options: RaftEngineOptions<Outcome>) {
    this.#options = { ...options, reused: undefined };
    this.#tuning = { ...DEFAULT_TUNING, ...options.tuning };
    const { tickMs, electionTicks, waitersMax, readRetryMs } = this.#tuning;
    this.#proposer = new Proposer({
      node: () => this.#node,
      scheduler: options.scheduler,
      waitersMax,
      batchBytesMax: this.#tuning.appendBytesMax,
      afterLossMs: 2 * electionTicks * tickMs,
    });
    this.#applier = new Applier({
      ...options,
      waitersMax,
      ...startOf(options),
      applyConfChange: (change) => this.#node.applyConfChange(change),
      onMembership: () => {
        this.#changed = true;
      },
      isHeld: () => this.#append.awaitsSnapshot,
      proposer: this.#proposer,
    });
    this.#storage = new EngineStorage({
      ...options,
      appliedIndex: () => this.#applier.appliedIndex,
      confState: () => this.#applier.confState,
    });
    loadStart(this.#storage, options);
    this.#node = new RawNode(
      raftConfigOf(options, this.#tuning, this.#storage, this.#applier.appliedIndex),
    );
    this.#append = new AppendWorker({
      storage: this.#storage,
      ...options,
      start: startSnapshot(options, this.#applier, this.#storage),
      snapshotOpensJournal: (snapshot) => options.snapshotOpensJournal(snapshot.data),
      applier: this.#applier,
      isLeader: () => this.#wasLeader,
      onRestored: (index) => {
        this.#compactor.restored(index);
      },
      deliver: (responses) => {
        for (const response of responses) this.#enter(() => this.#route(response));
      },
    });
    // A later epoch starts with a manifest, which must be persisted first (I3).
    if (isLaterEpoch(options)) this.#append.openWith(this.#storage.snapshotNow());
    this.#reads = new ReadBarrier({
      scheduler: options.scheduler,
      nodeId: options.nodeId,
      readIndex: (context) => this.#enter(() => this.#startRead(context)),
      retryMs: readRetryMs,
      waitersMax,
    });
    this.#compactor = this.#createCompactor();
    this.#sender = this.#createSender();
    this.#leaderWatch = this.#createLeaderWatch();
    this.#commits = new CommitAnnouncer(options.scheduler, this.#tuning.commitLingerMs, () => {
      this.#enter(() => this.#node.announceCommit());
    });
    this.#stopTicking = startTicking(options.scheduler, tickMs, () => {
      this.#enter(() => this.#tick());
    });
  }

  propose(
    command: Uint8Array,
    options: WaitOptions & { readonly opensJournal: boolean },
  ): Promise<Applied<Outcome>> {
    const refusal = this.#refusal();
    if (refusal !== undefined) return Promise.reject(refusal);
    const sequence = this.#proposer.nextSequence();
    const data = this.#envelope(sequence, command, options.opensJournal);
    const answer = this.#proposer.submit(sequence, data, options.timeoutMs);
    // All proposals of this loop iteration are appended as one batch.
    this.#wantPump();
    return answer;
  }

  async changeMembership(change: MembershipChange, options: WaitOptions): Promise<void> {
    const refusal = this.#refusal();
    if (refusal !== undefined) throw refusal;
    if (this.#applier.configuration.votersOutgoing.length > 0) throw busy('JOINT_CONFIGURATION');
    const sequence = this.#proposer.nextSequence();
    const context = this.#envelope(sequence, change.context, false);
    const answer = this.#proposer.submitChange(sequence, options.timeoutMs, () => {
      this.#node.proposeConfChange(confChangeOf(change, context));
    });
    this.#wantPump();
    await answer;
  }

  async readBarrier(options: WaitOptions): Promise<number> {
    if (this.#stopped) throw stopped();
    const index = await this.#reads.wait(options.timeoutMs);
    await this.waitApplied(index, options);
    return this.#applier.appliedIndex;
  }

  waitApplied(index: number, options: WaitOptions): Promise<void> {
    if (this.#stopped) return Promise.reject(stopped());
    return this.#applier.waitApplied(index, options.timeoutMs);
  }

  transferLeadership(to: number): void {
    this.#enter(() => {
      this.#node.transferLeader(raftNodeId(to));
    });
  }

  /** A message from a peer that the channel has authenticated as `from`. */
  receive(from: number, bytes: Uint8Array): void {
    this.#receive(from, bytes, (message) => message);
  }

  /**
   * A snapshot from a peer that the channel has authenticated as `from`.
   *
   * @param bytes the MsgSnap that announced it, without its state
   */
  receiveSnapshot(from: number, bytes: Uint8Array, state: Uint8Array): void {
    this.#receive(from, bytes, ({ snapshot, ...message }) => {
      if (snapshot?.data.byteLength !== 0) return undefined;
      return { ...message, snapshot: { ...snapshot, data: state } };
    });
  }

  /** Reports that the connection to a peer is lost. */
  reportUnreachable(peer: number, loss: ConnectionLoss = 'closed'): void {
    if (this.#stopped) return;
    this.#leaderWatch.connectionLost(peer, loss);
    this.#enter(() => this.#node.reportUnreachable(raftNodeId(peer)));
  }

  /** Asks for an election now, without waiting for the timeout. Safe at any time. */
  campaign(): void {
    this.#enter(() => this.#node.campaign());
  }

  /** Whether the log holds a command that opened the journal, committed or not. */
  get journalOpen(): boolean {
    return this.#append.journalOpen;
  }

  /** Compacts the journal and the log up to the current state. */
  compact(): void {
    this.#compactor.demand();
  }

  /** The log in memory. */
  log(): DurableState {
    return durableStateOf(this.#storage);
  }

  status(): EngineStatus {
    return engineStatusOf(this.#node, this.#applier, this.#contact);
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  stop(): Promise<void> {
    this.#stopped = true;
    this.#stopTicking();
    this.#append.stop();
    this.#reads.stop();
    this.#applier.stop();
    this.#proposer.stop();
    this.#sender.cancelSnapshots();
    this.#leaderWatch.stop();
    this.#listeners.clear();
    return Promise.resolve();
  }

  /** Every mutation of the core goes through here, and schedules the resulting Ready. */
  #enter(mutate: () => void): void {
    if (this.#stopped) return;
    mutate();
    this.#wantPump();
  }

  #wantPump(): void {
    if (this.#pumpWanted) return;
    this.#pumpWanted = true;
    this.#options.scheduler.soon(() => {
      this.#pumpWanted = false;
      this.#pump();
    });
  }

  #pump(): void {
    if (this.#stopped) return;
    try {
      this.#proposer.flush();
      this.#storage.goOn();
      while (this.#node.hasReady() || this.#applier.hasWork) {
        if (this.#node.hasReady()) this.#carryOut(this.#node.ready());
        for (const response of this.#applier.next()) this.#route(response);
        this.#compactor.look();
        if (this.isStopped) return;
        if (!this.#applier.hasWork) continue;
        // More to apply: process ticks and messages first.
        this.#wantPump();
        break;
      }
      if (this.#storage.isMaking) this.#wantPump();
      this.#sender.flush();
      this.#commits.look(this.#node);
    } catch (error) {
      this.#options.fatal(error);
      return;
    }
    if (this.#changed) {
      this.#changed = false;
      for (const listener of this.#listeners) listener();
    }
  }

  get isStopped(): boolean {
    return this.#stopped;
  }

  #carryOut(ready: Ready): void {
    if (ready.softState !== undefined) this.#roleChanged(ready.softState);
    for (const read of ready.readStates) this.#reads.confirmed(read.requestContext, read.index);
    for (const message of ready.messages) this.#route(message);
  }

  #route(message: Message): void {
    if (message.to === LocalAppendThread) this.#append.enqueue(message);
    else if (message.to === LocalApplyThread) this.#applier.enqueue(message);
    else if (message.to === this.#options.nodeId) this.#node.step(message);
    else this.#sender.post(message);
  }

  #receive(from: number, bytes: Uint8Array, complete: (message: Message) => Message | undefined) {
    if (this.#stopped) return;
    try {
      const message = complete(decodeMessage(bytes, this.#tuning.messageBytesMax));
      if (message?.from !== from || message.to !== this.#options.nodeId) {
        this.#event('raft message with a foreign sender or receiver', { from });
        return;
      }
      // A read index would serve a read, so drop the request. The peer retries.
      if (message.type === 'MsgReadIndex' && this.#isHeld()) return;
      this.#contact.note(from, this.#options.scheduler.monotonicMs());
      this.#enter(() => {
        this.#node.step(message);
      });
    } catch (error) {
      this.#refused(from, error);
    }
  }

  #refusal(): Error | undefined {
    if (this.#stopped) return stopped();
    if (this.#isHeld()) return busy('EPOCH_NOT_CLAIMED');
    const { role, lead } = this.#node.basicStatus();
    return role === 'StateLeader' ? undefined : notLeader(lead);
  }

  #envelope(sequence: number, command: Uint8Array, opensJournal: boolean): Uint8Array {
    return encodeEnvelope({ opensJournal, proposer: this.#options.nodeId, sequence, command });
  }

  #createCompactor(): Compactor {
    return new Compactor({
      nodeId: this.#options.nodeId,
      tuning: this.#tuning,
      applier: this.#applier,
      storage: this.#storage,
      journal: this.#append,
    });
  }

  #createSender(): MessageSender {
    return new MessageSender({
      sink: this.#options.sink,
      onUnreachable: (to) => this.#node.reportUnreachable(to),
      onSnapshotSent: (to, arrived) => this.#enter(() => this.#node.reportSnapshot(to, arrived)),
    });
  }

  #createLeaderWatch(): LeaderWatch {
    const { scheduler, randomInt } = this.#options;
    return new LeaderWatch({
      scheduler,
      randomInt,
      status: () => this.#node.basicStatus(),
      heard: (nodeId) => this.#contact.from(nodeId).count,
      silenceMs: this.#tuning.heartbeatTicks * this.#tuning.tickMs,
      rank: (leader) => this.#rank(leader),
      onGone: () => this.#enter(() => this.#node.forgetLeader()),
      campaign: () => this.campaign(),
    });
  }

  #rank(leader: number): number {
    return rankAfter(leader, this.#options.nodeId, this.#applier.configuration.voters);
  }

  #tick(): void {
    const { role, lead } = this.#node.basicStatus();
    // Without a leader, the timeout stays random.
    if (role === 'StateFollower' && lead !== 0) {
      this.#node.setElectionTimeoutTicks(followerTimeoutTicks(this.#tuning, this.#rank(lead)));
    }
    this.#node.tick();
  }

  #isHeld(): boolean {
    return this.#options.isHeld?.() === true;
  }

  #startRead(context: Uint8Array): void {
    if (this.#isHeld()) return;
    try {
      this.#node.readIndex(context);
    } catch (error) {
      if (!(error instanceof RaftError)) throw error;
      this.#event('read index not started', { code: error.code });
    }
  }

  #roleChanged({ role, lead }: NonNullable<Ready['softState']>): void {
    const leads = role === 'StateLeader';
    this.#changed = true;
    if (lead !== 0) this.#reads.leaderFound();
    if (this.#wasLeader && !leads) {
      this.#proposer.leadershipLost();
      this.#sender.cancelSnapshots();
    }
    this.#wasLeader = leads;
  }

  #refused(from: number, error: unknown): void {
    if (!(error instanceof RaftError)) this.#options.fatal(error);
    else this.#event('raft message refused', { from, code: error.code });
  }

  #event(event: string, fields: Readonly<Record<string, string | number>>): void {
    this.#options.onEvent?.(event, fields);
  }
}

/** Role, place in the log, configuration, and the leader's view of the members. */
function engineStatusOf(node: RawNode, applier: Applier, contact: PeerContact): EngineStatus {
  const status = node.status();
  const { appliedIndex, configuration } = applier;
  const learner = !configuration.voters.includes(status.id);
  const roles = {
    StateLeader: 'leader',
    StateFollower: learner ? 'learner' : 'follower',
    StateCandidate: 'candidate',
    StatePreCandidate: 'candidate',
  } as const;
  return {
    nodeId: status.id,
    role: roles[status.role],
    leaderId: status.lead,
    leaderHeard: contact.from(status.lead).count,
    term: status.term,
    commitIndex: status.commit,
    appliedIndex,
    configuration,
    progress: contact.progressOf(status.progress),
  };
}
