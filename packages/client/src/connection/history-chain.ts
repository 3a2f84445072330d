/**
 * Verifies a history incrementally, each transition against its predecessor (I6). It starts at the
 * first transition or after a previously verified part. Each transition contains a hash that covers
 * all earlier ones, so continuing from a verified part verifies the whole chain.
 */
import type { ClusterId, Crypto, Sha256Hex } from '@witan/core';
import {
  ManifestError,
  NO_TRANSITION,
  TRANSITIONS_MAX,
  checkHistoryLink,
  checkHistoryPosition,
  checkHistorySignature,
  transitionHash,
  type HighWaterMark,
  type HistoryKeys,
  type SignedTransition,
  type Transition,
  type VerifiedHistory,
} from '@witan/manifest';
import { ClientError } from '../errors.ts';
import type { KnownHistory } from './known-history.ts';
import { refuseBelow } from '../trust/refuse-below.ts';

export class HistoryChain {
  readonly #hashes: Sha256Hex[];
  readonly #transitions: Transition[];
  readonly #cluster: ClusterId;
  readonly #keys: HistoryKeys;
  readonly #crypto: Crypto;
  /** The last generation that was verified earlier. */
  readonly #known: number;
  #head: Sha256Hex;
  #epoch: number;

  /** @param known absent to begin with the first transition */
  constructor(
    cluster: ClusterId,
    keys: HistoryKeys,
    crypto: Crypto,
    known: KnownHistory | undefined,
  ) {
    this.#cluster = cluster;
    // Copied in one piece, because the hashes of a known part have gaps.
    this.#hashes = known?.history.hashes.slice() ?? [];
    this.#transitions = known?.history.transitions.slice() ?? [];
    this.#head = known?.history.head ?? NO_TRANSITION;
    this.#epoch = known?.epoch ?? 0;
    this.#known = this.#hashes.length;
    this.#keys = keys;
    this.#crypto = crypto;
  }

  /** The generation of the transition that has to come next. */
  get next(): number {
    return this.#hashes.length + 1;
  }

  /** @throws ManifestError with one of the HISTORY_ codes; ClientError CLIENT_HISTORY_FORKED */
  add(signed: SignedTransition): void {
    const { next } = this;
    const { transition } = signed;
    if (next > TRANSITIONS_MAX) {
      const fields = { path: 'transitions', expected: TRANSITIONS_MAX, found: next };
      throw new ManifestError('HISTORY_TOO_LONG', fields);
    }
    checkHistoryPosition(transition, next, { clusterId: this.#cluster, epoch: this.#epoch });
    checkHistorySignature(signed, this.#keys, this.#crypto);
    const { previous: found } = transition;
    // Validly signed, but its predecessor differs from the verified one.
    if (found !== this.#head && next === this.#known + 1 && next > 1) {
      refuseBelow({ kind: 'fork', expected: this.#head, found });
    }
    checkHistoryLink(transition, this.#head);
    this.#epoch = transition.epoch;
    this.#head = transitionHash(transition, this.#crypto);
    this.#hashes.push(this.#head);
    this.#transitions.push(transition);
  }

  /**
   * The history up to a high-water mark.
   *
   * @param mark verified; may be older than the known state if it belongs to the same history
   * @throws ClientError CLIENT_HISTORY_INVALID, CLIENT_HISTORY_FORKED, CLIENT_BELOW_FLOOR
   */
  upTo({ generation: newest, transitionHash: head }: HighWaterMark): VerifiedHistory {
    const hash = this.#hashes[newest - 1];
    if (newest <= this.#known) {
      const first = this.#transitions[0]?.generation ?? this.next;
      if (hash === undefined || newest < first) {
        refuseBelow({ kind: 'lower-generation', expected: first, found: newest });
      } else if (hash !== head) refuseBelow({ kind: 'fork', expected: hash, found: head });
    } else if (newest !== this.#hashes.length || hash !== head) {
      throw new ClientError('CLIENT_HISTORY_INVALID', {
        expected: `${newest} transitions up to ${head}`,
        found: `${this.#hashes.length} up to ${this.#head}`,
      });
    }
    const isOfIt = ({ generation }: Transition): boolean => generation <= newest;
    return {
      transitions: this.#transitions.filter(isOfIt),
      hashes: this.#hashes.slice(0, newest),
      head,
    };
  }
}
