/**
 * The `approve` command: records one owner's approval of a change that needs more. It is
 * idempotent, so it has no request key. The approval that reaches the threshold is not recorded.
 * Instead, the leader proposes the change's own command with all approvals, so that every change
 * takes effect through one code path and exactly once.
 */
import { field, type Sha256Hex, type UnixMillis } from '@witan/core';
import {
  APPROVAL,
  approvalRule,
  changeTypeOf,
  checkAllowed,
  checkApproval,
  isRaw,
  PROPOSED_ACTION,
  REVISIONS_SINCE,
  type Approval,
  type ChangeKind,
  type ProposedAction,
} from '@witan/manifest';
import { contentOf, proposalId, refuseWithdrawn } from './approval-content.ts';
import { CHANGE_SECRETS } from './change-secrets.ts';
import type { CommandType, DecideContext, Effect } from './command-type.ts';
import * as limits from '../../limits.ts';
import { approvedBy } from '../log-leaves.ts';
import { liveApprovals, manifestSizeOf, type Proposal } from '../tables/proposals.ts';
import { conflictOf, refused, type Refused } from '../refusals.ts';
import { planRevisions } from '../revisions/update.ts';
import { PURGE } from './purge.ts';
import { GRANT_READ } from './grant-read.ts';
import { ROTATE } from './rotate.ts';
import { SET_MANIFEST } from './set-manifest.ts';
import { CHANGE_SLOTS } from './change-slots.ts';
import type { StateView } from '../view.ts';
import { CHANGE_VOLUME } from './change-volume.ts';
import type { ApprovedCommandType, ApprovedRequest } from './approved-command.ts';
import type { Command, Success } from './commands.ts';

export interface ApproveCommand {
  readonly kind: 'approve';
  /** The transition that the owner built on. */
  readonly previousTransition: Sha256Hex;
  readonly action: ProposedAction;
  readonly approval: Approval;
  /** The leader's clock. */
  readonly timeMs: UnixMillis;
}

export interface ApprovalRecorded {
  readonly kind: 'approval-recorded';
  readonly proposal: Sha256Hex;
  /** False if this owner had already approved. */
  readonly isNew: boolean;
  readonly count: number;
  readonly needed: number;
}

export type ApproveCode =
  /** Approvals cannot be collected until a manifest names the owners. */
  | 'PROPOSAL_NEEDS_MANIFEST'
  /** The owner has reached the quota of open proposals. */
  | 'PROPOSALS_FULL';

/** A command that carries out an approved change. */
type ChangeCommand = Extract<Command, ApprovedRequest>;
type ChangeCommandType<Action> = ApprovedCommandType<ChangeCommand, Success, Action>;

const CHANGE_COMMANDS: { readonly [Kind in ChangeKind]: ChangeCommandType<ProposedAction<Kind>> } =
  {
    manifest: SET_MANIFEST,
    slots: CHANGE_SLOTS,
    rotation: ROTATE,
    volume: CHANGE_VOLUME,
    secrets: CHANGE_SECRETS,
    read: GRANT_READ,
    purge: PURGE,
  };

/** Looks up the command that carries out a change. */
export function commandTypeFor({ kind }: ProposedAction): ChangeCommandType<ProposedAction> {
  return CHANGE_COMMANDS[kind];
}

export const APPROVE: CommandType<ApproveCommand, ApprovalRecorded> = {
  tag: 5,
  // A replica that stores a proposal must also support the proposed change.
  since: ({ action, ...rest }) =>
    Math.max(1, action === undefined ? 0 : commandTypeFor(action).since({ ...rest, ...action })),
  codec: field.variant<ApproveCommand>('approve', {
    previousTransition: field.digest,
    action: PROPOSED_ACTION,
    approval: APPROVAL,
    timeMs: field.time,
  }),
  result: {
    codec: field.variant<ApprovalRecorded>('approval-recorded', {
      proposal: field.digest,
      isNew: field.bool,
      count: field.u64,
      needed: field.u64,
    }),
  },

  decide(command, context) {
    const { action } = command;
    const conflict = conflictOf(context.view, command);
    if (conflict !== undefined) return conflict;
    if (context.view.manifest === undefined) {
      const expected = 'a manifest in force; the first is set with all approvals at once';
      return refused('PROPOSAL_NEEDS_MANIFEST', 'manifest', expected, 'none');
    }
    return commandTypeFor(action).precheck(action, context) ?? record(command, context);
  },
};

