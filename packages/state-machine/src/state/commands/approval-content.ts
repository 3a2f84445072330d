/** The bytes that owners sign for an action, and the checks that approvals share. */
import { sha256Hex, toHex, type Crypto, type Sha256Hex } from '@witan/core';
import { changeTypeOf, type Approval, type ProposedAction } from '@witan/manifest';
import type { ProposalTable } from '../tables/proposals.ts';
import { refused, type Refused } from '../refusals.ts';
import type { StateView } from '../view.ts';

/** Returns the bytes that owners sign to approve an action on this state. */
export function contentOf(
  view: Pick<StateView, 'clusterId' | 'epoch' | 'head' | 'slots'>,
  action: ProposedAction,
  crypto: Crypto,
): Uint8Array {
  const { clusterId, epoch, head: previousTransition, slots } = view;
  const state = { clusterId, epoch, previousTransition, slots };
  return changeTypeOf(action.kind).signedBytes(action, state, crypto);
}

/** Returns a proposal's ID: the SHA-256 of the signed bytes. */
export function proposalId(content: Uint8Array, crypto: Crypto): Sha256Hex {
  return sha256Hex(toHex(crypto.hash('sha256', content)));
}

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
