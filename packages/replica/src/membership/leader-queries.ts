/**
 * Operator requests to the leader: list members, check whether a slot may stop or a change keeps
 * the quorum, and transfer leadership. Every answer follows a ReadIndex round (I5). Both checks
 * count a member only if it sent messages after the request (stop-reservations.ts).
 */
import type { SlotName } from '@witan/core';
import type { EngineStatus } from '../engine/consensus-engine.ts';
import { ReplicaError, stopped } from '../errors.ts';
import type { PeerIdentity } from '../identity.ts';
import { sleep } from '../scheduler.ts';
import { CAUGHT_UP_ENTRIES } from './admission.ts';
import type { ChangeLock } from './change-lock.ts';
import { quorumLossOf, type MemberChange, type QuorumLoss } from './judge-change.ts';
import type { StopVerdict } from './judge-stop.ts';
import {
  confirmed,
  leading,
  StopReservations,
  type StopReservationsOptions,
} from './stop-reservations.ts';
import type { VersionGate } from './versions.ts';

/** A member as the leader sees it. */
export interface MemberReport extends PeerIdentity {
  readonly role: 'leader' | 'voter' | 'learner';
  readonly reachable: boolean;
  readonly matchIndex: number;
  /** Committed entries that it lacks. */
  readonly behind: number;
  /** Whether its slot was removed. */
  readonly leaving: boolean;
  /** The highest state version that it supports; 0 if it announced none or was not heard from. */
  readonly version: number;
}

/** All members at one moment. */
export interface MembersReport {
  readonly term: number;
  readonly commitIndex: number;
  readonly slots: readonly SlotName[];
  readonly members: readonly MemberReport[];
  readonly changeUnderWay: boolean;
  /** The state version that every member supports and every joining replica must support. */
  readonly versionInUse: number;
}

/** The result of a leadership transfer. */
export interface StepDown {
  /** Undefined where a later term had begun already. */
  readonly from: SlotName | undefined;
  readonly to: SlotName;
  readonly term: number;
}

/** Dependencies of `LeaderQueries`. */
export interface LeaderQueriesOptions extends StopReservationsOptions {
  readonly versions: Pick<VersionGate, 'versionOf' | 'floor'>;
  readonly changes: ChangeLock;
}

/** Interval for polling the engine's status, in milliseconds. */
const POLL_INTERVAL_MS = 25;
/** Retry interval for a leadership transfer, in milliseconds. */
const TRANSFER_MS = 1_500;

/** Answers operators, while this replica leads. */
export class LeaderQueries {
  readonly #options: LeaderQueriesOptions;
  readonly #stops: StopReservations;

  constructor(options: LeaderQueriesOptions) {
    this.#options = options;
    this.#stops = new StopReservations(options);
  }

