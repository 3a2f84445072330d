/**
 * Turns an owner's approval into a command: a pending record, or the change itself with all valid
 * approvals. The state machine has the final say. If another approval was applied in between, the
 * leader prepares the command again.
 */
import type { Clock, Crypto, Sha256Hex } from '@witan/core';
import type { Approval, ParseManifest } from '@witan/manifest';
import {
  commandTypeFor,
  liveApprovals,
  proposalId,
  claimedContent,
  tally,
  type ApprovedRequest,
  type ProposedAction,
  type RequestKey,
  type StateMachine,
} from '@witan/state-machine';
import type { Operation } from './operations.ts';

/** One owner's approval. */
export interface ApproveOperation {
  readonly kind: 'approve';
  /** Request key of the change, where this approval completes it. */
  readonly requestKey: RequestKey;
  readonly previousTransition: Sha256Hex;
  readonly action: ProposedAction;
  readonly approval: Approval;
}

/** The change that an approval completes; undefined if more approvals are needed. */
export function completedBy(
  { action, approval, previousTransition, requestKey }: ApproveOperation,
  view: StateMachine,
  {
    crypto,
    clock,
    parseManifest: parse,
  }: Readonly<{ crypto: Crypto; clock: Clock; parseManifest: ParseManifest }>,
): Operation | undefined {
  if (![view.head, view.scopes.basis].includes(previousTransition)) return undefined;
  const signed = { previousTransition, approvals: [approval] };
  const id = proposalId(claimedContent(view, action, signed, crypto), crypto);
  const pending = view.proposals.find((proposal) => proposal.id === id);
  const nowMs = clock.now();
  const others = (pending === undefined ? [] : liveApprovals(pending, nowMs)).filter(
    ({ ownerFingerprint }) => ownerFingerprint !== approval.ownerFingerprint,
  );
  const [signer, all] = [approval.ownerFingerprint, [...others, approval]];
  const { counted: approvals, needed } = tally(action, signer, all, { view, parse });
  if (needed === 0 || approvals.length < needed) return undefined;
  return operationFor(action, { requestKey, previousTransition, approvals });
}

/** The operation that carries out a change. */
export function operationFor(action: ProposedAction, request: ApprovedRequest): Operation {
  return { ...action, ...request, kind: commandTypeFor(action).kind } as Operation;
}
