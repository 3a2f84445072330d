/**
 * Finds out whether a manifest comes from an owner, without parsing it (I10). This only decides
 * whether parsing is worth the memory; the leader or the recovery makes the binding check.
 */
import type { Secret, Sha256Hex } from '@witan/core';
import { checkApprovals, countFirstApprovals, ManifestError, type Approval } from '@witan/manifest';
import { ReplicaError } from '@witan/replica';
import type { RequestKey } from '@witan/state-machine';
import { refuseFirstManifest } from '../../first-owners.ts';
import { CollectedShares } from '../../recovery/collected-shares.ts';
import { currentView, type ServiceContext } from '../context.ts';
import { refusalOf } from '../refusals.ts';

/**
 * Resolves with `unknown` where there are no owners to compare with, and rejects for a stranger.
 *
 * @param digest of the manifest
 */
export type CheckSender = (digest: Sha256Hex) => Promise<'owner' | 'unknown'>;

/** For an update or an approval. One owner's signature is enough. */
export function byApprovals(
  context: ServiceContext,
  request: {
    readonly requestKey: RequestKey;
    readonly previousTransition: Sha256Hex;
    readonly approvals: readonly Approval[];
  },
): CheckSender {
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
    const progress = context.replica.recoveryProgress();
    if (progress === undefined) throw new ReplicaError('REPLICA_NOT_RECOVERING');
    const trial = new CollectedShares();
    try {
      for (const header of progress.headers) trial.learn(header);
      trial.add(share);
    } finally {
      trial.wipe();
    }
    return Promise.resolve('owner');
  };
}
