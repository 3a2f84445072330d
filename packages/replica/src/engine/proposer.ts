/**
 * Appends proposals to the log and reports their outcomes. Proposals from one loop iteration are
 * batched, and those that arrive during a leadership transfer wait until it ends.
 *
 * The entry applied at a proposal's index determines its outcome. A leader that lost leadership
 * therefore keeps waiting for a while: after a planned transfer, its successor commits everything
 * that it appended within a few round trips.
 */
import { assert } from '@witan/core';
import { RaftError, type RawNode } from 'raft-ts';
import { ReplicaError } from '../errors.ts';
import type { Scheduler } from '../scheduler.ts';
import type { Applied } from './consensus-engine.ts';
import { Waiters } from './waiters.ts';

/** Dependencies and limits of `Proposer`. */
export interface ProposerOptions {
  readonly node: () => RawNode;
  readonly scheduler: Scheduler;
  readonly waitersMax: number;
  /** Maximum batch size in bytes. A single proposal may exceed it. */
  readonly batchBytesMax: number;
  /** Time that a former leader waits for the outcomes of its proposals, in milliseconds. */
  readonly afterLossMs: number;
}

interface Queued {
  readonly sequence: number;
  readonly data: Uint8Array;
}

/** The position of an entry in the log. */
export interface EntryPosition {
  readonly index: number;
  readonly term: number;
}

/** The proposal that was appended at an index. */
interface Expected {
  readonly sequence: number;
  readonly kind: 'command' | 'change';
  readonly term: number;
}

/** Appends proposals to the log and reports their outcomes. */
export class Proposer<Outcome = unknown> {
  readonly #options: ProposerOptions;
  readonly #waiters: Waiters<number, Applied<Outcome> | undefined>;
  readonly #expected = new Map<number, Expected>();
  #queue: Queued[] = [];
  #lastSequence = 0;

  constructor(options: ProposerOptions) {
    this.#options = options;
    this.#waiters = new Waiters(options.scheduler, options.waitersMax);
  }

  /** A number for the next proposal. */
  nextSequence(): number {
    this.#lastSequence += 1;
    return this.#lastSequence;
  }

