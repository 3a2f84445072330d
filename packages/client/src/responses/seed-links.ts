/**
 * Follows history key changes after seed rotations. Each link is signed by the previous key, but a
 * thief of the previous seed could sign one too. So the owners' approval of the next key is also
 * verified, against the manifest of that time, which is reached from the floor by approvals alone.
 * If those manifests were pruned, the client follows the owner changes from the owners it knows.
 */
import { bytesEqual, type Crypto, type Sha256Hex } from '@witan/core';
import {
  checkApprovalsOfHistory,
  checkSeedApprovals,
  type ApprovalRules,
  type FirstOwners,
  type Floor,
  type SeedLink,
} from '@witan/manifest';
import type { Anchors } from '../connection/anchors.ts';
import type { Attempt } from '../connection/connector.ts';
import { readApproved } from '../trust/approved-builds.ts';
import type { AppraisalSettings } from '../trust/coordinator-verifier.ts';
import { ClientError } from '../errors.ts';
import {
  askAsWorkload,
  fetchHistory,
  pagesOf,
  verified,
  type AskHistory,
  type FetchedHistory,
} from '../connection/history.ts';
import { fetchManifestParts } from './manifests.ts';
import { approversAt, type AskPage } from '../trust/owner-history.ts';

/** The update owners at a floor, if the client has verified that manifest. */
export type KnownApprovers = (floor: Floor) => Promise<FirstOwners | undefined>;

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
  knownApprovers?: KnownApprovers,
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
  if (floor === undefined) throw uncheckedLink('no floor');
  const links = fetched.keys.links.slice(seen);
  const missing = [...generations.map((number) => `generation ${number}`), ...seeds].slice(0, 8);
  // No hash links the floor to what lies across a gap.
  const { omittedUpTo = -1 } = fetched.history;
  if ([floor, ...links].some(({ generation }) => generation <= omittedUpTo))
    missing.push(`the generations up to ${omittedUpTo}`);
  if (missing.length > 0) {
    const approvers = await knownApprovers?.(floor);
    if (approvers === undefined) throw uncheckedLink(`nothing of ${missing.join(', ')}`);
    const pages = pagesOf(ask, attempt.connection, performance.now() + attempt.timeoutMs);
    await checkBySuccessors(links, fetched, { floor, approvers }, pages, settings.crypto);
  }
  anchors.follow(clusterId, fetched.keys);
  return true;
}

/** Checks that the known owners, or their successors, approved each link after the floor. */
async function checkBySuccessors(
  links: readonly SeedLink[],
  { history }: FetchedHistory,
  known: { readonly floor: Floor; readonly approvers: FirstOwners },
  ask: AskPage,
  crypto: Crypto,
): Promise<void> {
  let { floor: since, approvers } = known;
  for (const link of links) {
    const { clusterId, epoch, generation, previousTransition: transitionHash } = link;
    if (generation < since.generation || epoch < since.epoch)
      throw uncheckedLink('a link before the floor');
    const from = { approvers, clusterId, checkpoint: since, checkpointEpoch: since.epoch };
    const successors = await approversAt(from, generation, ask, crypto);
    if (successors === undefined) throw uncheckedLink('no owners');
    verified(() => checkSeedApprovals([link], history, () => rulesOf(successors), crypto));
    [since, approvers] = [{ ...since, epoch, generation, transitionHash }, successors];
  }
}

function uncheckedLink(found: string): ClientError {
  const expected = 'a floor, and approvals of all links and manifests since';
  return new ClientError('CLIENT_SEED_LINK_UNCHECKED', { expected, found });
}

/** Keeps only the update rule: a manifest can be large, and written for a later version (I14). */
function rulesIn(manifest: Uint8Array, crypto: Crypto): ApprovalRules {
  return rulesOf(readApproved(manifest, crypto).approvers);
}

function rulesOf(approvers: FirstOwners | undefined): ApprovalRules {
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
  return verified(() => ({
    generations: checkApprovalsOfHistory(history, manifestOf, crypto),
    seeds: checkSeedApprovals(keys.links, history, manifestOf, crypto),
    lastNeeded: keys.links.at(-1)?.generation ?? 0,
  }));
}
