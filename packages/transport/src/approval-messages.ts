/**
 * Encodes approvals as protobuf messages, for an owner's client and for the replica that forwards
 * them to the leader. Decoding validates untrusted input and is in the Coordinator's
 * `operation-wire.ts`.
 */
import type { MessageInitShape } from '@bufbuild/protobuf';
import { fromHex, type Sha256Hex } from '@witan/core';
import {
  changeMessage,
  encodeAttachments,
  type Approval,
  type ProposedAction,
} from '@witan/manifest';
import type { ApprovalSchema, ApproveRequestSchema, WithdrawRequestSchema } from '@witan/protocol';

/** One owner's approval of a change. */
export interface ApprovalToSend {
  /** Idempotency key: 16 bytes, the same for every retry. */
  readonly requestKey: Uint8Array;
  readonly previousTransition: Sha256Hex;
  readonly action: ProposedAction;
  readonly approval: Approval;
}

/** The request that adds an approval to a change. */
export function approveMessage({
  requestKey,
  previousTransition,
  action,
  approval,
}: ApprovalToSend): MessageInitShape<typeof ApproveRequestSchema> {
  return {
    requestKey,
    previousTransition: fromHex(previousTransition),
    action: { action: changeMessage(action) },
    approval: approvalMessage(approval),
    ...(action.kind === 'manifest' && { attachments: encodeAttachments(action.attachments) }),
  };
}

/** Builds the request that withdraws an approval, by the id of its change. */
export function withdrawMessage(withdrawn: {
  readonly proposal: Sha256Hex;
  readonly revocation: Approval;
}): MessageInitShape<typeof WithdrawRequestSchema> {
  const { proposal, revocation } = withdrawn;
  return { proposal: fromHex(proposal), revocation: approvalMessage(revocation) };
}

/** Encodes the approval message that several requests embed. */
export function approvalMessage({
  ownerFingerprint,
  signature,
}: Approval): MessageInitShape<typeof ApprovalSchema> {
  return { ownerFingerprint: fromHex(ownerFingerprint), signature };
}
