/**
 * Decides when a follower campaigns. Followers take turns in order of node ID, to avoid a split
 * vote. Every campaign starts with a PreVote, which followers that still hear the leader ignore, so
 * one broken connection does not depose it. Safety does not depend on any of these times.
 *
 * | Evidence                                        | First follower campaigns after |
 * | ----------------------------------------------- | ------------------------------ |
 * | The connection closed, and reconnecting failed  | a tenth of a heartbeat         |
 * | The connection closed                           | 1.5 heartbeats of silence      |
 * | None                                            | 1.5 minimum election timeouts  |
 */
import type { BasicStatus } from 'raft-ts';
import type { Scheduler } from '../scheduler.ts';
import type { EngineTuning } from './tuning.ts';

/** What happened to the connection to a peer: it closed, or it also could not be reopened. */
export type ConnectionLoss = 'closed' | 'refused';

/** Dependencies and settings of `LeaderWatch`. */
export interface LeaderWatchOptions {
  readonly scheduler: Scheduler;
  readonly status: () => Pick<BasicStatus, 'role' | 'lead' | 'term'>;
  /** This node's `rankAfter` that leader. */
  readonly rank: (leader: number) => number;
  /** Number of messages received from that node. */
  readonly heard: (nodeId: number) => number;
  /** Time in which a live leader would be heard, in milliseconds. */
  readonly silenceMs: number;
  readonly randomInt: (bound: number) => number;
  /** The leader is presumed dead: another follower's PreVote may now be granted. */
  readonly onGone: () => void;
  /** Starts a PreVote, even if one was started before. */
  readonly campaign: () => void;
}

/** Maximum number of PreVote attempts before falling back to the election timeout. */
const PRE_VOTES_MAX = 40;
/** In heartbeat intervals: the wait for the leader, and that for each follower of a lower rank. */
const WAIT = 1.5;
/** In heartbeat intervals: the wait for a leader that refuses connections. */
const REFUSED_WAIT = 0.1;
/** A dead leader's last messages can arrive after the loss. Each restarts the wait, this often. */
const RESTARTS_MAX = 2;

/**
 * A node's place among the leader's successors, from 0. The order of IDs starts after the leader
 * and wraps around, so that two overloaded nodes cannot keep succeeding each other.
 */
export function rankAfter(leader: number, nodeId: number, voters: readonly number[]): number {
  const isBetween = (id: number): boolean =>
    leader < nodeId ? id > leader && id < nodeId : id > leader || id < nodeId;
  return voters.filter(isBetween).length;
}

/**
 * The election timeout of a follower that has a leader. It exceeds the other followers' leases
 * (`electionTicks`) by a margin, so that they grant its first PreVote.
 */
export function followerTimeoutTicks(
  { electionTicks, heartbeatTicks }: Pick<EngineTuning, 'electionTicks' | 'heartbeatTicks'>,
  rank: number,
): number {
  return Math.ceil(WAIT * (electionTicks + rank * heartbeatTicks));
}

/** Reacts to a lost connection to the leader. */
export class LeaderWatch {
  readonly #options: LeaderWatchOptions;
  #cancel: (() => void) | undefined;
  #suspect = 0;
  #restartsLeft = 0;
  /** When the current series of PreVotes began. */
  #askedAtMs = 0;
  /** The last wait for votes since the leader was lost, or 0. */
  #voteWaitMs = 0;

  constructor(options: LeaderWatchOptions) {
    this.#options = options;
  }

  /** Reports the loss of the connection to a node. */
  connectionLost(nodeId: number, loss: ConnectionLoss): void {
    if (!this.#follows(nodeId)) return;
    const isWatching = this.#cancel !== undefined && this.#suspect === nodeId;
    if (isWatching && loss === 'closed') return;
    this.#suspect = nodeId;
    this.#restartsLeft = RESTARTS_MAX;
    this.#awaitSilence(loss === 'refused' ? REFUSED_WAIT : WAIT);
  }

  #awaitSilence(heartbeats: number): void {
    const { heard, silenceMs } = this.#options;
    const before = heard(this.#suspect);
    this.#after(heartbeats * silenceMs, () => {
      if (this.#follows(this.#suspect) && heard(this.#suspect) === before) this.#askInTurn();
      else this.#restart();
    });
  }

  /** Waits again if the suspected leader was heard. */
  #restart(): void {
    if (this.#restartsLeft === 0 || !this.#follows(this.#suspect)) return;
    this.#restartsLeft -= 1;
    this.#awaitSilence(WAIT);
  }

  #askInTurn(): void {
    const { status, rank, silenceMs, onGone } = this.#options;
    const { term } = status();
    this.#voteWaitMs = 0;
    onGone();
    this.#after(rank(this.#suspect) * WAIT * silenceMs, () => {
      const now = status();
      // Otherwise an election has begun, or the leader was heard.
      if (now.term === term && now.lead === 0) this.#ask(PRE_VOTES_MAX);
      else this.#restart();
    });
  }

  /**
   * Repeats the PreVote. A follower that notices the failure later has ignored the first request,
   * and its own is refused if its log is shorter. Without a retry, both would wait for their
   * election timeouts.
   */
  #ask(times: number): void {
    const { scheduler, status, silenceMs, campaign } = this.#options;
    const isRepeated = times < PRE_VOTES_MAX && status().role === 'StatePreCandidate';
    if (!isRepeated) this.#askedAtMs = scheduler.monotonicMs();
    campaign();
    this.#lookAgain(times - 1, silenceMs / 4, 'StatePreCandidate');
  }

  /** @param stuckAs the role in which no majority came within that time */
  #lookAgain(times: number, waitMs: number, stuckAs: BasicStatus['role']): void {
    if (times === 0) return;
    // Up to twice the time, so that two candidates do not ask again at once.
    this.#after(waitMs + this.#options.randomInt(Math.ceil(waitMs)), () => {
      const { role } = this.#options.status();
      if (role === stuckAs) this.#ask(times);
      else if (role === 'StateCandidate') this.#awaitVotes(times);
      else this.#restart();
    });
  }

  /**
   * A split vote needs another term, but that discards the votes in flight. They take a round trip,
   * as the PreVote did, and a disk sync. The wait doubles in case the disk is slow. Raft's own
   * election timeout remains the upper limit.
   */
  #awaitVotes(times: number): void {
    const { scheduler, silenceMs } = this.#options;
    const preVoteMs = scheduler.monotonicMs() - this.#askedAtMs;
    this.#voteWaitMs = Math.max(silenceMs, 2 * preVoteMs, 2 * this.#voteWaitMs);
    this.#lookAgain(times, this.#voteWaitMs, 'StateCandidate');
  }

  #after(waitMs: number, then: () => void): void {
    this.#cancel?.();
    this.#cancel = this.#options.scheduler.after(waitMs, () => {
      this.#cancel = undefined;
      then();
    });
  }

  #follows(nodeId: number): boolean {
    const { role, lead } = this.#options.status();
    return role === 'StateFollower' && lead === nodeId;
  }

  stop(): void {
    this.#cancel?.();
  }
}
