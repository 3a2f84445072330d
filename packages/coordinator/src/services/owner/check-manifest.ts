/** The dry run of a manifest update. Any replica answers it from confirmed state (I5). */
import { toHex } from '@witan/core';
import { APPROVALS_MAX, type ValidatedManifest } from '@witan/manifest';
import type { CheckManifestRequest } from '@witan/protocol';
import type { Cluster } from '@witan/replica';
import { versionNeeded, type CommandResult } from '@witan/state-machine';
import { tooOld } from '../../commands/prepare.ts';
import { refuseFewFirstOwners } from '../../first-owners.ts';
import { approvalFromWire } from '../../peers/wire.ts';
import { clusterOf, currentView, type ServiceContext } from '../context.ts';
import { acceptableManifest } from './received-manifests.ts';
import { acceptable, refusalOf } from '../refusals.ts';
import { refuseLockout } from '../write/quorum-guard.ts';

/** Ends the parsing of a manifest that is too expensive to parse for a stranger (I10). */
class TooLargeUnsigned extends Error {}

/** @throws PublicError as `SetManifest` does */
export async function checkManifest(
  context: ServiceContext,
  request: CheckManifestRequest,
): Promise<{ unchecked: string[] }> {
  let manifest: ValidatedManifest;
  try {
    const refuseSender = () => Promise.reject(new TooLargeUnsigned());
    manifest = await acceptableManifest(context, request.manifest, refuseSender);
  } catch (error) {
    if (!(error instanceof TooLargeUnsigned)) throw error;
    return { unchecked: ['the cluster’s rules, because it reads large manifests only if signed'] };
  }
  await currentView(context);
  const cluster = clusterOf(context);
  const isWaived = manifest.allowQuorumLossAtGeneration === cluster.generation + 1;
  const refusal = acceptable(() => {
    const approvals = request.approvals.slice(0, APPROVALS_MAX).map(approvalFromWire);
    const approved = { approvals, timeMs: context.clock.now() };
    return (
      (cluster.generation === 0 ? refuseSigners(context, manifest, request) : undefined) ??
      cluster.state.machine.previewManifest(manifest, approved, context.crypto) ??
      (isWaived ? undefined : refuseLockout(context.rules, manifest))
    );
  });
  if (refusal !== undefined) throw refusalOf(refusal);
  return { unchecked: checkVersions(cluster, manifest) };
}

/** Without known signers, assumes that every owner of the manifest approves. */
function refuseSigners(
  { firstOwners }: ServiceContext,
  { owners }: ValidatedManifest,
  { signers }: CheckManifestRequest,
): CommandResult | undefined {
  if (firstOwners === undefined) return undefined;
  const able = owners.filter(({ roles }) => roles.includes('update'));
  const approving =
    signers.length > 0
      ? signers.slice(0, APPROVALS_MAX).map((one) => toHex(one))
      : able.map(({ fingerprint }) => fingerprint);
  const found = firstOwners.owners.filter(({ fingerprint }) => approving.includes(fingerprint));
  return refuseFewFirstOwners(firstOwners, found.length);
}

/** Only a leader hears from every member. @throws PublicError MEMBER_VERSION_TOO_OLD */
function checkVersions(cluster: Cluster, { stateVersion }: ValidatedManifest): string[] {
  const needed = versionNeeded({ kind: 'set-manifest', manifestVersion: stateVersion });
  const isInUse = cluster.state.machine.versions.inUse >= needed;
  const lagging = isInUse ? undefined : cluster.versions.lagging(needed);
  if (lagging === undefined) return [];
  const isKnown = lagging.found !== undefined || cluster.status().role === 'leader';
  if (isKnown) throw refusalOf(tooOld(lagging));
  return [`whether ${lagging.slot} supports state version ${needed}, which only the leader knows`];
}
