/** Commands that carry out an owner-approved change. See docs/development/extending.md. */
import { field, type Crypto, type Sha256Hex, type UnixMillis } from '@witan/core';
import {
  APPROVALS,
  checkApprovalsOf,
  type Approval,
  type ChangeType,
  type ProposedAction,
  type SignedTransition,
} from '@witan/manifest';
import { REQUEST_KEY, type RequestKey } from '../../encoding/request-key.ts';
import type { Refused } from '../refusals.ts';
import type { Failure } from '../results.ts';
import type { StateView } from '../view.ts';
import {
  refuseWithdrawn,
  claimedContent,
  deployerFor,
  refuseStale,
  rulesFor,
} from './approval-content.ts';
import type { DecideContext, Effect, KeyedCommandType } from '../command-type.ts';
import { metered } from '../deployers/rate.ts';

/** The fields that every request with all its approvals has. */
export interface ApprovedRequest {
  readonly requestKey: RequestKey;
  /** The transition that the owners built on. */
  readonly previousTransition: Sha256Hex;
  readonly approvals: readonly Approval[];
}

/** The command for an action. `timeMs` is the leader's clock. */
export type ApprovedCommand<Kind, Action> = ApprovedRequest &
  Omit<Action, 'kind'> & { readonly kind: Kind; readonly timeMs: UnixMillis };

/** What an owner is told about a change that has taken effect. */
export interface ChangeOutcome {
  /** Number of owners who approved. */
  readonly count: number;
  readonly transition?: SignedTransition;
  readonly slotsNumber?: bigint;
  readonly rotationNumber?: bigint;
}

/** A command's definition, with what is needed to collect its approvals one at a time. */
export interface ApprovedCommandType<
  Command extends { readonly kind: string },
  Result,
  Action,
> extends KeyedCommandType<Command, Result> {
  readonly kind: Command['kind'];
  /** Refuses a change that does not fit the state, regardless of approvals. */
  precheck(action: Action, context: DecideContext): Refused | undefined;
  /** Finds the change if it has taken effect, through this request or an earlier one. */
  outcome(
    action: Action,
    view: StateView,
    request: Omit<ApprovedRequest, 'approvals'>,
    crypto: Crypto,
  ): ChangeOutcome | undefined;
}

interface Definition<
  Command extends { readonly kind: string },
  Result,
  Action extends ProposedAction,
> extends Omit<ApprovedCommandType<Command, Result, Action>, 'codec' | 'writeRequest' | 'decide'> {
  readonly change: ChangeType<Action>;
  /** Fields of the action that the command stores and a proposal does not. */
  readonly confidentialFields?: Partial<field.Fields<Action>>;
  /** Fields that the leader adds after `timeMs`. */
  readonly leaderFields?: Partial<field.Fields<Command>>;
  /** Like `decide`, for an authorized command. Its approvals are one per owner, and sorted. */
  effect(command: Command, context: DecideContext): Failure | Effect<Result>;
}

/**
 * Derives the encoding and the checks of a command. `effect` runs only if the command builds on the
 * latest transition, passes `precheck`, and has enough valid approvals that nobody has withdrawn.
 */
export function approvedCommand<
  Command extends ApprovedCommand<string, Action>,
  Result,
  Action extends ProposedAction,
>(definition: Definition<Command, Result, Action>): ApprovedCommandType<Command, Result, Action> {
  const { kind, change, confidentialFields, leaderFields } = definition;
  const own = { ...change.fields, ...confidentialFields };
  const request = { previousTransition: field.digest, ...own, approvals: APPROVALS };
  const fields: object = {
    requestKey: REQUEST_KEY,
    ...request,
    timeMs: field.time,
    ...leaderFields,
  };
  return {
    ...definition,
    codec: field.variant<Command>(kind, fields as field.Fields<Omit<Command, 'kind'>>),
    writeRequest: field.struct<Omit<ApprovedRequest, 'requestKey'>>(request).write,
    decide(command, context) {
      const { view, proposals, crypto } = context;
      const action = { ...command, kind: change.kind } as unknown as Action;
      const stale = refuseStale(action, command, context) ?? definition.precheck(action, context);
      if (stale !== undefined) return stale;
      const { approvals, timeMs } = command;
      const content = claimedContent(view, action, command, crypto);
      const withdrawn = refuseWithdrawn(proposals, approvals, content, crypto);
      if (withdrawn !== undefined) return withdrawn;
      const deployer = deployerFor(view, action, command);
      const active = rulesFor(view, deployer);
      const check = { active, isFirst: false, action: change.role, approvals, timeMs, crypto };
      const authorized = { ...command, approvals: checkApprovalsOf(content, check) };
      const effect = definition.effect(authorized, context);
      return 'kind' in effect ? effect : metered(effect, deployer, view, timeMs);
    },
  };
}
