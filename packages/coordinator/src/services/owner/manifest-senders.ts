/**
 * Finds out whether a manifest comes from an owner, without parsing it (I10). This only decides
 * whether parsing is worth the memory; the leader or the recovery makes the binding check.
 */
import type { Secret, Sha256Hex } from '@witan/core';
import {
  checkApprovals,
  countFirstApprovals,
  ManifestError,
  checkApproval,
  signersLike,
  statementBytes,
  statementIn,
  TRANSITIONS_MAX,
  TRANSITIONS_RESERVE,
} from '@witan/manifest';
import { ReplicaError } from '@witan/replica';
import type { ApprovedRequest } from '@witan/state-machine';
import { refuseFirstManifest } from '../../first-owners.ts';
import { checkShare } from '../../recovery/collected-shares.ts';
import { currentView, type ServiceContext } from '../context.ts';
import { refusalOf, acceptable } from '../refusals.ts';
import { strandedWorkloads } from '../peer/old-pods.ts';

/**
 * Resolves with `unknown` where there are no owners to compare with, and rejects for a stranger.
 *
 * @param digest of the manifest
 */
export type CheckSender = (digest: Sha256Hex) => Promise<'owner' | 'unknown'>;

/** Scoped approvals are checked at once, so no stranger takes a signer's turn at the leader. */
export async function senderOf(
  context: ServiceContext,
  request: ApprovedRequest,
): Promise<CheckSender> {
  const [statement, approval] = [statementIn(request), request.approvals[0]];
  if (statement === undefined || approval === undefined) return byApprovals(context, request);
  const view = await currentView(context);
  const { manifest, clusterId, epoch, scopes, generation } = view;
  if (manifest === undefined) return byApprovals(context, request);
  const isRetry = view.resultOf(request.requestKey)?.kind === 'manifest-set';
  const base = scopes.bases.get(statement.scope) ?? scopes.basis;
  if (!isRetry && (statement.base !== base || statement.epoch !== epoch))
    throw refusalOf({ kind: 'conflict', expected: base, found: statement.base });
  const active = signersLike(manifest, approval.ownerFingerprint);
  const check = { active, isFirst: false, crypto: context.crypto };
  const content = statementBytes({ ...statement, clusterId });
  acceptable(() => checkApproval(approval, content, check, 'approvals'));
  // Owners need the last generations that released pods accept to replace those pods (I14).
  const left = TRANSITIONS_MAX - generation;
  if (!isRetry && active !== manifest && left >= 0 && left <= TRANSITIONS_RESERVE) {
    const found = (await strandedWorkloads(context)()).join(', ');
    const fields = { path: 'history', expected: 'no pods of 0.3.0 or earlier', found };
    if (found !== '') throw refusalOf({ kind: 'refused', code: 'DEPLOYERS_ON_HOLD', ...fields });
  }
  return () => Promise.resolve('owner');
}

/** For an update or an approval. One owner's signature is enough. */
export function byApprovals(context: ServiceContext, request: ApprovedRequest): CheckSender {
  const { previousTransition, approvals } = request;
  const { crypto, firstOwners } = context;
  return async (manifestDigest) => {
    const view = await currentView(context);
    const { manifest, clusterId, head, transitions } = view;
    if (manifest === undefined) {
      if (firstOwners === undefined) return 'unknown';
      const approved = { manifestDigest, approvals };
      const refusal = refuseFirstManifest(firstOwners, clusterId, approved, crypto);
      const isSigned = countFirstApprovals(firstOwners, clusterId, approved, crypto) > 0;
      if (refusal === undefined || isSigned) return 'owner';
      throw refusalOf(refusal);
    }
    if (previousTransition !== head) {
      // A late approval of the active manifest, which is already parsed, or a retry.
      const isKnown =
        manifest.digest === manifestDigest || view.resultOf(request.requestKey) !== undefined;
      const isApplied = transitions.some(
        ({ transition }) =>
          transition.previous === previousTransition &&
          transition.manifestDigest === manifestDigest,
      );
      if (isKnown && isApplied) return 'owner';
      throw refusalOf({ kind: 'conflict', expected: head, found: previousTransition });
    }
    const active = {
      owners: manifest.owners,
      updateThreshold: Math.min(1, manifest.updateThreshold),
    };
    const subject = { clusterId, previousTransition, manifestDigest };
    try {
      checkApprovals({ active, isFirst: false, subject, approvals, crypto });
    } catch (error) {
      if (!(error instanceof ManifestError)) throw error;
      const { path = '', expected = '', found = '' } = error.fields;
      const fields = { path: String(path), expected: String(expected), found: String(found) };
      throw refusalOf({ kind: 'refused', code: error.code, ...fields });
    }
    return 'owner';
  };
}

/** For a recovery, whose owners are still sealed. The share is tried on a copy of the headers. */
export function byShare(context: ServiceContext, share: Secret): CheckSender {
  return () => {
    const progress = context.restore.recoveryProgress();
    if (progress === undefined) throw new ReplicaError('REPLICA_NOT_RECOVERING');
    checkShare(progress.headers, share);
    return Promise.resolve('owner');
  };
}
