/** Verification of a whole history, from the first manifest on (I6). */
import {
  itemPath,
  type ClusterId,
  type Crypto,
  type Sha256Hex,
  type Generation,
} from '@witan/core';
import { approvalBytes, checkApprovalsAt, type ApprovalRules } from '../approvals/approvals.ts';
import { ManifestError, type ManifestErrorCode } from '../errors.ts';
import type { HistoryKeys } from '../seeds/seed-link.ts';
import {
  isTransitionSignatureValid,
  type SignedTransition,
  type Transition,
} from './transition.ts';
import { GENERATION_MAX, TRANSITIONS_KEPT } from '../limits.ts';
import { checkScope, digestsOf, signersLike, statementIn } from '../approvals/scoped.ts';
import { statementBytes, type ScopeStatement } from '../approvals/statement.ts';
import { deployerOf } from '../document/deployers.ts';
import { fieldsBeyondReleases } from '../document/release.ts';
import { DEPLOYERS_SCOPE } from '../document/scopes.ts';
import type { ValidatedManifest } from '../document/types.ts';

/** A history whose links, numbers and signatures were checked. */
export interface VerifiedHistory {
  /** In ascending order. Generation n is at index n-1 unless some are omitted. */
  readonly transitions: readonly Transition[];
  /** The hash of generation n is at index n-1, with holes where transitions are omitted. */
  readonly hashes: readonly Sha256Hex[];
  /** Hash of the newest; `NO_TRANSITION` for an empty history. */
  readonly head: Sha256Hex;
  /** Up to this generation there may be only milestones; absent if the history is whole. */
  readonly omittedUpTo?: number;
}

/** The generations that have a hash, ascending. Takes no time for the holes. */
export function generationsIn({ hashes }: Pick<VerifiedHistory, 'hashes'>): number[] {
  return Object.keys(hashes).map((index) => Number(index) + 1);
}

/** Whether a transition comes after omitted ones. The first transition is never omitted (I12). */
export function followsGap({ generation }: Transition, next: number, omittedUpTo: number): boolean {
  return next > 1 && generation > next && generation <= Math.min(omittedUpTo + 1, GENERATION_MAX);
}

/**
 * Checks a transition's cluster and generation, and that its epoch does not decrease.
 *
 * @throws ManifestError HISTORY_CLUSTER_DIFFERS, HISTORY_GENERATION_GAP, HISTORY_EPOCH_DECREASES
 */
export function checkHistoryPosition(
  transition: Transition,
  generation: number,
  before: { readonly clusterId: ClusterId; readonly epoch: number } | undefined,
): void {
  const { clusterId, epoch, generation: found } = transition;
  if (before !== undefined && clusterId !== before.clusterId) {
    throw refused('HISTORY_CLUSTER_DIFFERS', generation, before.clusterId, clusterId);
  }
  if (found !== generation) {
    throw refused('HISTORY_GENERATION_GAP', generation, generation, found);
  }
  if (before !== undefined && epoch < before.epoch) {
    throw refused('HISTORY_EPOCH_DECREASES', generation, before.epoch, epoch);
  }
}

/** @param head hash of the transition before it @throws ManifestError HISTORY_LINK_BROKEN */
export function checkHistoryLink({ generation, previous }: Transition, head: Sha256Hex): void {
  if (previous !== head) throw refused('HISTORY_LINK_BROKEN', generation, head, previous);
}

/** @throws ManifestError HISTORY_SIGNATURE_INVALID */
export function checkHistorySignature(
  signed: SignedTransition,
  keys: HistoryKeys,
  crypto: Crypto,
): void {
  const { generation } = signed.transition;
  if (isTransitionSignatureValid(signed, keys.ofGeneration(generation), crypto)) return;
  const expected = 'a signature by the history key';
  throw refused('HISTORY_SIGNATURE_INVALID', generation, expected, 'another');
}

function refused(
  code: ManifestErrorCode,
  generation: number,
  expected: string | number,
  found: string | number,
): ManifestError {
  const path = itemPath('transitions', generation - 1);
  return new ManifestError(code, { path, expected, found });
}

/** The parts of a manifest needed to verify approvals of the next one. */
export type Approvers = ApprovalRules | ValidatedManifest;

/**
 * Verifies approvals where possible: the first manifest against its own owners, and each later one
 * against the owners of its predecessor.
 *
 * @param manifestOf the manifest of a generation; undefined if it has been pruned
 * @returns the generations that could not be checked, ascending
 * @throws ManifestError as `checkApprovals`, with the generation in its path
 */
