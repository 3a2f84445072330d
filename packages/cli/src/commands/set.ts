/** `witan set`: sets the first manifest, or updates it. */
import type {
  Client,
  Deployment,
  PinnedDeployment,
  SetManifestResult,
  SettledDeployment,
} from '@witan/client';
import { toHex, type Sha256Hex } from '@witan/core';
import { nodeCrypto } from '@witan/keys';
import {
  approvalBytes,
  diffManifests,
  type Approval,
  type ApprovalSubject,
  type ManifestChange,
  type RecoveryHeader,
  type ValidatedManifest,
} from '@witan/manifest';
import { changeToJson, describeDiff, refuseLockout } from '../approvals/changes.ts';
import { warnOfRefusingPods } from '../binding-files.ts';
import { noteClocks } from '../checks/clocks.ts';
import { checkGiven, readApprovals, refuseTooFew } from '../checks/given-approvals.ts';
import { approveWith, ownersOf, type OwnerKey } from '../checks/owner-keys.ts';
import { previewQuorum } from '../checks/quorum.ts';
import { checkAgainstHistory } from '../checks/stale-manifest.ts';
import { checkTransition } from '../checks/transition.ts';
import {
  connect,
  expectationsOf,
  parseStored,
  pinnedDeployment,
  readManifest,
  storeOf,
  type ClusterOptions,
  type CommandContext,
} from '../context.ts';
import { rememberTarget } from '../contexts/remember.ts';
import { requireKept } from '../kept.ts';
import { openSigners } from '../owner-keys/signer.ts';
import { SIMULATED_WARNING } from '../printer.ts';
import { inCluster } from '../protections/cluster-items.ts';
import { readDocuments } from '../protections/documents.ts';
import { reviewOfUpdate, showReview } from '../protections/review.ts';
import { dealtSince, describeDealt, keepShares } from '../dealt-shares.ts';
import { sharesDirectory, writtenToJson, type WrittenShares } from '../share-files.ts';

export interface SetOptions extends ClusterOptions {
  readonly manifest: string;
  readonly ownerKey?: readonly string[];
  /** Files with separately signed approvals. */
  readonly approval?: readonly string[];
  /** Hash of the transition that the update must follow. */
  readonly previous?: string;
  readonly allowNoUpdates?: boolean;
  /** Further directories with initdata. */
  readonly initdata?: readonly string[];
  /** Shows what would change, sends nothing, and needs no keys. */
  readonly dryRun?: boolean;
  /** Directory for the owners' encrypted shares. */
  readonly shares?: string;
}

/** @throws CliError, ManifestError, KeysError before anything is sent; ClientError afterwards */
export async function set(context: CommandContext, options: SetOptions): Promise<void> {
  const manifest = await readManifest(options.manifest);
  refuseLockout(manifest, options.allowNoUpdates);
  const pinned = await pinnedDeployment(context, options);
  // Check the keys before connecting; they are checked again against the active manifest.
  const first = pinned === undefined ? manifest : parseStored(pinned.manifest);
  const given = await readApprovals(options.approval ?? []);
  const opened = await openSigners(context, options.ownerKey ?? []);
  const whose = { othersFollow: true };
  const early = ownersOf(opened, first, whose);
  const signers = [...early, ...given.map(({ approval }) => approval)];
  if (options.dryRun !== true) refuseTooFew(signers.map(fingerprintOf), first);
  const { client, deployment } = await reach(context, options, manifest, pinned);
  try {
    const previousTransition = checkTransition(deployment, options.previous);
    const inForce = deployment.kind === 'settled' ? deployment.manifest : manifest;
    if (deployment.kind === 'settled') noteClocks(context, deployment.mark.timeMs);
    const keys = ownersOf(opened, inForce, whose);
    const changes =
      deployment.kind === 'settled' ? diffManifests(deployment.manifest, manifest) : [];
    const before = deployment.kind === 'settled' ? deployment.manifest : undefined;
    const documents = await readDocuments(options);
    const update = reviewOfUpdate(before, manifest, documents);
    const listed = inCluster(update, deployment, manifest, documents);
    const review = await checkAgainstHistory(listed, { client, deployment, manifest }, options);
    if (deployment.kind === 'settled' && deployment.manifest.digest === manifest.digest) {
      reportUnchanged(showReview(context, review), deployment);
      const isFirst = deployment.mark.generation === 1;
      if (options.dryRun !== true) await requireKept(context.printer, client, isFirst);
      return;
    }
    context.printer.note(describeChanges(deployment, changes) + warnUnrecoverable(manifest));
    const reviewed = showReview(context, review);
    const { clusterId } = deployment;
    await showQuorum(context, { client, deployment }, manifest, options);
    if (options.dryRun === true) {
      reportDryRun(reviewed, clusterId, changes);
      return;
    }
    const subject = { clusterId, previousTransition, manifestDigest: manifest.digest };
    const content = approvalBytes(subject);
    const others = checkGiven(given, content, inForce, deployment.kind === 'founded');
    const all = [...(await approveWith(keys, content)), ...others.map((one) => one.approval)];
    const approvals = onePerOwner(all);
    refuseTooFew(approvals.map(fingerprintOf), inForce);
    const pending = { where: options, manifest, approvals };
    context.printer.note(await warnOfRefusingPods(client, deployment, pending));
    const result = await client.setManifest({ clusterId, previousTransition, manifest, approvals });
    const header = deployment.kind === 'settled' ? deployment.recoveryHeader : undefined;
    const dealt = dealtSince(header, result.recoveryHeader);
    const directory = options.shares ?? sharesDirectory(context, options, clusterId);
    const written = await keepShares(directory, dealt, manifest);
    reportSet(reviewed, {
      result,
      names: [...new Set([...keys, ...others].map(({ name }) => name))],
      subject,
      changes,
      ...(written?.kind === 'written' ? { shares: written } : {}),
    });
    await rememberTarget(context, options, clusterId);
    if (written?.kind === 'failed') throw written.error;
  } finally {
    client.close();
  }
}