  /** @throws ReplicaError REPLICA_NOT_LEADER, REPLICA_NO_LEADER, REPLICA_TIMED_OUT */
  async members(timeoutMs: number): Promise<MembersReport> {
    const { engine, scheduler, slots, liveness } = this.#options;
    let status = await confirmed(engine, timeoutMs);
    // A new leader needs a moment to tell a slow member from a dead one.
    while (!liveness.isSettled(status.term) && !this.#areAllResponding(status)) {
      await sleep(scheduler, POLL_INTERVAL_MS);
      if (engine.isStopped) throw stopped();
      status = leading(engine);
    }
    const { term, commitIndex, configuration } = status;
    const order = slots();
    const members = this.#members().map((peer): MemberReport => {
      const isSelf = peer.nodeId === status.nodeId;
      const match = status.progress.get(peer.nodeId)?.matchIndex ?? 0;
      const matchIndex = isSelf ? Math.max(match, status.appliedIndex) : match;
      const isVoter = [configuration.voters, configuration.votersOutgoing].some((half) =>
        half.includes(peer.nodeId),
      );
      return {
        ...peer,
        role: isSelf ? 'leader' : isVoter ? 'voter' : 'learner',
        reachable: liveness.isLive(peer, status),
        matchIndex,
        behind: Math.max(0, commitIndex - matchIndex),
        leaving: !order.includes(peer.slot),
        version: this.#options.versions.versionOf(peer) ?? 0,
      };
    });
    const changeUnderWay = configuration.votersOutgoing.length > 0;
    const versionInUse = this.#options.versions.floor;
    return { term, commitIndex, slots: order, members, changeUnderWay, versionInUse };
  }

  /** See `StopReservations.canStop`. */
  canStop(slot: SlotName, timeoutMs: number): Promise<StopVerdict> {
    return this.#stops.canStop(slot, timeoutMs);
  }

  /** See `StopReservations.release`. */
  releaseStop(slot: SlotName, timeoutMs: number): Promise<StopVerdict> {
    return this.#stops.release(slot, timeoutMs);
  }

  /**
   * Commits a manifest update or a slot change, unless it would leave no live quorum (I14). No
   * member joins or leaves in between.
   *
   * @throws ReplicaError as `members`, and REPLICA_BUSY while another change is in progress
   */
  async keepingQuorum<Value>(
    change: () => MemberChange,
    timeoutMs: number,
    commit: () => Promise<Value>,
  ): Promise<{ readonly committed: Value } | { readonly loss: QuorumLoss }> {
    const { engine, members, changes } = this.#options;
    const exclusively = <Result>(task: () => Promise<Result>): Promise<Result> =>
      changes.run(task) ?? Promise.reject(new ReplicaError('REPLICA_BUSY'));
    await confirmed(engine, timeoutMs);
    const { slots, accepts } = change();
    // If every member stays, the commit itself proves that there is a quorum.
    if (members().every((member) => slots.includes(member.slot) && accepts(member))) {
      return { committed: await exclusively(commit) };
    }
    const checked = async () => {
      const loss = await this.#stops.observe(
        (facts) => quorumLossOf(change(), facts),
        (found) => found !== undefined,
        timeoutMs,
      );
      return loss === undefined ? { committed: await commit() } : { loss };
    };
    return await this.#stops.inTurn(() => exclusively(checked));
  }

  /**
   * Transfers leadership to the most up-to-date voter, and waits for a new leader. Anybody may ask,
   * so the transfer waits for its turn and for replicas that are catching up (I14).
   *
   * @param term the term in which the caller saw this leader
   * @throws ReplicaError as `members`; REPLICA_TERM_UNKNOWN; REPLICA_NO_SUCCESSOR if no other voter
   *   can take over
   */
  async stepDown(term: number, timeoutMs: number): Promise<StepDown> {
    const { engine, scheduler, liveness } = this.#options;
    const { nodeId: self, term: current } = await confirmed(engine, timeoutMs);
    if (current > term) return this.#ledBy(engine.status(), undefined);
    if (current < term) {
      const fields = { expected: current, found: term };
      throw new ReplicaError('REPLICA_TERM_UNKNOWN', { fields });
    }
    const from = this.#slotOf(self);
    const untilMs = scheduler.monotonicMs() + timeoutMs;
    let againMs = Number.NEGATIVE_INFINITY;
    while (scheduler.monotonicMs() < untilMs) {
      const status = engine.status();
      if (status.term > term && status.leaderId !== 0) return this.#ledBy(status, from);
      const isDue = status.role === 'leader' && scheduler.monotonicMs() >= againMs;
      if (isDue && liveness.mayStepDown(term) && !this.#isLearnerCatchingUp(status)) {
        const successor = this.successor(this.#membersAfter(from));
        if (successor === undefined) throw noSuccessor(from);
        engine.transferLeadership(successor.nodeId);
        againMs = scheduler.monotonicMs() + TRANSFER_MS;
      }
      await sleep(scheduler, POLL_INTERVAL_MS);
    }
    throw new ReplicaError('REPLICA_TIMED_OUT', 'leadership transfer timed out', {
      fields: { timeoutMs },
    });
  }

  /** The responding voter with the longest log whose slot is not being removed. */
  successor(members: readonly PeerIdentity[] = this.#members()): PeerIdentity | undefined {
    const { engine, slots, liveness } = this.#options;
    const status = engine.status();
    const matchOf = ({ nodeId }: PeerIdentity) => status.progress.get(nodeId)?.matchIndex ?? 0;
    const [best] = members
      .filter(({ nodeId }) => nodeId !== status.nodeId)
      .filter(({ nodeId }) => status.configuration.voters.includes(nodeId))
      .filter((peer) => slots().includes(peer.slot) && liveness.isResponding(peer, status))
      .toSorted((left, right) => matchOf(right) - matchOf(left));
    return best;
  }

  /** Asks the best successor to take over, without waiting for it. */
  handOver(): void {
    const successor = this.successor();
    if (successor !== undefined) this.#options.engine.transferLeadership(successor.nodeId);
  }

  /** In this order, repeated transfers reach every voter instead of alternating between two. */
  #membersAfter(slot: string = ''): readonly PeerIdentity[] {
    const all = this.#members().toSorted((left, right) => (left.slot < right.slot ? -1 : 1));
    return [...all.filter((one) => one.slot > slot), ...all.filter((one) => one.slot <= slot)];
  }

  #areAllResponding(status: EngineStatus): boolean {
    const { members, liveness } = this.#options;
    return members().every((peer) => liveness.isResponding(peer, status));
  }

  /** A new leader would start the learner's snapshot transfer again. */
  #isLearnerCatchingUp(status: EngineStatus): boolean {
    const { members, liveness } = this.#options;
    return members().some((peer) => {
      const matchIndex = status.progress.get(peer.nodeId)?.matchIndex ?? 0;
      const isBehind = matchIndex === 0 || matchIndex + CAUGHT_UP_ENTRIES < status.commitIndex;
      const isLearner = status.configuration.learners.includes(peer.nodeId);
      return isLearner && isBehind && liveness.isLive(peer, status);
    });
  }

  /** In the order of the slots, then those of slots that were removed. */
  #members(): readonly PeerIdentity[] {
    const order = this.#options.slots();
    const place = ({ slot }: PeerIdentity) => (order.indexOf(slot) + 1 || order.length + 1) - 1;
    return this.#options.members().toSorted((left, right) => place(left) - place(right));
  }

  #slotOf(nodeId: number): SlotName | undefined {
    return this.#options.members().find((peer) => peer.nodeId === nodeId)?.slot;
  }

  #ledBy({ leaderId, term }: EngineStatus, from: SlotName | undefined): StepDown {
    const to = this.#slotOf(leaderId);
    if (to === undefined) throw new ReplicaError('REPLICA_NO_LEADER');
    return { from, to, term };
  }
}

function noSuccessor(slot: SlotName | undefined): ReplicaError {
  return new ReplicaError('REPLICA_NO_SUCCESSOR', {
    fields: { leader: slot ?? '' },
  });
}
