/**
 * Starts a new generation of sealing keys after a member has left, when an epoch begins, and when
 * owners request one. The leader proposes it as a sealed command, and every replica applies it in
 * log order. A removed member never receives that command, so its disk cannot decrypt later data.
 *
 * A generation covers a removal only if it was created after the removal was applied. An earlier
 * one may have reached the removed member's disk.
 */
import { describeError } from '@witan/core';
import type { KeyGenerations } from './keyring.ts';

/** Dependencies of `Rekeying`. */
export interface RekeyingOptions {
  readonly generations: KeyGenerations;
  /** Whether an epoch above the first begins here. */
  readonly isNewEpoch: boolean;
  readonly onEvent: (event: string, fields: Readonly<Record<string, string | number>>) => void;
}

/** Knows when the next generation of sealing keys is due, and proposes it. */
export class Rekeying {
  readonly #options: RekeyingOptions;
  /** The latest log index after which a new generation is required. */
  #demandedAt: number;
  /** The index up to which the newest generation covers removals. */
  #coveredUpTo = 0;
  #proposing = false;

  constructor(options: RekeyingOptions) {
    this.#options = options;
    this.#demandedAt = options.isNewEpoch ? 1 : 0;
  }

  /** Whether a generation is still to begin. */
  get isDue(): boolean {
    return this.#demandedAt > this.#coveredUpTo;
  }

  /**
   * Requests a new generation: at this index a member left, owners asked for one, or a snapshot was
   * restored, which may hide a removal.
   */
  demand(index: number): void {
    this.#demandedAt = Math.max(this.#demandedAt, index);
  }

  /**
   * Applies a command that starts a generation.
   *
   * @returns false for any other command
   */
  take(command: Uint8Array, isCapped?: boolean): boolean {
    const begun = this.#options.generations.take(command, isCapped);
    if (begun === undefined) return false;
    this.#coveredUpTo = Math.max(this.#coveredUpTo, begun.afterIndex);
    this.#options.onEvent('sealing keys renewed', { generation: begun.generation });
    return true;
  }

  /**
   * Call at regular intervals on the leader, outside of a joint configuration.
   *
   * @param propose proposes a command
   */
  async tick(
    appliedIndex: number,
    propose: (command: Uint8Array) => Promise<unknown>,
  ): Promise<void> {
    const { generations, onEvent } = this.#options;
    if (this.#proposing || !this.isDue) return;
    this.#proposing = true;
    try {
      await propose(generations.begin(appliedIndex));
    } catch (error) {
      onEvent('renewing the sealing keys failed; retrying', { error: describeError(error) });
    } finally {
      this.#proposing = false;
    }
  }
}