export function checkApprovalsOfHistory(
  history: VerifiedHistory,
  manifestOf: (generation: number) => Approvers | undefined,
  crypto: Crypto,
): readonly Generation[] {
  checkBases(history.transitions);
  return history.transitions.flatMap((transition) => {
    const { generation, clusterId, previous, manifestDigest, approvals, timeMs } = transition;
    const isFirst = generation === 1;
    const active = manifestOf(isFirst ? 1 : generation - 1);
    if (active === undefined) return [generation];
    const statement = isFirst ? undefined : statementIn(transition);
    if (statement !== undefined) {
      const next = manifestOf(generation);
      if (next === undefined) return [generation];
      checkScoped(transition, statement, [active, next], crypto);
      return [];
    }
    const subject = { clusterId, previousTransition: previous, manifestDigest };
    const check = { active, isFirst, approvals, timeMs, crypto };
    checkApprovalsAt(itemPath('transitions', generation - 1), approvalBytes(subject), check);
    return [];
  });
}

/** The application whose deploy key a transition names. This verifies nothing. */
export function releasedIn(
  transition: Transition,
  manifest?: ValidatedManifest,
): string | undefined {
  const signer = deployerOf(manifest, transition.approvals[0]?.ownerFingerprint);
  return signer && statementIn(transition) ? signer.application : undefined;
}

/**
 * Compares the manifests at both ends of each run of releases whose own manifests are pruned.
 *
 * @throws ManifestError DEPLOYER_NOT_ALLOWED
 */
export function checkPrunedReleases(
  { transitions }: VerifiedHistory,
  manifestOf: (generation: number) => ValidatedManifest | undefined,
): void {
  let from = 0;
  for (const [at, { generation }] of transitions.entries()) {
    const next = manifestOf(generation);
    if (next === undefined) continue;
    const run = transitions.slice(from, at + 1);
    from = at + 1;
    const start = generation - run.length;
    const before = run.length > 1 && run[0]?.generation === start + 1 && manifestOf(start);
    if (!before) continue;
    const released = run.flatMap((one) => releasedIn(one, before) ?? releasedIn(one, next) ?? []);
    if (released.length < run.length) continue;
    const [path] = fieldsBeyondReleases(before, next, new Set(released));
    if (path !== undefined)
      throw refused('DEPLOYER_NOT_ALLOWED', generation, `only releases since ${start}`, path);
  }
}

/** No scoped approval may be older than the last change of its scope or of its signers (I15). */
function checkBases(transitions: readonly Transition[]): void {
  const generationOf = new Map<Sha256Hex, number>();
  const changedAt = new Map<string, number>();
  let last = 0;
  for (const transition of transitions.slice(-TRANSITIONS_KEPT)) {
    const { generation, previous } = transition;
    // A base may be among omitted transitions.
    if (generation !== last + 1) changedAt.clear();
    last = generation;
    generationOf.set(previous, generation - 1);
    // A whole manifest ends all approvals, as a change of the deployers does.
    const { scope = DEPLOYERS_SCOPE, base = previous } = statementIn(transition) ?? {};
    const since = Math.max(changedAt.get(scope) ?? 0, changedAt.get(DEPLOYERS_SCOPE) ?? 0);
    if ((generationOf.get(base) ?? 0) < since)
      throw refused('HISTORY_LINK_BROKEN', generation, `a base from generation ${since} on`, base);
    changedAt.set(scope, generation);
  }
}

/** A reader that keeps only the update rule, such as a pod, checks that the rule has stayed. */
function checkScoped(
  { clusterId, epoch, generation, approvals, timeMs }: Transition,
  statement: ScopeStatement,
  [before, next]: readonly [Approvers, Approvers],
  crypto: Crypto,
): void {
  const ruleOf = ({ owners, updateThreshold }: Approvers): string =>
    JSON.stringify([updateThreshold, owners.map(({ fingerprint, roles }) => [fingerprint, roles])]);
  if (ruleOf(before) !== ruleOf(next))
    throw refused('APPROVAL_SCOPE_EXCEEDED', generation, 'the same owners', 'others');
  if (!('bytes' in before && 'bytes' in next)) return;
  checkScope(before, next, statement.scope, approvals);
  const digests = digestsOf(before, next, statement.scope, crypto);
  const content = statementBytes({ ...statement, clusterId, epoch, ...digests });
  const active = signersLike(before, approvals[0]?.ownerFingerprint);
  const check = { active, isFirst: false, approvals, timeMs, crypto };
  checkApprovalsAt(itemPath('transitions', generation - 1), content, check);
}
