/** Checks that the recoveries continue from the history, and from the floor (I6, I7). */
import { itemPath, type ClusterId, type Crypto, type Epoch, type Sha256Hex } from '@witan/core';
import { ManifestError } from '../errors.ts';
import type { Floor, FloorVerdict } from './high-water-mark.ts';
import type { VerifiedHistory } from './chain.ts';
import { NO_TRANSITION } from '../records.ts';
import type { HistoryKeys } from '../seeds/seed-link.ts';
import {
  recoveryHash,
  verifyRecoveries,
  type Recovery,
  type SignedRecovery,
} from '../recovery/recovery.ts';

/** Recoveries whose links, signatures and place in the history were checked. */
export interface VerifiedRecoveries {
  /** Oldest first. */
  readonly recoveries: readonly Recovery[];
  /** The hash of each, at the same index. */
  readonly hashes: readonly Sha256Hex[];
}

/** A recovery that a client has seen, stored with its floor. */
export interface SeenRecovery {
  readonly epoch: Epoch;
  /** SHA-256 of `recoveryBytes`. */
  readonly hash: Sha256Hex;
}

/**
 * Verifies the chain of recoveries and checks each against the transitions: it continues from one
 * of them, transitions up to that one have an earlier epoch, and later ones do not.
 *
 * @param history verified, of the same cluster and under the same keys
 * @param current the epoch of the high-water mark that covers both
 * @throws ManifestError as `verifyRecoveries`; RECOVERY_OFF_HISTORY, RECOVERY_EPOCH_DIFFERS
 */
export function verifyRecoveriesOf(
  history: VerifiedHistory,
  recoveries: readonly SignedRecovery[],
  current: { readonly clusterId: ClusterId; readonly epoch: Epoch },
  keys: Uint8Array | HistoryKeys,
  crypto: Crypto,
): VerifiedRecoveries {
  verifyRecoveries(recoveries, current.clusterId, keys, crypto);
  for (const [index, { recovery }] of recoveries.entries()) {
    checkPlace(history, recovery, itemPath('recoveries', index));
  }
  const newest = recoveries.at(-1)?.recovery.epoch ?? 1;
  if (newest !== current.epoch) {
    const fields = { path: 'recoveries', expected: current.epoch, found: newest };
    throw new ManifestError('RECOVERY_EPOCH_DIFFERS', fields);
  }
  return {
    recoveries: recoveries.map(({ recovery }) => recovery),
    hashes: recoveries.map(({ recovery }) => recoveryHash(recovery, crypto)),
  };
}

function checkPlace(history: VerifiedHistory, recovery: Recovery, path: string): void {
  const { from, epoch } = recovery;
  const found = from.generation === 0 ? NO_TRANSITION : history.hashes[from.generation - 1];
  if (found !== from.transitionHash) {
    const fields = { path, expected: from.transitionHash, found: found ?? 'no such transition' };
    throw new ManifestError('RECOVERY_OFF_HISTORY', fields);
  }
  const misplaced = history.transitions.find((transition) =>
    transition.generation <= from.generation
      ? transition.epoch > from.epoch
      : transition.epoch < epoch,
  );
  if (misplaced === undefined) return;
  throw new ManifestError('RECOVERY_OFF_HISTORY', {
    path,
    expected: `epochs up to ${from.epoch} in generation ${from.generation}, then from ${epoch}`,
    found: `generation ${misplaced.generation} of epoch ${misplaced.epoch}`,
  });
}

/**
 * Checks that verified recoveries continue from the client's floor. Detects two cases that
 * comparing marks cannot: a different recovery of the same epoch, and one that started below the
 * floor and has since passed it.
 */
export function compareRecoveriesToFloor(
  { recoveries, hashes }: VerifiedRecoveries,
  floor: Floor,
  seen: SeenRecovery | undefined,
): FloorVerdict {
  if (seen !== undefined) {
    const at = recoveries.findIndex(({ epoch }) => epoch === seen.epoch);
    const found = hashes[at] ?? 'no recovery of that epoch';
    if (found !== seen.hash) return { kind: 'fork', expected: seen.hash, found };
  }
  const next = recoveries.find(({ epoch }) => epoch > floor.epoch)?.from;
  if (next === undefined || next.epoch > floor.epoch) return { kind: 'ok' };
  if (next.epoch < floor.epoch) {
    return { kind: 'lower-epoch', expected: floor.epoch, found: next.epoch };
  }
  if (next.index < floor.commitIndex) {
    return { kind: 'lower-index', expected: floor.commitIndex, found: next.index };
  }
  return { kind: 'ok' };
}

/**
 * Checks that a verified history contains the client's floor. Detects a fork that comparing two
 * marks cannot: a higher generation that does not build on the floor's transition.
 *
 * Only a recovery can fork a history, so `compareRecoveriesToFloor` decides alone if that
 * transition is omitted. Callers must use both.
 */
export function compareHistoryToFloor(history: VerifiedHistory, floor: Floor): FloorVerdict {
  if (floor.generation === 0) return { kind: 'ok' };
  const first = history.transitions[0];
  if (first !== undefined && first.clusterId !== floor.clusterId) {
    return { kind: 'other-cluster', expected: floor.clusterId, found: first.clusterId };
  }
  const found = history.hashes[floor.generation - 1];
  if (found === undefined) {
    const newest = history.hashes.length;
    if (floor.generation <= Math.min(history.omittedUpTo ?? 0, newest)) return { kind: 'ok' };
    return { kind: 'lower-generation', expected: floor.generation, found: newest };
  }
  if (found !== floor.transitionHash) {
    return { kind: 'fork', expected: floor.transitionHash, found };
  }
  return { kind: 'ok' };
}
