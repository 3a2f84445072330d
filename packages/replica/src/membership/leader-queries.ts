/**
 * Operator requests to the leader: list members, check whether a slot may stop, and transfer
 * leadership. Every answer follows a ReadIndex round (I5). For stop checks, a member counts as
 * reachable only if it sent messages after the request (stop-reservations.ts).
 */
import type { SlotName } from '@witan/core';
import type { EngineStatus } from '../engine/consensus-engine.ts';
import { ReplicaError } from '../errors.ts';
import type { PeerIdentity } from '../identity.ts';
import { sleep } from '../scheduler.ts';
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
    const status = await confirmed(this.#options.engine, timeoutMs);
    const { slots, liveness } = this.#options;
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
   * Transfers leadership to the most up-to-date voter, and waits for a new leader.
   *
   * @param term the term in which the caller saw this leader
   * @throws ReplicaError as `members`, and REPLICA_NO_SUCCESSOR if no other voter can take over
   */
  async stepDown(term: number, timeoutMs: number): Promise<StepDown> {
    const { engine, scheduler, liveness } = this.#options;
    const self = leading(engine).nodeId;
    const from = this.#slotOf(self);
    if (engine.status().term > term) return this.#ledBy(engine.status(), undefined);
    await confirmed(engine, timeoutMs);
    const untilMs = scheduler.monotonicMs() + timeoutMs;
    while (scheduler.monotonicMs() < untilMs) {
      if (!liveness.isSettled(engine.status().term) && leading(engine).term === term) {
        await sleep(scheduler, POLL_INTERVAL_MS);
        continue;
      }
      const successor = this.successor();
      if (successor === undefined) throw noSuccessor(from);
      engine.transferLeadership(successor.nodeId);
      const againMs = scheduler.monotonicMs() + TRANSFER_MS;
      while (scheduler.monotonicMs() < Math.min(againMs, untilMs)) {
        await sleep(scheduler, POLL_INTERVAL_MS);
        const status = engine.status();
        const isOver = status.leaderId !== 0 && status.leaderId !== self;
        if (isOver) return this.#ledBy(status, from);
      }
    }
    throw new ReplicaError('REPLICA_TIMED_OUT', 'leadership transfer timed out', {
      fields: { timeoutMs },
    });
  }

  /** The best successor: the live voter with the longest log whose slot is not being removed. */
  successor(): PeerIdentity | undefined {
    const { engine, slots, liveness } = this.#options;
    const status = engine.status();
    const matchOf = ({ nodeId }: PeerIdentity) => status.progress.get(nodeId)?.matchIndex ?? 0;
    const [best] = this.#members()
      .filter(({ nodeId }) => nodeId !== status.nodeId)
      .filter(({ nodeId }) => status.configuration.voters.includes(nodeId))
      .filter((peer) => slots().includes(peer.slot) && liveness.isLive(peer, status))
      .toSorted((left, right) => matchOf(right) - matchOf(left));
    return best;
  }

  /** Asks the best successor to take over, without waiting for it. */
  handOver(): void {
    const successor = this.successor();
    if (successor !== undefined) this.#options.engine.transferLeadership(successor.nodeId);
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
