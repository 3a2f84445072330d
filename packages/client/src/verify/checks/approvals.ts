/**
 * Checks that owners approved every manifest: the first by its own owners, each later one by the
 * owners of its predecessor. If the cluster no longer retains that manifest, the client relies on
 * the replicas' check before they signed the transition. Approvals verified earlier are skipped.
 */
import { nodeCrypto } from '@witan/keys';
import {
  ManifestError,
  checkApprovalsOfHistory,
  checkPrunedReleases,
  checkSeedApprovals,
  type Transition,
} from '@witan/manifest';
import { addedTo, longestOf, recordedUpTo, type VerifyFacts } from '../facts.ts';
import { failed, passed, skipped, type Outcome } from './outcome.ts';

export function checkOwnerApprovals({ settled, manifests }: VerifyFacts): Outcome {
  const longest = longestOf(settled);
  if (longest === undefined) return skipped('no replica could be verified');
  const { history, keys } = longest.history;
  const manifestOf = (generation: number) => {
    const hash = history.hashes[generation - 1];
    return hash === undefined ? undefined : manifests.get(hash);
  };
  const newest = history.transitions.at(-1);
  if (newest === undefined) return skipped('the history is empty');
  try {
    const added = { ...history, transitions: addedTo(longest.history) };
    checkApprovalsOfHistory(added, manifestOf, nodeCrypto);
    checkPrunedReleases(added, manifestOf);
    const unknown = checkSeedApprovals(keys.links, history, manifestOf, nodeCrypto);
    const owners = manifestOf(Math.max(1, newest.generation - 1))?.owners ?? [];
    const last = recordedUpTo(longest.history, manifests);
    const rest =
      last === 0 ? '' : `; up to generation ${last} as recorded by the replicas (manifests pruned)`;
    return passed(`${describe(newest, owners)}${rest}${ofSeeds(keys.links.length, unknown)}`);
  } catch (error) {
    if (!(error instanceof ManifestError)) throw error;
    const { path, expected, found } = error.fields;
    const detail = `${String(path)}: ${error.message}`;
    return { ...failed(detail, String(expected), String(found)), code: error.code };
  }
}

function ofSeeds(count: number, unknown: readonly number[]): string {
  if (count === 0) return '';
  const rest =
    unknown.length === 0 ? '' : `, of which ${unknown.length} as recorded by the replicas`;
  return `; and ${count} rotation${count === 1 ? '' : 's'} of the seed${rest}`;
}

function describe(
  { approvals, generation }: Transition,
  owners: readonly { readonly fingerprint: string; readonly name: string }[],
): string {
  const all = generation === 1 ? '' : `all ${generation}, the newest `;
  if (approvals.length === 0) return `${all}by none: no owner may update this manifest`;
  const names = approvals.map(
    ({ ownerFingerprint }) =>
      owners.find(({ fingerprint }) => fingerprint === ownerFingerprint)?.name ??
      ownerFingerprint.slice(0, 16),
  );
  return `${all}by ${names.join(', ')}`;
}
