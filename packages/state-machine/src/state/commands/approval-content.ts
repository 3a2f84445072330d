/** The bytes that owners sign for an action, and the checks that approvals share. */
import { sha256Hex, toHex, bytesEqual, type Crypto, type Sha256Hex } from '@witan/core';
import {
  changeTypeOf,
  deployerOf,
  notForDeployers,
  REVISIONS_SINCE,
  scopeOf,
  signersLike,
  statementBytes,
  statementFor,
  statementIn,
  type Approval,
  type ProposedAction,
  type ApprovalRules,
  type Deployer,
} from '@witan/manifest';
import type { ProposalTable } from '../tables/proposals.ts';
import { refused, conflictOf, type Refused, type Conflict } from '../refusals.ts';
import type { StateView } from '../view.ts';
import { secretsOwnedBy } from '../deployers/records.ts';
import type { DecideContext } from '../command-type.ts';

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

/** Approvals, and the transition that their request names. */
export interface Signed {
  readonly previousTransition: Sha256Hex;
  readonly approvals: readonly Approval[];
}

/** These changes have counters of their own against replay, so they may build on the basis. */
export function isPortable({ kind }: ProposedAction): boolean {
  return kind === 'secrets' || kind === 'read';
}

/** The bytes that a request claims to sign. They are current if `refuseStale` passes. */
export function claimedContent(
  { clusterId, epoch, slots }: Pick<StateView, 'clusterId' | 'epoch' | 'slots'>,
  action: ProposedAction,
  signed: Signed,
  crypto: Crypto,
): Uint8Array {
  const statement = action.kind === 'manifest' ? statementIn(signed) : undefined;
  if (statement !== undefined) return statementBytes(statement);
  return contentOf({ clusterId, epoch, slots, head: signed.previousTransition }, action, crypto);
}

/** Refuses approvals that were given for another state, or another content of their scope. */
export function refuseStale(
  action: ProposedAction,
  signed: Signed,
  { view, parse, crypto }: Pick<DecideContext, 'view' | 'parse' | 'crypto'>,
): Conflict | Refused | undefined {
  const { clusterId, epoch, manifest, scopes, versions } = view;
  if (isPortable(action) && signed.previousTransition === scopes.basis) return undefined;
  const [conflict, stated] = [conflictOf(view, signed), statementIn(signed)];
  if (conflict !== undefined || stated === undefined || action.kind !== 'manifest') return conflict;
  if (manifest === undefined || versions.inUse < REVISIONS_SINCE)
    return refused('APPROVAL_MALFORMED', 'approvals', 'the whole manifest', 'a scope');
  const state = { clusterId, epoch, manifest, scopes };
  const current = statementFor(state, parse(action.manifest), stated.scope, crypto);
  if (bytesEqual(statementBytes(current), statementBytes(stated))) return undefined;
  const differing = current.base === stated.base ? 'part' : 'base';
  return { kind: 'conflict', expected: current[differing], found: stated[differing] };
}

/**
 * The deployer who signs, if deploy keys count for this kind of change. For any other kind they
 * are strangers.
 *
 * @throws ManifestError DEPLOYER_NOT_ALLOWED for another application's scope or secret
 */
export function deployerFor(
  view: StateView,
  action: ProposedAction,
  signed: Pick<Signed, 'approvals'>,
): Deployer | undefined {
  const deployer = deployerOf(view.manifest, signed.approvals[0]?.ownerFingerprint);
  if (deployer === undefined) return undefined;
  const { application } = deployer;
  if (action.kind === 'manifest') {
    const scope = scopeOf(signed);
    if (scope !== application) throw notForDeployers(scope ?? 'the whole manifest', application);
    return deployer;
  }
  if (action.kind !== 'secrets' || action.change.action !== 'set') return undefined;
  const owned = secretsOwnedBy(view, application);
  const foreign = action.change.secrets.find(({ name }) => !owned.has(name));
  if (foreign !== undefined) throw notForDeployers(`secret ${foreign.name}`, application);
  return deployer;
}

/** The keys that decide: a deployer's fellows, or else the owners. */
export function rulesFor({ manifest }: StateView, deployer: Deployer | undefined): ApprovalRules {
  if (manifest === undefined) return { owners: [], updateThreshold: 0 };
  return signersLike(manifest, deployer?.key.fingerprint);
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
