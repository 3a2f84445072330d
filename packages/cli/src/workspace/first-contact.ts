/**
 * Establishes trust in a cluster from nothing but an owner's key. The host can present any
 * Coordinators with any history, so only the owners' signatures count (I12).
 */
import type { ReferenceValues } from '@witan/attestation';
import { ClientError, memoryFloorStore, type Client } from '@witan/client';
import type { ClusterId } from '@witan/core';
import { developmentRootsOf } from '@witan/evidence';
import { nodeCrypto } from '@witan/keys';
import {
  countApprovals,
  authorityOf,
  isJwsValid,
  parseDetachedJws,
  statementBytes,
  statementIn,
  type ValidatedManifest,
  type Owner,
  type Transition,
} from '@witan/manifest';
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
  const approved = await approvedState(unpinned, fingerprints).finally(() => unpinned.close());
  if (approved === undefined) {
    throw new CliError('CLI_CLUSTER_NOT_OWNED', { fields: { keys: fingerprints.join(', ') } });
  }
  const { manifest } = approved;
  const clusterId = named ?? approved.clusterId;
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
 * The active manifest, if one of the keys approved it, or approved an earlier one whose owners or
 * their successors did. Being listed as an owner proves nothing.
 */
async function approvedState(
  client: Client,
  fingerprints: readonly string[],
): Promise<{ readonly clusterId: ClusterId; readonly manifest: ValidatedManifest } | undefined> {
  const { transitions } = (await client.getHistory({ recent: true })).history;
  const at = transitions.findLastIndex(({ approvals }) =>
    approvals.some(({ ownerFingerprint }) => fingerprints.includes(ownerFingerprint)),
  );
  const last = transitions[at];
  // The key has signed the predecessor's hash. Without that link, the host chooses the position.
  if (last?.generation !== (transitions[at - 1]?.generation ?? 0) + 1) return undefined;
  // If the owner has left with this update, only the manifest before it lists the key.
  const manifests = await client.getManifests({ from: last.generation - 1, to: last.generation });
  const start = manifests.find(({ digest }) => digest === last.manifestDigest);
  const owners = manifests
    .flatMap((one) => one.owners)
    .filter(({ fingerprint }) => fingerprints.includes(fingerprint));
  if (!start || !vouchesFor(owners, last, start)) return undefined;
  const { clusterId } = last;
  if (last === transitions.at(-1)) return { clusterId, manifest: start };
  try {
    return { clusterId, manifest: await client.getApprovedSuccessor(last, start) };
  } catch (error) {
    if (error instanceof ClientError && error.code === 'CLIENT_HISTORY_UNAPPROVED')
      return undefined;
    throw error;
  }
}

/** A scoped approval signs the owners, the Coordinators and the anchor instead of the manifest. */
function vouchesFor(
  owners: readonly Owner[],
  last: Transition,
  manifest: ValidatedManifest,
): boolean {
  const statement = statementIn(last);
  if (statement === undefined)
    return countApprovals({ owners, threshold: 1 }, last, nodeCrypto) > 0;
  if (statement.anchor >= last.generation) return false;
  const [{ clusterId, epoch }, authority] = [last, authorityOf(manifest, nodeCrypto)];
  const content = statementBytes({ ...statement, clusterId, epoch, authority });
  return last.approvals.some(({ signature }) => {
    const jws = parseDetachedJws(signature);
    return jws !== undefined && owners.some((one) => isJwsValid(jws, one, content, nodeCrypto));
  });
}
