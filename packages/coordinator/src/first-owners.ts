/**
 * A Coordinator with measured first owners serves only a cluster whose first manifest they approved
 * (I12). The leader refuses any other first manifest, a recovery does not open a disk or backup
 * that has one, and a replica exits when it finds one in a state that it received from a peer.
 */
import type { ClusterId, Crypto } from '@witan/core';
import { countFirstApprovals, type FirstOwners, type Transition } from '@witan/manifest';
import type { CommandResult, StateView } from '@witan/state-machine';
import { CoordinatorError } from './errors.ts';

type Approved = Pick<Transition, 'manifestDigest' | 'approvals'>;

/** @returns the refusal of a first manifest; undefined where enough first owners approved it */
export function refuseFirstManifest(
  owners: FirstOwners,
  cluster: ClusterId,
  approved: Approved,
  crypto: Crypto,
): (CommandResult & { readonly kind: 'refused' }) | undefined {
  return refuseFewFirstOwners(owners, countFirstApprovals(owners, cluster, approved, crypto));
}

/** @param found the number of first owners who approve the first manifest */
export function refuseFewFirstOwners(
  owners: FirstOwners,
  found: number,
): (CommandResult & { readonly kind: 'refused' }) | undefined {
  if (found >= owners.threshold) return undefined;
  const keys = owners.owners.map(({ fingerprint }) => fingerprint.slice(0, 8)).join(' ');
  const expected = `${owners.threshold} of the keys given to witan install --owner: ${keys}`;
  return {
    kind: 'refused',
    code: 'FIRST_OWNERS_DIFFER',
    path: 'approvals',
    expected,
    found: String(found),
  };
}

/** Whether a state has a first manifest that the first owners did not approve. */
export function isForeign(
  owners: FirstOwners | undefined,
  { clusterId, transitions }: Pick<StateView, 'clusterId' | 'transitions'>,
  crypto: Crypto,
): boolean {
  const first = transitions[0]?.transition;
  if (owners === undefined || first === undefined) return false;
  return refuseFirstManifest(owners, clusterId, first, crypto) !== undefined;
}

/**
 * @param fatal ends the process
 * @returns a function to call at each change of the state; it checks each first transition once
 */
export function watchFirstManifest(
  owners: FirstOwners | undefined,
  crypto: Crypto,
  fatal: (error: CoordinatorError) => void,
): (view: Pick<StateView, 'clusterId' | 'transitions'>) => void {
  let checked: Transition | undefined;
  return ({ clusterId, transitions }) => {
    const first = transitions[0]?.transition;
    if (owners === undefined || first === undefined || first === checked) return;
    checked = first;
    const refusal = refuseFirstManifest(owners, clusterId, first, crypto);
    if (refusal === undefined) return;
    const fields = { clusterId, expected: refusal.expected, found: refusal.found };
    fatal(new CoordinatorError('COORDINATOR_FIRST_OWNERS_DIFFER', { fields }));
  };
}
