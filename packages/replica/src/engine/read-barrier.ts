/**
 * ReadIndex rounds (I5). A round only covers writes that were acknowledged before it began, so its
 * answer confirms only the reads that were already waiting then (etcd issue 20418).
 *
 * Rounds are numbered, and a retry is a new round. The number is part of the round's ID, so an
 * answer counts however late it is, and unanswered rounds take no memory here.
 */
import { bytesEqual, CanonicalWriter } from '@witan/core';
import type { Scheduler } from '../scheduler.ts';
import { Waiters } from './waiters.ts';

export interface ReadBarrierOptions {
  readonly scheduler: Scheduler;
  readonly nodeId: number;
  /** Starts a round; may do nothing when there is no leader. */
  readonly readIndex: (context: Uint8Array) => void;
  readonly retryMs: number;
  readonly waitersMax: number;
}

/** Collects reads into rounds and resolves each with the index that it must wait for. */
export class ReadBarrier {
  readonly #options: ReadBarrierOptions;
  /** Reads, by the first round that begins after them. */
  readonly #waiters: Waiters<number, number>;
  #nextRound = 1;
  /** Set while a round is awaited. New reads then share the next one. */
  #cancelRetry: (() => void) | undefined;

  constructor(options: ReadBarrierOptions) {
    this.#options = options;
    this.#waiters = new Waiters(options.scheduler, options.waitersMax);
  }

  /** Resolves with the index that the state must have reached. */
  wait(timeoutMs: number): Promise<number> {
    const answer = this.#waiters.wait(this.#nextRound, timeoutMs, 'REPLICA_NO_LEADER');
    if (this.#cancelRetry === undefined) this.#startRound();
    return answer;
  }

  /** A round was confirmed. */
  confirmed(context: Uint8Array, index: number): void {
    const round = this.#parseContext(context);
    if (round === undefined) return;
    for (const key of this.#waiters.keys()) if (key <= round) this.#waiters.resolve(key, index);
    if (this.#waiters.has(this.#nextRound)) this.#startRound();
    else if (this.#waiters.size === 0) this.#stopRetrying();
  }

  /** The leader changed: retry pending reads immediately. */
  leaderFound(): void {
    this.#startRound();
  }

  stop(): void {
    this.#stopRetrying();
    this.#waiters.rejectAll();
  }

  #startRound(): void {
    this.#stopRetrying();
    if (this.#waiters.size === 0) return;
    const { scheduler, retryMs, readIndex } = this.#options;
    const context = this.#encodeContext(this.#nextRound);
    this.#nextRound += 1;
    this.#cancelRetry = scheduler.after(retryMs, () => this.#startRound());
    readIndex(context);
  }

  #stopRetrying(): void {
    this.#cancelRetry?.();
    this.#cancelRetry = undefined;
  }

  #encodeContext(round: number): Uint8Array {
    return new CanonicalWriter().u64(this.#options.nodeId).u64(round).finish();
  }

  /** @returns the round, or undefined unless this barrier has started it */
  #parseContext(context: Uint8Array): number | undefined {
    const round = context.subarray(8).reduce((value, byte) => value * 256 + byte, 0);
    const isOwn = round < this.#nextRound && bytesEqual(context, this.#encodeContext(round));
    return isOwn ? round : undefined;
  }
}