  /** Queues an entry. @returns its outcome @throws ReplicaError as a rejection */
  async submit(sequence: number, data: Uint8Array, timeoutMs: number): Promise<Applied<Outcome>> {
    const answer = this.#waiters.wait(sequence, timeoutMs, 'REPLICA_TIMED_OUT');
    if (this.#waiters.has(sequence)) this.#queue.push({ sequence, data });
    const applied = await answer;
    assert(applied !== undefined, 'a command that was applied has an outcome');
    return applied;
  }

  /** Proposes a membership change immediately, after all queued entries. */
  async submitChange(sequence: number, timeoutMs: number, propose: () => void): Promise<void> {
    this.flush();
    const answer = this.#waiters.wait(sequence, timeoutMs, 'REPLICA_TIMED_OUT');
    if (this.#waiters.has(sequence)) this.#try(sequence, 'change', propose);
    await answer;
  }

  /** Passes the queue to the core, unless a leadership transfer is in progress. */
  flush(): void {
    if (this.#queue.length === 0) return;
    const { role, lead, leadTransferee } = this.#options.node().basicStatus();
    if (role !== 'StateLeader') {
      const error = notLeader(lead);
      for (const { sequence } of this.#queue.splice(0)) this.#waiters.reject(sequence, error);
      return;
    }
    if (leadTransferee !== 0) return;
    // Drop proposals whose callers have timed out; they were never appended.
    const batch = this.#queue.filter(({ sequence }) => this.#waiters.has(sequence));
    this.#queue = [];
    for (const part of partsOf(batch, this.#options.batchBytesMax)) {
      if (this.#order(part)) continue;
      // Propose individually, so that as many as possible fit within the log's limit.
      for (const { sequence, data } of part) {
        this.#try(sequence, 'command', () => {
          this.#options.node().propose(data);
        });
      }
    }
  }

  /** A command was applied; `own` is this proposer's number for it, if it has one. */
  applied(place: EntryPosition, own: number | undefined, outcome: Outcome): void {
    if (own !== undefined) this.#waiters.resolve(own, { index: place.index, outcome });
    this.passed(place, own);
  }

  /** An entry was applied at an index: a command, a configuration change, or an empty entry. */
  passed({ index, term }: EntryPosition, own: number | undefined): void {
    if (own !== undefined) this.#waiters.resolve(own, undefined);
    const expected = this.#expected.get(index);
    if (expected === undefined) return;
    this.#expected.delete(index);
    if (expected.sequence === own) return;
    this.#waiters.reject(expected.sequence, displaced(expected, { index, term }));
  }

  /** A snapshot skipped ahead, so the entries at earlier indexes are unknown. */
  skippedTo(index: number): void {
    for (const [at, { sequence }] of this.#expected) {
      if (at > index) continue;
      this.#expected.delete(at);
      this.#waiters.reject(sequence, outcomeUnknown());
    }
  }

  /** This node does not lead any more. */
  leadershipLost(): void {
    this.flush();
    const last = this.#lastSequence;
    this.#options.scheduler.after(this.#options.afterLossMs, () => {
      for (const key of this.#waiters.keys()) {
        if (key <= last) this.#waiters.reject(key, outcomeUnknown());
      }
      for (const [at, { sequence }] of this.#expected) {
        if (sequence <= last) this.#expected.delete(at);
      }
    });
  }

  stop(): void {
    this.#queue = [];
    this.#waiters.rejectAll();
  }

  #order(batch: readonly Queued[]): boolean {
    const node = this.#options.node();
    const { lastIndex, term } = node.basicStatus();
    try {
      node.proposeAll(batch.map(({ data }) => data));
    } catch (error) {
      if (error instanceof RaftError && error.code === 'RAFT_PROPOSAL_DROPPED') return false;
      throw error;
    }
    batch.forEach(({ sequence }, at) => {
      this.#expect(lastIndex + 1 + at, { sequence, kind: 'command', term });
    });
    return true;
  }

  #try(sequence: number, kind: Expected['kind'], propose: () => void): void {
    const { lastIndex, term } = this.#options.node().basicStatus();
    try {
      propose();
      this.#expect(lastIndex + 1, { sequence, kind, term });
    } catch (error) {
      this.#waiters.reject(sequence, error instanceof RaftError ? busy(error.code, error) : error);
    }
  }

  /**
   * An earlier proposal at this index is no longer in this leader's log. Other replicas may still
   * have it, and commit it if this leader loses leadership before the new entry is committed.
   */
  #expect(index: number, expected: Expected): void {
    const before = this.#expected.get(index);
    if (before !== undefined) this.#waiters.reject(before.sequence, outcomeUnknown());
    this.#expected.set(index, expected);
  }
}

function partsOf(queue: readonly Queued[], bytesMax: number): readonly (readonly Queued[])[] {
  const parts: Queued[][] = [];
  let bytes = Infinity;
  for (const one of queue) {
    bytes += one.data.byteLength;
    if (bytes > bytesMax) {
      parts.push([]);
      bytes = one.data.byteLength;
    }
    parts.at(-1)?.push(one);
  }
  return parts;
}

/** The error for a proposal to a replica that is not the leader. */
export function notLeader(leaderId: number): ReplicaError {
  const fields = { leaderId };
  return new ReplicaError('REPLICA_NOT_LEADER', 'this replica is not the leader', { fields });
}

/** The error for an entry that the log cannot accept now. */
export function busy(code: string, cause?: unknown): ReplicaError {
  return new ReplicaError('REPLICA_BUSY', 'the proposal was dropped', {
    fields: { code },
    ...(cause === undefined ? {} : { cause }),
  });
}

function outcomeUnknown(): ReplicaError {
  return new ReplicaError('REPLICA_OUTCOME_UNKNOWN');
}

/** The error for a proposal whose index was taken by another entry. */
function displaced(expected: Expected, { index, term }: EntryPosition): ReplicaError {
  if (expected.kind === 'command' || expected.term !== term) return notLeader(0);
  return new ReplicaError('REPLICA_MEMBERSHIP_REFUSED', { fields: { index } });
}
