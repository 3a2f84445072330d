/**
 * Follows history key changes after seed rotations. Each link is signed by the previous key, but a
 * thief of the previous seed could sign one too. So the owners' approval of the next key is also
 * verified, against the manifest of that time, which is reached from the floor by approvals alone.
 */
import { bytesEqual, type Crypto, type Sha256Hex } from '@witan/core';
import {
  checkApprovalsOfHistory,
  checkSeedApprovals,
  ManifestError,
  type ApprovalRules,
} from '@witan/manifest';
import type { Anchors } from '../connection/anchors.ts';
import type { Attempt } from '../connection/connector.ts';
import { readApproved } from '../trust/approved-builds.ts';
import type { AppraisalSettings } from '../trust/coordinator-verifier.ts';
import { ClientError } from '../errors.ts';
import {
  askAsWorkload,
  fetchHistory,
  type AskHistory,
  type FetchedHistory,
} from '../connection/history.ts';
import { fetchManifestParts } from './manifests.ts';

/** Whether a response may have been rejected only because the history key was rotated. */
export function mayBeLaterKey(error: unknown): boolean {
  if (!(error instanceof ClientError)) return false;
  if (error.code === 'CLIENT_MARK_INVALID') return true;
  return error.code === 'CLIENT_PIN_MISMATCH' && error.fields['anchor'] === 'history key';
}

/**
 * Fetches the links from the pinned history key, and pins the newer key if owners approved every
 * link.
 *
 * @returns whether the key changed
 * @throws ClientError CLIENT_PIN_MISMATCH if no links lead from the pinned key,
 *   CLIENT_HISTORY_INVALID, CLIENT_SEED_LINK_UNCHECKED; RemoteError, TransportError
 */
export async function followSeeds(
  attempt: Attempt,
  anchors: Anchors,
  settings: AppraisalSettings,
  ask: AskHistory,
): Promise<boolean> {
  const fetched = await fetchHistory(attempt, anchors, settings, { ask, follows: true });
  const { clusterId } = fetched.answer;
  const { historyPublicKey: pinned, floor } = anchors.knownOf(clusterId);
  if (pinned === undefined || bytesEqual(pinned, fetched.keys.newest)) return false;
  const manifests = new Map<Sha256Hex, ApprovalRules>();
  // No manifest before a pod's floor decides anything here.
  const oldest = ask === askAsWorkload ? floor?.generation : undefined;
  await fetchManifestParts(attempt, fetched.history, manifests, settings, {
    ask,
    read: rulesIn,
    oldest,
  });
  const seen = fetched.keys.all.findIndex((key) => bytesEqual(key, pinned));
  const unchecked = uncheckedOf(fetched, manifests, settings);
  const generations = unchecked.generations.filter(
    (number) => number > (floor?.generation ?? 0) && number <= unchecked.lastNeeded,
  );
  // Seed n has the key at index n-1. Seeds after the pinned key must be verified.
  const seeds = unchecked.seeds.filter((number) => number > seen + 1);
  if (floor === undefined || generations.length + seeds.length > 0) {
    const expected = 'a floor, and approvals of all links and manifests since';
    const missing = [...generations.map((number) => `generation ${number}`), ...seeds];
    const found = floor === undefined ? 'no floor' : `nothing of ${missing.join(', ')}`;
    throw new ClientError('CLIENT_SEED_LINK_UNCHECKED', { expected, found });
  }
  anchors.follow(clusterId, fetched.keys);
  return true;
}

/** Keeps only the update rule: a manifest can be large, and written for a later version (I14). */
function rulesIn(manifest: Uint8Array, crypto: Crypto): ApprovalRules {
  const { approvers } = readApproved(manifest, crypto);
  return { owners: approvers?.owners ?? [], updateThreshold: approvers?.threshold ?? 0 };
}

/** @throws ClientError CLIENT_HISTORY_INVALID for an invalid approval */
function uncheckedOf(
  { history, keys }: FetchedHistory,
  manifests: ReadonlyMap<Sha256Hex, ApprovalRules>,
  { crypto }: AppraisalSettings,
) {
  const manifestOf = (generation: number): ApprovalRules | undefined => {
    const hash = history.hashes[generation - 1];
    return hash === undefined ? undefined : manifests.get(hash);
  };
  try {
    return {
      generations: checkApprovalsOfHistory(history, manifestOf, crypto),
      seeds: checkSeedApprovals(keys.links, history, manifestOf, crypto),
      lastNeeded: keys.links.at(-1)?.generation ?? 0,
    };
  } catch (cause) {
    if (!(cause instanceof ManifestError)) throw cause;
    throw new ClientError('CLIENT_HISTORY_INVALID', { check: cause.code, ...cause.fields }, cause);
  }
}
