/** The definition of one kind of owner-approved change. See docs/development/extending.md. */
import type { field, Crypto, SlotName } from '@witan/core';
import type { ChangePosition } from './approvals.ts';

/** A position with the slots that the cluster has there. */
export type SignedState = ChangePosition & { readonly slots: readonly SlotName[] };

/** Lets `fromMessage` reject input with the receiver's own errors. */
export interface MessageChecks {
  readonly toNumber: (value: bigint) => number;
  readonly malformed: (part: string) => Error;
}

/**
 * Everything about a kind of change that does not need the cluster's state. Clients and replicas
 * share it. `Message` has the shape of the kind's member of `ProposedAction` in approvals.proto.
 */
export interface ChangeType<Action extends { readonly kind: string }, Message = unknown> {
  readonly kind: Action['kind'];
  /** Identifies the kind in a stored proposal. Never changes after a release. */
  readonly tag: number;
  /** Selects the owners who approve; see `approvalRule`. */
  readonly role: 'update' | 'membership';
  /** The encoding in proposals and commands. */
  readonly fields: field.Fields<Omit<Action, 'kind'>>;
  /** The exact bytes that owners sign. */
  signedBytes(action: Omit<Action, 'kind'>, state: SignedState, crypto: Crypto): Uint8Array;
  /** Names a proposal in the audit log. Never reword it. */
  summary(action: Action, crypto: Crypto): string;
  toMessage(action: Omit<Action, 'kind'>): Message;
  /** Validates untrusted input. */
  fromMessage(message: Message, checks: MessageChecks): Action;
  /** Its fields in the public list of proposals. Default: the message, under the kind's name. */
  toListing?(action: Action, crypto: Crypto): Readonly<Record<string, string | Uint8Array>>;
}
