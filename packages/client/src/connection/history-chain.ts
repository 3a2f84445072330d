/**
 * Verifies a history incrementally, each transition against its predecessor (I6). It starts at the
 * first transition or after a previously verified part. Each transition contains a hash that covers
 * all earlier ones, so continuing from a verified part verifies the whole chain.
 */
import type { ClusterId, Crypto, Sha256Hex } from '@witan/core';
import {
  ManifestError,
  NO_TRANSITION,
  TRANSITIONS_HELD_MAX,
  checkHistoryLink,
  checkHistoryPosition,
  checkHistorySignature,
  transitionHash,
  followsGap,
  generationsIn,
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
  #omittedUpTo: number;

  /** @param known absent to begin with the first transition */
  constructor(
    cluster: ClusterId,
    keys: HistoryKeys,
    crypto: Crypto,
    known: KnownHistory | undefined,
  ) {
    this.#cluster = cluster;
    this.#hashes = hashesUpTo(known?.history.hashes ?? [], Infinity);
    this.#omittedUpTo = known?.history.omittedUpTo ?? 0;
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

  /** Accepts gaps up to a generation, which the result then reports. */
  omit(upTo: number): void {
    this.#omittedUpTo = Math.max(this.#omittedUpTo, upTo);
  }

  /** @throws ManifestError with one of the HISTORY_ codes; ClientError CLIENT_HISTORY_FORKED */
  add(signed: SignedTransition): void {
    const { transition } = signed;
    const isAfterGap = followsGap(transition, this.next, this.#omittedUpTo);
    const next = isAfterGap ? transition.generation : this.next;
    if (this.#transitions.length >= TRANSITIONS_HELD_MAX) {
      const fields = { path: 'transitions', expected: TRANSITIONS_HELD_MAX, found: 'more' };
      throw new ManifestError('HISTORY_TOO_LONG', fields);
    }
    checkHistoryPosition(transition, next, { clusterId: this.#cluster, epoch: this.#epoch });
    checkHistorySignature(signed, this.#keys, this.#crypto);
    const { previous: found } = transition;
    // Validly signed, but its predecessor differs from the verified one.
    if (found !== this.#head && next === this.#known + 1 && next > 1) {
      refuseBelow({ kind: 'fork', expected: this.#head, found });
    }
    if (!isAfterGap) checkHistoryLink(transition, this.#head);
    this.#epoch = transition.epoch;
    this.#head = transitionHash(transition, this.#crypto);
    this.#hashes[next - 1] = this.#head;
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
      hashes: hashesUpTo(this.#hashes, newest),
      head,
      ...(this.#omittedUpTo > 0 && { omittedUpTo: this.#omittedUpTo }),
    };
  }
}

/** As `slice`, which would visit every hole. */
function hashesUpTo(hashes: readonly Sha256Hex[], last: number): Sha256Hex[] {
  const copy: Sha256Hex[] = [];
  for (const generation of generationsIn({ hashes })) {
    const hash = hashes[generation - 1];
    if (hash !== undefined && generation <= last) copy[generation - 1] = hash;
  }
  return copy;
}
