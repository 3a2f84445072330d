/**
 * Lets one replica stop at a time. Permission is a reservation held by the stopping replica itself
 * (`StopMark`), so that it survives a leader change:
 *
 * 1. Requests are handled one at a time.
 * 2. Every voter is asked whether it holds a reservation. If another one does, the request fails.
 * 3. The replica takes a short reservation. After a ReadIndex round confirms this leader, it takes
 *    the full one, provided that the short one has not expired.
 *
 * Two leaders cannot both grant one: the round in (3) starts after the short reservation was taken,
 * and its quorum had not yet voted for a later leader. So a later leader runs (2) afterwards and
 * finds the reservation. A replica that does not answer counts as down.
 */
import type { IncarnationId, SlotName } from '@witan/core';
import type { ConsensusEngine, EngineStatus } from '../engine/consensus-engine.ts';
import { ReplicaError } from '../errors.ts';
import type { PeerIdentity } from '../identity.ts';
import { sleep, within, type Scheduler } from '../scheduler.ts';
import { CAUGHT_UP_ENTRIES } from './admission.ts';
import { decideStop, type StopFacts, type StopVerdict } from './judge-stop.ts';
import type { MemberLiveness } from './liveness.ts';
import { STOP_HELD_MS, type StopMark } from './stop-mark.ts';

/** Dependencies of `StopReservations`. */
export interface StopReservationsOptions {
  readonly engine: ConsensusEngine;
  readonly scheduler: Scheduler;
  readonly slots: () => readonly SlotName[];
  readonly members: () => readonly PeerIdentity[];
  readonly liveness: MemberLiveness;
  /** This replica's own. */
  readonly stopMark: StopMark;
  readonly peers: StopCalls;
}

/** The call with which the leader manages a member's stop reservation. */
export interface StopCalls {
  /**
   * Extends a member's reservation to at least this many milliseconds. 0 only queries it; `release`
   * ends it.
   *
   * @returns the remaining time before the call; `unknown` from a build without reservations
   */
  holdStop(
    slot: SlotName,
    receiver: IncarnationId,
    forMs: number | 'release',
  ): Promise<HeldStop | 'unknown'>;
}

/** A member's stop reservation. */
interface HeldStop {
  readonly heldMs: number;
  /** Whether it has been told to shut down. */
  readonly leaving?: boolean;
}

/** `unknown`: the member's build does not support reservations, so it never holds one. */
type Hold = HeldStop | 'unknown' | 'silent';

/** Interval for polling message counts, in milliseconds. */
const POLL_INTERVAL_MS = 25;
/** Time allowed for messages sent before the request to arrive, in milliseconds. */
const UNDER_WAY_MS = 100;
/** Followers answer heartbeats many times within this, in milliseconds. */
const FRESH_MS = 600;
/** Timeout for querying a replica's reservation, in milliseconds. */
const ASK_MS = 1_000;
/** The first, short hold: longer than a ReadIndex round takes, in milliseconds. */
const SHORT_MS = 5_000;

/** On the leader, grants a stop reservation to one replica at a time. */
export class StopReservations {
  readonly #options: StopReservationsOptions;
  /** Queued requests by slot. Requests for the same slot share one answer. */
  readonly #waiting = new Map<SlotName, Promise<StopVerdict>>();
  #last: Promise<unknown> = Promise.resolve();

  constructor(options: StopReservationsOptions) {
    this.#options = options;
  }

  /** @throws ReplicaError REPLICA_NOT_LEADER, REPLICA_NO_LEADER, REPLICA_TIMED_OUT, REPLICA_BUSY */
  canStop(slot: SlotName, timeoutMs: number): Promise<StopVerdict> {
    const isKnown =
      this.#options.slots().includes(slot) ||
      this.#options.members().some((peer) => peer.slot === slot);
    // Nothing to reserve, and arbitrary slot names must not fill the queue (I10).
    if (!isKnown) return this.#judge(slot, timeoutMs);
    const waiting = this.#waiting.get(slot);
    if (waiting !== undefined) return waiting;
    const turn = this.inTurn(() => {
      this.#waiting.delete(slot);
      return this.#decide(slot, timeoutMs);
    });
    this.#waiting.set(slot, turn);
    return turn;
  }

  /** Runs a task while no reservation is being granted. */
  inTurn<Value>(task: () => Promise<Value>): Promise<Value> {
    const turn = this.#last.then(task);
    this.#last = turn.catch(() => undefined);
    return turn;
  }

