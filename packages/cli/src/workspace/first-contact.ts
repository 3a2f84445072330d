/**
 * Establishes trust in a cluster from nothing but an owner's key. The host can present any
 * Coordinators with any history, so only the owners' signatures count (I12).
 */
import type { ReferenceValues } from '@witan/attestation';
import { memoryFloorStore } from '@witan/client';
import type { ClusterId } from '@witan/core';
import { nodeCrypto } from '@witan/keys';
import { approvalRule, countApprovals } from '@witan/manifest';
import type { Transition, ValidatedManifest } from '@witan/manifest';
import { requireVerified } from '../trust/trust.ts';
import type { ClusterOptions, CommandContext } from '../context.ts';
import { CliError } from '../errors.ts';
import { connect } from '../trust/connect.ts';

/**
 * Verifies and pins the cluster, if its active manifest goes back to an approval of these owners.
 *
 * @param claimed the Coordinators according to the host, which only serve to fetch the history
 * @param fingerprints of the keys that the user holds
 * @throws CliError CLI_CLUSTER_NOT_OWNED, CLI_VERIFICATION_FAILED; ClientError
 */
export async function trustByOwnKey(
  context: CommandContext,
  options: ClusterOptions,
  claimed: readonly ReferenceValues[],
  fingerprints: readonly string[],
): Promise<ClusterId> {
  const unpinned = await connect(context, options, claimed, {}, memoryFloorStore());
  const { transitions } = (await unpinned.getHistory()).history;
  const manifest = approvedManifest(transitions, await unpinned.getManifests(), fingerprints);
  unpinned.close();
  const clusterId = transitions[0]?.clusterId;
  if (manifest === undefined || clusterId === undefined) {
    throw new CliError('CLI_CLUSTER_NOT_OWNED', { fields: { keys: fingerprints.join(', ') } });
  }
  const client = await connect(context, options, manifest.coordinators, { clusterId });
  try {
    requireVerified(await client.verify(manifest));
    return clusterId;
  } finally {
    client.close();
  }
}

/**
 * The newest manifest, if one of the keys approved it, or approved an earlier one whose owners and
 * their successors approved all that follow. Being listed as an owner proves nothing.
 *
 * @param transitions a hash-linked history
 */
export function approvedManifest(
  transitions: readonly Transition[],
  manifests: readonly ValidatedManifest[],
  fingerprints: readonly string[],
): ValidatedManifest | undefined {
  const byDigest = new Map(manifests.map((one) => [one.digest, one]));
  const own = manifests
    .flatMap(({ owners }) => owners)
    .filter(({ fingerprint }) => fingerprints.includes(fingerprint));
  const mine = { owners: [...new Map(own.map((one) => [one.fingerprint, one])).values()] };
  const start = transitions.findLastIndex(
    (one) => countApprovals({ ...mine, threshold: 1 }, one, nodeCrypto) > 0,
  );
  const [first, ...later] = start === -1 ? [] : transitions.slice(start);
  let trusted = first && byDigest.get(first.manifestDigest);
  for (const transition of later) {
    if (trusted === undefined) return undefined;
    const { role, threshold } = approvalRule(trusted);
    const owners = trusted.owners.filter(({ roles }) => roles.includes(role));
    const count = countApprovals({ owners, threshold }, transition, nodeCrypto);
    trusted = count >= Math.max(1, threshold) ? byDigest.get(transition.manifestDigest) : undefined;
  }
  return trusted;
}
