/**
 * The `approve` command: records one owner's approval of a change that needs more. It is
 * idempotent, so it has no request key. The approval that reaches the threshold is not recorded.
 * Instead, the leader proposes the change's own command with all approvals, so that every change
 * takes effect through one code path and exactly once.
 */
import { field, utf8, type Sha256Hex, type UnixMillis } from '@witan/core';
import {
  APPROVAL,
  approvalRule,
  changeTypeOf,
  checkAllowed,
  checkApproval,
  isRaw,
  PROPOSED_ACTION,
  REVISIONS_SINCE,
  APPROVALS_MAX,
  deployerOf,
  jsonOf,
  ownerOnlyFields,
  scopePart,
  type Approval,
  type ChangeKind,
  type ProposedAction,
  type Deployer,
} from '@witan/manifest';
import {
  proposalId,
  refuseWithdrawn,
  claimedContent,
  deployerFor,
  refuseStale,
  rulesFor,
} from './approval-content.ts';
import { CHANGE_SECRETS } from './change-secrets.ts';
import type { CommandType, DecideContext, Effect } from '../command-type.ts';
import * as limits from '../../limits.ts';
import { approvedBy } from '../log-leaves.ts';
import { liveApprovals, manifestSizeOf, sizeOf, type Proposal } from '../tables/proposals.ts';
import { refused, type Refused } from '../refusals.ts';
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
import { metered } from '../deployers/rate.ts';
import { hasOwner } from './deployer-release.ts';
import { checkContent, contentKnownTo } from '../deployers/records.ts';
import { refuseShare } from '../deployers/shares.ts';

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
    const conflict = refuseStale(action, { ...command, approvals: [command.approval] }, context);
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
  command: ApproveCommand,
  context: DecideContext,
): Refused | Effect<ApprovalRecorded> {
  const { action, approval, timeMs } = command;
  const { view, proposals: table, crypto } = context;
  const signed = { ...command, approvals: [approval] };
  const deployer = deployerFor(view, action, signed);
  const type = changeTypeOf(action.kind);
  const active = rulesFor(view, deployer);
  const rules = { active, isFirst: false, action: type.role, timeMs, crypto };
  checkAllowed(rules);
  const content = claimedContent(view, action, signed, crypto);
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
  const isNew = !live.some((one) => one.ownerFingerprint === owner);
  const approvals = isNew ? [...live, approval] : live;
  const { counted, needed } = tally(action, owner, approvals, context);
  const count = counted.length;
  const result = { kind: 'approval-recorded', proposal: id, isNew, count, needed } as const;
  if (!isNew) return { result };
  if (count >= needed) return refused('APPROVALS_COMPLETE', 'approval', 'the change itself', count);
  if (approvals.length > APPROVALS_MAX)
    return refused('APPROVALS_TOO_MANY', 'approval', APPROVALS_MAX, approvals.length);
  const open = live.length > 0 ? before : undefined;
  // Deploy keys cannot withdraw, so their next proposal replaces one that no owner has approved.
  const stays = (one: Proposal): boolean =>
    !deployer || open !== undefined || one.opener !== owner || hasOwner(one, view, timeMs);
  const { PROPOSALS_PER_OWNER_MAX: most } = limits;
  if (open === undefined && table.openOf([owner], timeMs).filter(stays).length >= most)
    return refused('PROPOSALS_FULL', 'approval', most, most + 1);
  const stored =
    open?.action ??
    (deployer ? ofDeployer(command, deployer, stays, context) : ofOwner(command, context));
  if (stored.kind === 'refused') return stored;
  const opener = open?.opener ?? owner;
  const effect: Effect<ApprovalRecorded> = {
    result,
    apply({ proposals }) {
      proposals.keep(view.head, stays);
      proposals.put(
        { id, previousTransition: view.head, action: stored, opener, approvals },
        timeMs,
        view.manifest,
      );
    },
    audit: () => ({
      timeMs,
      events: approvedBy([approval], `proposal ${id} ${type.summary(action, crypto)}`),
    }),
  };
  return metered(effect, deployer, view, timeMs);
}

/**
 * The approvals that count together with a signer's. Those of owners and deployers never add up,
 * and a deployer's approval of a change that needs the owners only asks them for it.
 */
export function tally(
  action: ProposedAction,
  signer: Sha256Hex,
  approvals: readonly Approval[],
  { view, parse }: Pick<DecideContext, 'view' | 'parse'>,
): { readonly counted: readonly Approval[]; readonly needed: number } {
  const { manifest } = view;
  let deployer = deployerOf(manifest, signer);
  if (manifest && deployer && action.kind === 'manifest') {
    const fields = ownerOnlyFields(manifest, parse(action.manifest), deployer.application);
    if (fields.length > 0) deployer = undefined;
  }
  const counted = approvals.filter(
    (one) => deployerOf(manifest, one.ownerFingerprint)?.application === deployer?.application,
  );
  return { counted, needed: deployer?.threshold ?? neededFor(view, action) };
}

/** The action to store for an owner, if there is room for it. */
function ofOwner(
  { action, approval, timeMs }: ApproveCommand,
  context: DecideContext,
): ProposedAction | Refused {
  const stored = withContent(action, timeMs, context);
  if (stored.kind === 'refused') return stored;
  const owners = context.view.manifest?.owners.map(({ fingerprint }) => fingerprint) ?? [];
  const bytes = manifestSizeOf(stored);
  if (context.proposals.hasRoomFor(bytes, approval.ownerFingerprint, owners, timeMs)) return stored;
  const most = Math.floor(limits.PROPOSALS_BYTES_MAX / owners.length);
  const expected = `at most ${most} bytes an owner; or set it with all approvals at once`;
  return refused('PROPOSALS_FULL', 'approval', expected, bytes);
}

/** The same for a deployer. Of a manifest, only the application's part is stored. */
function ofDeployer(
  { action, timeMs }: ApproveCommand,
  { application, keys }: Deployer,
  stays: (proposal: Proposal) => boolean,
  context: DecideContext,
): ProposedAction | Refused {
  if (action.kind !== 'manifest') return action;
  const { view, proposals, parse, crypto } = context;
  const update = planRevisions(parse(action.manifest), { ...action, timeMs }, context);
  if ('kind' in update) return update;
  const known = contentKnownTo(view, application, crypto, action.attachments);
  checkContent(update.after, application, known);
  const manifest = utf8(JSON.stringify(scopePart(jsonOf(action.manifest), application)));
  const stored = { ...action, manifest };
  const fellows = keys.map(({ fingerprint }) => fingerprint);
  const bytes = sizeOf(proposals.openOf(fellows, timeMs).filter(stays)) + manifestSizeOf(stored);
  return refuseShare(view, 'proposals', limits.DEPLOYER_PROPOSALS_BYTES_MAX, [0, bytes]) ?? stored;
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
