/**
 * The `withdraw` command: revokes one owner's approvals of a change, including approvals that the
 * cluster has not seen. It is idempotent, so it has no request key.
 */
import { field, type Sha256Hex, type UnixMillis } from '@witan/core';
import {
  APPROVAL,
  checkSignature,
  parseDetachedJws,
  revocationBytes,
  isJwsValid,
  type Approval,
  type OwnerRole,
} from '@witan/manifest';
import type { CommandType } from '../command-type.ts';
import { WITHDRAWALS_PER_OWNER_MAX } from '../../limits.ts';
import { refused } from '../refusals.ts';

export interface WithdrawCommand {
  readonly kind: 'withdraw';
  readonly proposal: Sha256Hex;
  /** The owner's signature over `revocationBytes`. */
  readonly revocation: Approval;
  /** The leader's clock. */
  readonly timeMs: UnixMillis;
}

export interface ApprovalWithdrawn {
  readonly kind: 'approval-withdrawn';
  readonly proposal: Sha256Hex;
  /** False if the withdrawal was already recorded. */
  readonly isNew: boolean;
}

/** The owner has reached the limit of withdrawals under this manifest. */
export type WithdrawCode = 'WITHDRAWALS_FULL';

/** Auditors and recovery owners cannot approve changes, so they have nothing to withdraw. */
const APPROVER_ROLES: readonly OwnerRole[] = ['update', 'membership'];

export const WITHDRAW: CommandType<WithdrawCommand, ApprovalWithdrawn> = {
  tag: 6,
  since: () => 1,
  codec: field.variant<WithdrawCommand>('withdraw', {
    proposal: field.digest,
    revocation: APPROVAL,
    timeMs: field.time,
  }),
  result: {
    codec: field.variant<ApprovalWithdrawn>('approval-withdrawn', {
      proposal: field.digest,
      isNew: field.bool,
    }),
  },

  decide({ proposal, revocation, timeMs }, { view, proposals, crypto }) {
    const owner = revocation.ownerFingerprint;
    const path = 'revocation';
    const known = view.manifest?.owners.find(({ fingerprint }) => fingerprint === owner);
    if (known === undefined) {
      const expected = 'fingerprint of an owner in the manifest in force';
      return refused('APPROVAL_UNKNOWN_OWNER', path, expected, owner);
    }
    if (!known.roles.some((role) => APPROVER_ROLES.includes(role))) {
      return refused('APPROVAL_ROLE_MISSING', path, APPROVER_ROLES.join(' or '), owner);
    }
    const { clusterId, head, scopes } = view;
    const bytesAt = (previousTransition: Sha256Hex): Uint8Array =>
      revocationBytes({ clusterId, previousTransition, proposal });
    // A withdrawal on the basis cannot lose a race against deployers.
    const jws = parseDetachedJws(revocation.signature);
    const isOnBasis = jws !== undefined && isJwsValid(jws, known, bytesAt(scopes.basis), crypto);
    const content = bytesAt(isOnBasis ? scopes.basis : head);
    const use = 'witan-revocation+jws';
    checkSignature({ approval: revocation, owner: known, content, path, use }, { timeMs, crypto });
    const stated = expirySeconds(revocation);
    const until = proposals.voidUntil(owner, proposal);
    if (until !== undefined && stated <= until) {
      return { result: { kind: 'approval-withdrawn', proposal, isNew: false } };
    }
    const own = proposals.withdrawals.filter((one) => one.owner === owner).length;
    const most = WITHDRAWALS_PER_OWNER_MAX;
    if (until === undefined && own >= most)
      return refused('WITHDRAWALS_FULL', path, most, most + 1);
    const given = proposals.get(proposal)?.approvals.find((one) => one.ownerFingerprint === owner);
    const untilSeconds = Math.max(stated, given === undefined ? 0 : expirySeconds(given));
    return {
      result: { kind: 'approval-withdrawn', proposal, isNew: true },
      apply: (state) => state.proposals.withdraw({ owner, proposal, untilSeconds }, view.manifest),
      audit: () => ({ timeMs, events: [{ kind: 'withdrawal', owner, proposal }] }),
    };
  },
};

function expirySeconds({ signature }: Approval): number {
  return parseDetachedJws(signature)?.header.expiresSeconds ?? 0;
}