  /**
   * Decides on facts that are newer than the call: a member is ready only if it has answered since.
   *
   * @param needsMore whether a verdict could change once more members have answered
   * @throws ReplicaError as `canStop`
   */
  async observe<Verdict>(
    decide: (facts: StopFacts) => Verdict,
    needsMore: (verdict: Verdict) => boolean,
    timeoutMs: number,
  ): Promise<Verdict> {
    const { engine, scheduler, slots, members } = this.#options;
    await confirmed(engine, timeoutMs);
    const asked = members().map(async (peer) => [peer.nodeId, await this.#hold(peer, 0)] as const);
    // Wait out in-flight messages: their sender may have died since.
    const [answers] = await Promise.all([Promise.all(asked), sleep(scheduler, UNDER_WAY_MS)]);
    const holds = new Map(answers);
    const heldBy = (nodeId: number): HeldStop | undefined => {
      const hold = holds.get(nodeId);
      return typeof hold === 'object' ? hold : undefined;
    };
    const before = leading(engine).progress;
    const untilMs = scheduler.monotonicMs() + Math.min(FRESH_MS, timeoutMs);
    for (;;) {
      const status = leading(engine);
      const verdict = decide({
        slots: slots(),
        members: members(),
        configuration: status.configuration,
        isReady: (nodeId) => holds.get(nodeId) !== 'silent' && isReady(nodeId, status, before),
        heldMs: (nodeId) => heldBy(nodeId)?.heldMs ?? 0,
        isLeaving: (nodeId) => heldBy(nodeId)?.leaving,
      });
      if (!needsMore(verdict) || scheduler.monotonicMs() >= untilMs) return verdict;
      await sleep(scheduler, POLL_INTERVAL_MS);
    }
  }

  /**
   * Releases a slot's reservation, so that another slot can get one.
   *
   * @returns whether its process might stop anyway
   * @throws ReplicaError as `canStop`
   */
  async release(slot: SlotName, timeoutMs: number): Promise<StopVerdict> {
    const verdict = await this.#judge(slot, timeoutMs);
    const processes = this.#options.members().filter((peer) => peer.slot === slot);
    await Promise.all(processes.map((peer) => this.#hold(peer, 'release')));
    return verdict;
  }

  async #decide(slot: SlotName, timeoutMs: number): Promise<StopVerdict> {
    const verdict = await this.#judge(slot, timeoutMs);
    if (!verdict.safe) return verdict;
    const { engine, members, liveness } = this.#options;
    const { term } = leading(engine);
    const processes = members().filter((peer) => peer.slot === slot);
    const live = processes.find((peer) => liveness.isLive(peer, engine.status()));
    // An exited process holds no reservation, and already counts as down.
    if (live === undefined) return verdict;
    const first = await this.#hold(live, SHORT_MS);
    if (first === 'unknown') return verdict;
    if (first === 'silent') throw notReserved();
    await confirmed(engine, timeoutMs);
    const second = await this.#hold(live, STOP_HELD_MS);
    const isHeld = typeof second === 'object' && second.heldMs > 0;
    if (!isHeld || leading(engine).term !== term) throw notReserved();
    return { ...verdict, reservedMs: STOP_HELD_MS };
  }

  #judge(slot: SlotName, timeoutMs: number): Promise<StopVerdict> {
    return this.observe(
      (facts) => decideStop(slot, facts),
      ({ code }) => code === 'QUORUM_WOULD_BE_LOST',
      timeoutMs,
    );
  }

  /** See `StopCalls.holdStop`. */
  async #hold(peer: PeerIdentity, forMs: number | 'release'): Promise<Hold> {
    const { engine, scheduler, stopMark, peers } = this.#options;
    if (peer.nodeId === engine.status().nodeId) {
      return { heldMs: stopMark.hold(forMs), leaving: stopMark.isLeaving };
    }
    try {
      const asked = peers.holdStop(peer.slot, peer.incarnation, forMs);
      return (await within(scheduler, ASK_MS, asked)) ?? 'silent';
    } catch {
      return 'silent';
    }
  }
}

function notReserved(): ReplicaError {
  return new ReplicaError('REPLICA_BUSY', 'the stop could not be reserved; retry');
}

/** The status of a replica that leads. @throws ReplicaError REPLICA_NOT_LEADER */
export function leading(engine: ConsensusEngine): EngineStatus {
  const status = engine.status();
  if (status.role === 'leader') return status;
  throw new ReplicaError('REPLICA_NOT_LEADER', 'this replica is not the leader');
}

/**
 * The status of a leader that a quorum has confirmed since the call (I5).
 *
 * @throws ReplicaError REPLICA_NOT_LEADER, REPLICA_NO_LEADER, REPLICA_TIMED_OUT
 */
export async function confirmed(engine: ConsensusEngine, timeoutMs: number): Promise<EngineStatus> {
  leading(engine);
  await engine.readBarrier({ timeoutMs });
  return leading(engine);
}

function isReady(nodeId: number, status: EngineStatus, before: EngineStatus['progress']): boolean {
  if (nodeId === status.nodeId) return true;
  const now = status.progress.get(nodeId);
  if (now === undefined) return false;
  const isHeard = now.heard > (before.get(nodeId)?.heard ?? 0);
  return isHeard && now.matchIndex + CAUGHT_UP_ENTRIES >= status.commitIndex;
}
