/** The checks of a deployer's manifest that need the state, and the proposals that outlive it. */
import type { Crypto, UnixMillis } from '@witan/core';
import { deployerOf, scopeOf, withdrawnWorkloads, type Attached } from '@witan/manifest';
import { claimedContent, isPortable, proposalId, type Signed } from './approval-content.ts';
import type { DecideContext } from '../command-type.ts';
import { refused, type Refused } from '../refusals.ts';
import type { RevisionsUpdate } from '../revisions/update.ts';
import { liveApprovals, type Proposal } from '../tables/proposals.ts';
import type { StateView } from '../view.ts';
import { checkContent, checkSecrets, contentKnownTo } from '../deployers/records.ts';
import { refuseShares } from '../deployers/shares.ts';

/** Whether the approvals of a proposal stay valid when an application changes. */
export function outlives(
  proposal: Proposal,
  application: string,
  view: StateView,
  crypto: Crypto,
): boolean {
  const { action, id } = proposal;
  if (!isPortable(action)) return (scopeOf(proposal) ?? application) !== application;
  const onBasis = { ...proposal, previousTransition: view.scopes.basis };
  return proposalId(claimedContent(view, action, onBasis, crypto), crypto) === id;
}

/** Whether an owner's approval of a proposal is still valid. */
export function hasOwner(proposal: Proposal, { manifest }: StateView, timeMs: UnixMillis): boolean {
  return liveApprovals(proposal, timeMs).some((one) => !deployerOf(manifest, one.ownerFingerprint));
}

/** @throws ManifestError DEPLOYER_NOT_ALLOWED */
export function refuseRelease(
  application: string,
  { after }: RevisionsUpdate,
  command: Attached & Signed & { readonly timeMs: UnixMillis },
  { view, crypto }: DecideContext,
): Refused | undefined {
  const { attachments, timeMs } = command;
  const action = { kind: 'manifest', manifest: after.manifest.bytes } as const;
  const id = proposalId(claimedContent(view, action, command, crypto), crypto);
  checkContent(after, application, contentKnownTo(view, application, crypto, attachments));
  checkSecrets(view, after, application);
  // A revocation would end all certificates of such a CA, also those of other applications (I16).
  const hasLostRecords = view.certificates.cas.some(({ records }) => records === 'incomplete');
  if (
    hasLostRecords &&
    withdrawnWorkloads(view.manifest ?? after.manifest, after.manifest).length > 0
  ) {
    const expected = 'that the owners rotate the mesh CA, or retire these pods';
    return refused('DEPLOYERS_ON_HOLD', application, expected, 'a mesh CA with lost records');
  }
  const waiting = view.proposals.find(
    (one) =>
      one.id !== id && hasOwner(one, view, timeMs) && !outlives(one, application, view, crypto),
  );
  if (waiting === undefined) return refuseShares(view, after, application);
  const expected = 'that the owners complete or withdraw their proposal';
  return refused('DEPLOYERS_ON_HOLD', application, expected, `proposal ${waiting.id}`);
}
