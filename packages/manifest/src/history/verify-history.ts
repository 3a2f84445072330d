/** Verifies a stored history from its first transition. */
import { finishSlices, type Crypto, type Sha256Hex, type Slices } from '@witan/core';
import { ManifestError } from '../errors.ts';
import { TRANSITIONS_HELD_MAX, TRANSITIONS_KEPT } from '../limits.ts';
import { NO_TRANSITION } from '../records.ts';
import { HistoryKeys } from '../seeds/seed-link.ts';
import {
  checkHistoryPosition,
  checkHistoryLink,
  checkHistorySignature,
  followsGap,
  type VerifiedHistory,
} from './chain.ts';
import { transitionHash, type SignedTransition } from './transition.ts';

/** Signatures verified between yields; takes a few milliseconds. */
const SLICE = 16;

/**
 * Verifies that the transitions form an unbroken chain from generation 1, each signed by the
 * history key of its time. Approvals are not checked here, because that needs the manifests; the
 * replicas checked them before signing.
 *
 * @param history DER SubjectPublicKeyInfo, obtained over an attested channel; or several keys
 * @param omittedUpTo the last generation that may be missing
 * @throws ManifestError with one of the HISTORY_ codes
 */
export function verifyHistory(
  transitions: readonly SignedTransition[],
  history: Uint8Array | HistoryKeys,
  crypto: Crypto,
  omittedUpTo: number = 0,
): VerifiedHistory {
  return finishSlices(verifyHistorySlices(transitions, history, crypto, omittedUpTo));
}

/** Incremental version of `verifyHistory`: 10,000 signatures take two seconds. */
export function* verifyHistorySlices(
  transitions: readonly SignedTransition[],
  history: Uint8Array | HistoryKeys,
  crypto: Crypto,
  omittedUpTo: number = 0,
): Slices<VerifiedHistory> {
  const keys = history instanceof HistoryKeys ? history : HistoryKeys.single(history);
  if (transitions.length > TRANSITIONS_HELD_MAX) {
    const fields = {
      path: 'transitions',
      expected: TRANSITIONS_HELD_MAX,
      found: transitions.length,
    };
    throw new ManifestError('HISTORY_TOO_LONG', fields);
  }
  const hashes: Sha256Hex[] = [];
  let head = NO_TRANSITION;
  for (const [index, signed] of transitions.entries()) {
    if (index % SLICE === SLICE - 1) yield;
    const { transition } = signed;
    const { generation } = transition;
    const isAfterGap = followsGap(transition, hashes.length + 1, omittedUpTo);
    const expected = isAfterGap ? generation : hashes.length + 1;
    checkHistoryPosition(transition, expected, transitions[index - 1]?.transition);
    if (!isAfterGap) checkHistoryLink(transition, head);
    // The signature of a later transition covers all that are linked to it.
    const isLinked = transitions[index + 1]?.transition.generation === generation + 1;
    if (!isLinked || index >= transitions.length - TRANSITIONS_KEPT)
      checkHistorySignature(signed, keys, crypto);
    head = transitionHash(transition, crypto);
    hashes[generation - 1] = head;
  }
  const omitted = hashes.length > transitions.length && { omittedUpTo };
  return { transitions: transitions.map((signed) => signed.transition), hashes, head, ...omitted };
}
