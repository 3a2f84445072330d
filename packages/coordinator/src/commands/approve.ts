/**
 * Turns an owner's approval into a command: a pending record, or the change itself with all valid
 * approvals. The state machine has the final say. If another approval was applied in between, the
 * leader prepares the command again.
 */
import type { Clock, Crypto, Sha256Hex } from '@witan/core';
import type { Approval, SecretContent } from '@witan/manifest';
import {
  contentOf,
  liveApprovals,
  neededFor,
  proposalId,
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
  /** The values of secrets are not part of the encoded `approve` command. */
  readonly action: ProposedAction & { readonly content?: SecretContent | undefined };
  readonly approval: Approval;
}

/** The change that an approval completes; undefined if more approvals are needed. */
export function completedBy(
  { action, approval, previousTransition, requestKey }: ApproveOperation,
  view: StateMachine,
  { crypto, clock }: { readonly crypto: Crypto; readonly clock: Clock },
): Operation | undefined {
  if (previousTransition !== view.head) return undefined;
  const needed = neededFor(view, action);
  const id = proposalId(contentOf(view, action, crypto), crypto);
  const pending = view.proposals.find((proposal) => proposal.id === id);
  const nowMs = clock.now();
  const others = (pending === undefined ? [] : liveApprovals(pending, nowMs)).filter(
    ({ ownerFingerprint }) => ownerFingerprint !== approval.ownerFingerprint,
  );
  const approvals = [...others, approval];
  if (needed === 0 || approvals.length < needed) return undefined;
  const change = { requestKey, previousTransition, approvals };
  switch (action.kind) {
    case 'manifest':
      return { kind: 'set-manifest', manifest: action.manifest, ...change };
    case 'slots':
      return { kind: 'change-slots', number: action.number, slots: action.slots, ...change };
    case 'rotation':
      return { kind: 'rotate', number: action.number, step: action.step, ...change };
    case 'volume':
      return { kind: 'change-volume', number: action.number, change: action.change, ...change };
    case 'secrets':
      return { kind: 'change-secrets', change: action.change, content: action.content, ...change };
    default:
      return action satisfies never;
  }
}
