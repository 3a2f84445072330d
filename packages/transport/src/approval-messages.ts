/**
 * Encodes approvals as protobuf messages, for an owner's client and for the replica that forwards
 * them to the leader. Decoding validates untrusted input and is in the Coordinator's
 * `operation-wire.ts`.
 */
import type { MessageInitShape } from '@bufbuild/protobuf';
import { fromHex, type Sha256Hex } from '@witan/core';
import {
  rotationText,
  secretChangeText,
  volumeChangeText,
  type Approval,
  type RotationStep,
  type SecretChange,
  type SecretContent,
  type VolumeChange,
} from '@witan/manifest';
import type {
  ApprovalSchema,
  ApproveRequestSchema,
  ProposedActionSchema,
  SecretUpdateSchema,
  WithdrawRequestSchema,
} from '@witan/protocol';

/** A change of imported secrets, with the values if it sets them. */
export interface SecretsToSend {
  readonly change: SecretChange;
  readonly content?: SecretContent | undefined;
}

/** A change that owners approve. */
export type ActionToSend =
  | { readonly kind: 'manifest'; readonly manifest: Uint8Array }
  | { readonly kind: 'slots'; readonly number: number; readonly slots: readonly string[] }
  | { readonly kind: 'rotation'; readonly number: number; readonly step: RotationStep }
  | { readonly kind: 'volume'; readonly number: number; readonly change: VolumeChange }
  | ({ readonly kind: 'secrets' } & SecretsToSend);

/** One owner's approval of a change. */
export interface ApprovalToSend {
  /** Idempotency key: 16 bytes, the same for every retry. */
  readonly requestKey: Uint8Array;
  readonly previousTransition: Sha256Hex;
  readonly action: ActionToSend;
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
    action: { action: actionMessage(action) },
    approval: approvalMessage(approval),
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

/** Encodes a change of imported secrets. */
export function secretUpdateMessage({
  change,
  content,
}: SecretsToSend): MessageInitShape<typeof SecretUpdateSchema> {
  const confidential = content && { salt: content.salt, values: [...content.values] };
  return { change: secretChangeText(change), ...confidential };
}

type ActionMessage = NonNullable<MessageInitShape<typeof ProposedActionSchema>['action']>;

function actionMessage(action: ActionToSend): ActionMessage {
  switch (action.kind) {
    case 'manifest':
      return { case: 'manifest', value: action.manifest };
    case 'slots': {
      const { number, slots } = action;
      return { case: 'slots', value: { number: BigInt(number), slots: [...slots] } };
    }
    case 'rotation': {
      const { number, step } = action;
      return { case: 'rotation', value: { number: BigInt(number), step: rotationText(step) } };
    }
    case 'volume': {
      const value = { number: BigInt(action.number), change: volumeChangeText(action.change) };
      return { case: 'volume', value };
    }
    case 'secrets':
      return { case: 'secrets', value: secretUpdateMessage(action) };
    default:
      return action satisfies never;
  }
}