/** @throws ManifestError if the approval is invalid */
function record(
  { action, approval, timeMs }: ApproveCommand,
  context: DecideContext,
): Refused | Effect<ApprovalRecorded> {
  const { view, proposals: table, crypto } = context;
  const active = view.manifest ?? { owners: [], updateThreshold: 0 };
  const type = changeTypeOf(action.kind);
  const rules = { active, isFirst: false, action: type.role, timeMs, crypto };
  const { threshold } = checkAllowed(rules);
  const content = contentOf(view, action, crypto);
  if (isRaw(approval.signature)) {
    return refused('APPROVAL_MALFORMED', 'approval', 'a JWS with an expiry', 'raw signature');
  }
  checkApproval(approval, content, rules, 'approval');
  const id = proposalId(content, crypto);
  const withdrawn = refuseWithdrawn(table, [approval], content, crypto);
  if (withdrawn !== undefined) return withdrawn;
  const before = table.get(id);
  const live = before === undefined ? [] : liveApprovals(before, timeMs);
  const owner = approval.ownerFingerprint;
  const known = live.some((one) => one.ownerFingerprint === owner);
  if (known) {
    const result = { kind: 'approval-recorded', proposal: id, isNew: false } as const;
    return { result: { ...result, count: live.length, needed: threshold } };
  }
  const count = live.length + 1;
  if (count >= threshold) {
    return refused('APPROVALS_COMPLETE', 'approval', 'the change itself', count);
  }
  const isOpen = live.length > 0 && before !== undefined;
  if (!isOpen && table.openedBy(owner, timeMs) >= limits.PROPOSALS_PER_OWNER_MAX) {
    const { PROPOSALS_PER_OWNER_MAX: most } = limits;
    return refused('PROPOSALS_FULL', 'approval', most, most + 1);
  }
  const stored = isOpen ? before.action : withContent(action, timeMs, context);
  if (stored.kind === 'refused') return stored;
  const owners = view.manifest?.owners.length ?? 1;
  const bytes = manifestSizeOf(stored);
  if (!isOpen && !table.hasRoomFor(bytes, owner, owners, timeMs)) {
    const most = Math.floor(limits.PROPOSALS_BYTES_MAX / owners);
    const expected = `at most ${most} bytes an owner; or set it with all approvals at once`;
    return refused('PROPOSALS_FULL', 'approval', expected, bytes);
  }
  const proposal: Proposal = {
    id,
    previousTransition: view.head,
    action: stored,
    opener: isOpen ? before.opener : owner,
    approvals: [...live, approval],
  };
  return {
    result: { kind: 'approval-recorded', proposal: id, isNew: true, count, needed: threshold },
    apply: ({ proposals }) => proposals.put(proposal, timeMs),
    audit: () => ({
      timeMs,
      events: approvedBy([approval], `proposal ${id} ${type.summary(action, crypto)}`),
    }),
  };
}

/** A proposal keeps exactly the content that its manifest adds, so later approvals need none. */
function withContent(
  action: ProposedAction,
  timeMs: UnixMillis,
  context: DecideContext,
): ProposedAction | Refused {
  if (action.kind !== 'manifest') return action;
  const { attachments, ...plain } = action;
  const manifest = context.parse(action.manifest);
  // Earlier releases record such a proposal without further checks.
  if (manifest.stateVersion < REVISIONS_SINCE) return plain;
  const update = planRevisions(manifest, { attachments, timeMs }, context);
  return 'kind' in update ? update : { ...plain, attachments: update.added };
}

/** Returns the number of approvals that an action needs under the active manifest. */
export function neededFor(view: Pick<StateView, 'manifest'>, action: ProposedAction): number {
  const { manifest } = view;
  const { role } = changeTypeOf(action.kind);
  return manifest === undefined ? 0 : approvalRule(manifest, role).threshold;
}
