/** The bytes that owners sign for an action, and the checks that approvals share. */
import { sha256Hex, toHex, type Crypto, type Sha256Hex, type UnixMillis } from '@witan/core';
import {
  approvalBytes,
  checkApprovalsOf,
  manifestDigest,
  rotationBytes,
  secretChangeBytes,
  slotChangeBytes,
  volumeChangeBytes,
  type Approval,
} from '@witan/manifest';
import type { DecideContext } from './command-type.ts';
import type { ProposalTable, ProposedAction } from '../tables/proposals.ts';
import { refused, type Refused } from '../refusals.ts';
import type { StateView } from '../view.ts';

/** Returns the bytes that owners sign to approve an action on this state. */
export function contentOf(
  view: Pick<StateView, 'clusterId' | 'epoch' | 'head' | 'slots'>,
  action: ProposedAction,
  crypto: Crypto,
): Uint8Array {
  const { clusterId, epoch, head: previousTransition, slots: from } = view;
  if (action.kind === 'manifest') {
    const digest = manifestDigest(action.manifest, crypto);
    return approvalBytes({ clusterId, previousTransition, manifestDigest: digest });
  }
  if (action.kind === 'secrets') {
    return secretChangeBytes({ clusterId, epoch, previousTransition, change: action.change });
  }
  const place = { clusterId, epoch, previousTransition, number: action.number };
  if (action.kind === 'rotation') return rotationBytes({ ...place, step: action.step });
  if (action.kind === 'volume') return volumeChangeBytes({ ...place, change: action.change });
  return slotChangeBytes({ ...place, from, to: action.slots });
}

/** Returns a proposal's ID: the SHA-256 of the signed bytes. */
export function proposalId(content: Uint8Array, crypto: Crypto): Sha256Hex {
  return sha256Hex(toHex(crypto.hash('sha256', content)));
}

/** The owner role that approves each kind of action. */
export const ROLE_OF: Readonly<Record<ProposedAction['kind'], 'update' | 'membership'>> = {
  manifest: 'update',
  slots: 'membership',
  rotation: 'update',
  volume: 'update',
  secrets: 'update',
};

/** Returns a refusal if an owner has withdrawn one of these approvals. */
export function refuseWithdrawn(
  table: ProposalTable,
  approvals: readonly Approval[],
  content: Uint8Array,
  crypto: Crypto,
): Refused | undefined {
  const id = proposalId(content, crypto);
  const withdrawn = approvals.find((approval) => table.isWithdrawn(approval, id));
  if (withdrawn === undefined) return undefined;
  const until = table.voidUntil(withdrawn.ownerFingerprint, id) ?? 0;
  const expected = `an approval that expires after ${until} (Unix seconds)`;
  return refused('APPROVAL_WITHDRAWN', 'approvals', expected, withdrawn.ownerFingerprint);
}

/**
 * Checks that enough owners with `role` signed `content`, and that none of them has withdrawn.
 *
 * @returns one approval per owner, sorted by fingerprint
 * @throws ManifestError if the approvals are invalid or too few
 */
export function authorize(
  { view, proposals, crypto }: DecideContext,
  { approvals, timeMs }: { readonly approvals: readonly Approval[]; readonly timeMs: UnixMillis },
  content: Uint8Array,
  role: 'update' | 'membership',
): readonly Approval[] | Refused {
  const active = view.manifest ?? { owners: [], updateThreshold: 0 };
  return (
    refuseWithdrawn(proposals, approvals, content, crypto) ??
    checkApprovalsOf(content, { active, isFirst: false, action: role, approvals, timeMs, crypto })
  );
}