/** Names the replicas that the manifest excludes. A dry run fails if the leader would refuse it. */
async function showQuorum(
  { printer }: CommandContext,
  { client, deployment }: ConnectedCluster,
  manifest: ValidatedManifest,
  { dryRun }: SetOptions,
): Promise<void> {
  if (deployment.kind === 'founded') return;
  const { note, refusal } = await previewQuorum(client, deployment, manifest);
  printer.note(note);
  if (dryRun === true && refusal !== undefined) throw refusal;
}

function fingerprintOf(one: OwnerKey | Approval): Sha256Hex {
  return 'fingerprint' in one ? one.fingerprint : one.ownerFingerprint;
}

/** A second approval of one owner adds nothing, and would only make the request longer. */
function onePerOwner(approvals: readonly Approval[]): readonly Approval[] {
  const first = new Map<Sha256Hex, Approval>();
  for (const one of approvals) {
    if (!first.has(one.ownerFingerprint)) first.set(one.ownerFingerprint, one);
  }
  return [...first.values()];
}

interface Report {
  readonly result: SetManifestResult;
  readonly names: readonly string[];
  readonly subject: ApprovalSubject;
  readonly changes: readonly ManifestChange[];
  readonly shares?: { readonly header: RecoveryHeader; readonly files: WrittenShares };
}

function reportSet({ printer }: CommandContext, report: Report): void {
  const { result, names, subject, changes, shares } = report;
  const { clusterId, previousTransition, manifestDigest } = subject;
  const { generation } = result.transition.transition;
  const root = toHex(nodeCrypto.hash('sha256', result.rootCertificate));
  const dealt = shares === undefined ? '' : describeDealt(shares.header, shares.files);
  printer.result<'Set'>(
    {
      ok: true,
      clusterId,
      generation,
      transitionHash: result.transitionHash,
      previousTransition,
      manifestDigest,
      rootCertificateSha256: root,
      approvedBy: names,
      changes: changes.map(changeToJson),
      ...(shares === undefined ? {} : { recovery: writtenToJson(shares.header, shares.files) }),
      simulated: result.simulated,
    },
    `${result.simulated ? SIMULATED_WARNING : ''}Generation ${generation} is active.\n` +
      `  cluster     ${clusterId}\n  transition  ${result.transitionHash}\n` +
      `  manifest    ${manifestDigest}\n  root        ${root}\n` +
      `  approved by ${names.join(', ')}\n${dealt}`,
  );
}

function warnUnrecoverable(manifest: ValidatedManifest): string {
  if (manifest.recoveryThreshold > 0) return '';
  return (
    "No owner has the recovery role: if all replicas are lost at once, the cluster's state " +
    'is lost too.\n'
  );
}

function reportDryRun(
  { printer }: CommandContext,
  clusterId: string,
  changes: readonly ManifestChange[],
): void {
  const text = 'Dry run: nothing was sent. The same command without --dry-run sets the manifest.\n';
  printer.result<'Set'>(
    { ok: true, dryRun: true, clusterId, changes: changes.map(changeToJson) },
    text,
  );
}

/** The active manifest is not set again: a new generation would retire every certificate. */
function reportUnchanged({ printer }: CommandContext, deployment: SettledDeployment): void {
  const { clusterId, mark, transitionHash, manifest, simulated } = deployment;
  const { generation } = mark;
  printer.result<'Set'>(
    {
      ok: true,
      unchanged: true,
      clusterId,
      generation,
      transitionHash,
      manifestDigest: manifest.digest,
      changes: [],
      simulated,
    },
    `${simulated ? SIMULATED_WARNING : ''}` +
      `This manifest is already active as generation ${generation}. Nothing was sent.\n`,
  );
}

interface ConnectedCluster {
  readonly client: Client;
  readonly deployment: Deployment;
}

/**
 * For the first manifest, the Coordinator is verified against that manifest. For an update, it is
 * verified against the pinned manifest and must belong to the pinned cluster.
 */
async function reach(
  context: CommandContext,
  options: SetOptions,
  manifest: ValidatedManifest,
  pinned: PinnedDeployment | undefined,
): Promise<ConnectedCluster> {
  if (pinned !== undefined) {
    const { coordinators } = parseStored(pinned.manifest);
    const client = await connect(context, options, coordinators, expectationsOf(pinned));
    return { client, deployment: await orClose(client) };
  }
  const client = await connect(context, options, manifest.coordinators);
  const deployment = await orClose(client);
  const stored = await storeOf(context, options).load(deployment.clusterId);
  if (stored === undefined) return { client, deployment };
  client.close();
  return reach(context, options, manifest, stored);
}

async function orClose(client: Client): Promise<Deployment> {
  try {
    return await client.getDeployment();
  } catch (error) {
    client.close();
    throw error;
  }
}

function describeChanges(deployment: Deployment, changes: readonly ManifestChange[]): string {
  if (deployment.kind === 'founded') return 'First manifest of this cluster.\n';
  return describeDiff(changes);
}
