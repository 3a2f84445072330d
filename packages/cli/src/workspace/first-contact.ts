/**
 * Establishes trust in a cluster from nothing but an owner's key. The host can present any
 * Coordinators with any history, so only the owners' signatures count (I12).
 */
import type { ReferenceValues } from '@witan/attestation';
import { memoryFloorStore } from '@witan/client';
import type { ClusterId } from '@witan/core';
import { developmentRootsOf } from '@witan/evidence';
import { nodeCrypto } from '@witan/keys';
import { approvalRule, countApprovals } from '@witan/manifest';
import type { Transition, ValidatedManifest } from '@witan/manifest';
import { requireVerified } from '../trust/trust.ts';
import type { ClusterOptions, CommandContext } from '../context.ts';
import { CliError } from '../errors.ts';
import { openSigners, type Signer } from '../owner-keys/signer.ts';
import { connect, namedCluster } from '../trust/connect.ts';

/** Options that decide which cluster a first contact accepts. */
export interface ContactOptions extends ClusterOptions {
  readonly strict?: boolean;
}

/**
 * The options, with the cluster that the keys name unless `--cluster` names one.
 *
 * @throws CliError CLI_KEY_OF_OTHER_CLUSTER if the keys disagree
 */
export function withClusterOf(options: ContactOptions, signers: readonly Signer[]): ContactOptions {
  const [cluster, other] = new Set(signers.flatMap(({ clusterId }) => clusterId ?? []));
  if (cluster === undefined || namedCluster(options) !== undefined) return options;
  if (other === undefined) return { ...options, cluster };
  throw new CliError('CLI_KEY_OF_OTHER_CLUSTER', { fields: { expected: cluster, found: other } });
}

/**
 * Makes first contact with the owner's key files.
 *
 * @returns undefined if the Coordinators have no manifest yet, and no cluster is expected
 * @throws as `trustByOwnKey`; ClientError CLIENT_OTHER_CLUSTER
 */
export async function meetCluster(
  context: CommandContext,
  given: ContactOptions,
  claimed: readonly ReferenceValues[],
  keys: readonly string[],
): Promise<ClusterId | undefined> {
  const signers = await openSigners(context, keys);
  const options = withClusterOf(given, signers);
  if (namedCluster(options) === undefined) {
    const client = await connect(context, options, claimed, {}, memoryFloorStore());
    const { kind } = await client.getDeployment().finally(() => client.close());
    if (kind === 'founded') return undefined;
  }
  const id = await trustByOwnKey(
    context,
    options,
    claimed,
    signers.map((one) => one.fingerprint),
  );
  context.printer.note(
    `First contact: your key has approved the cluster ${id}, which is now pinned.\n`,
  );
  return id;
}

/**
 * Verifies and pins the cluster, if its active manifest goes back to an approval of these owners.
 *
 * @param claimed the Coordinators according to the host, which only serve to fetch the history
 * @param fingerprints of the keys that the user holds
 * @throws CliError CLI_CLUSTER_NOT_OWNED, CLI_CLUSTER_SIMULATED, CLI_VERIFICATION_FAILED;
 *   ClientError
 */
export async function trustByOwnKey(
  context: CommandContext,
  options: ContactOptions,
  claimed: readonly ReferenceValues[],
  fingerprints: readonly string[],
): Promise<ClusterId> {
  const named = namedCluster(options);
  const expected = named === undefined ? {} : { clusterId: named };
  const unpinned = await connect(context, options, claimed, expected, memoryFloorStore());
  const { transitions } = (await unpinned.getHistory({ recent: true })).history;
  const last = transitions.findLast(({ approvals }) =>
    approvals.some(({ ownerFingerprint }) => fingerprints.includes(ownerFingerprint)),
  );
  // The manifest before the owner's last approval lists the key.
  const manifests = last ? await unpinned.getManifests({ from: last.generation - 1 }) : [];
  const manifest = approvedManifest(transitions, manifests, fingerprints);
  unpinned.close();
  const clusterId = named ?? transitions[0]?.clusterId;
  if (manifest === undefined || clusterId === undefined) {
    throw new CliError('CLI_CLUSTER_NOT_OWNED', { fields: { keys: fingerprints.join(', ') } });
  }
  // Whoever has the keys of a simulated TEE can present a trial that the owner once approved (I11).
  if (options.strict === true && named === undefined && isSimulated(manifest)) {
    throw new CliError('CLI_CLUSTER_SIMULATED', { fields: { found: clusterId } });
  }
  const client = await connect(context, options, manifest.coordinators, { clusterId });
  try {
    requireVerified(await client.verify(manifest));
    return clusterId;
  } finally {
    client.close();
  }
}

function isSimulated({ coordinators, workloads }: ValidatedManifest): boolean {
  const ofWorkloads = [...workloads.values()].flatMap((one) => one.referenceValues);
  return developmentRootsOf([...coordinators, ...ofWorkloads]).length > 0;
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
  // No hash links the transitions across a gap.
  if (first && transitions.at(-1)?.generation !== first.generation + later.length) return undefined;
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
