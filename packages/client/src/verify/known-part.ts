/** Finds the part of a history that `verify` need not fetch again. */
import type { Crypto, Sha256Hex } from '@witan/core';
import type { FetchedHistory } from '../connection/history.ts';
import { hashOfKeys, type KnownHistory } from '../connection/known-history.ts';
import { newestOf, type VerifiedPart } from '../store/verified-part.ts';

/** Uses one replica's verified history as the known part for another replica. */
export function knownFromOther(
  { history, keys, since }: Pick<FetchedHistory, 'history' | 'keys' | 'since'>,
  crypto: Crypto,
): KnownHistory {
  const epoch = history.transitions.at(-1)?.epoch ?? 0;
  return { history, epoch, keys: hashOfKeys(keys, crypto), ...(since && { since }) };
}

/** Uses an earlier run's stored summary as the known part. */
export function knownFromPart(part: VerifiedPart): KnownHistory {
  const hashes: Sha256Hex[] = [];
  for (const [generation, hash] of part.hashes) hashes[generation - 1] = hash;
  const [, head] = newestOf(part);
  const { keys, epoch, omittedUpTo = 0 } = part;
  return { history: { transitions: [], hashes, head, omittedUpTo }, epoch, keys, since: part };
}
