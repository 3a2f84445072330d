/**
 * Selects the part of a verified history to store, so that the next verification continues there.
 */
import { nodeCrypto } from '@witan/keys';
import type { Sha256Hex } from '@witan/core';
import { generationsIn } from '@witan/manifest';
import { hashOfKeys } from '../connection/known-history.ts';
import type { VerifiedPart } from '../store/verified-part.ts';
import { recordedUpTo, type VerifyFacts } from './facts.ts';

/**
 * The stored part ends one transition before the manifest that was active when the first replica
 * was asked. So every run shows the newest manifest with its approvers, and any change recorded
 * after that replica listed its changes refers to a transition that is fetched again.
 *
 * @param facts of a report without a failure
 * @returns undefined at the first manifest, and for a replica that lists no changes
 */
export function partToKeep({ settled, manifests }: VerifyFacts): VerifiedPart | undefined {
  const [first] = settled;
  if (first?.changes === undefined) return undefined;
  const { deployment, history, changes } = first;
  const last = deployment.mark.generation - 1;
  const newest = history.history.transitions.find(({ generation }) => generation === last);
  if (newest === undefined) return history.since;
  const { hashes: all, omittedUpTo } = history.history;
  const named = new Set<Sha256Hex>([
    ...all.slice(last - 1, last),
    ...history.recovered.recoveries.map(({ from }) => from.transitionHash),
    ...history.keys.links.map(({ previousTransition }) => previousTransition),
    ...changes.rotations.map(({ transition }) => transition),
    ...changes.slotChanges.map(({ transition }) => transition),
  ]);
  const hashes = new Map<number, Sha256Hex>();
  for (const generation of generationsIn(history.history)) {
    const hash = all[generation - 1];
    if (generation <= last && hash !== undefined && named.has(hash)) hashes.set(generation, hash);
  }
  const keys = hashOfKeys(history.keys, nodeCrypto);
  const judged = { recordedUpTo: recordedUpTo(history, manifests, last) };
  return {
    hashes,
    epoch: newest.epoch,
    keys,
    ...judged,
    ...(omittedUpTo !== undefined && { omittedUpTo }),
  };
}
