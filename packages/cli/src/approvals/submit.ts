/** Shows the next manifest to its signers, signs it and sends it to the cluster. */
import { ClientError, type Client, type Deployment, type PinnedDeployment } from '@witan/client';
import type { Sha256Hex } from '@witan/core';
import {
  diffManifests,
  deployerOf,
  scopeOf,
  signersLike,
  type Approval,
  type ValidatedManifest,
} from '@witan/manifest';
import { type ManifestFile, parseAccepted } from '../manifests/manifest-file.ts';
import { storeManifest } from '../applications/history.ts';
import { isSameIn, partOf } from '../applications/parts.ts';
import type { Plan, Target } from '../applications/plan.ts';
import { reviewOfChange } from '../applications/review.ts';
import { warnOfRefusingPods } from '../trust/binding-files.ts';
import { allowingForSkew, clockOffset, noteClocks } from '../checks/clocks.ts';
import { rehearse } from '../checks/dry-run.ts';
import { checkGiven, readApprovals, refuseTooFew } from '../checks/given-approvals.ts';
import type { ApprovalFile } from '../checks/given-approvals.ts';
import { approveWith, ownersOf, type OwnerKey } from '../checks/owner-keys.ts';
import { previewQuorum } from '../checks/quorum.ts';
import { checkAgainstHistory } from '../checks/stale-manifest.ts';
import { checkTransition } from '../checks/transition.ts';
import { trusted } from '../trust/trust.ts';
import type { ClusterOptions, CommandContext } from '../context.ts';
import { rememberTarget } from '../contexts/remember.ts';
import { dealtSince, keepShares } from '../shares/dealt-shares.ts';
import { CliError } from '../errors.ts';
import { requireKept } from '../output/kept.ts';
import { openSigners, type Signer } from '../owner-keys/signer.ts';
import { refuseUnreadableShares } from '../owner-keys/unreadable-shares.ts';
import { readDocuments, type Documents } from '../protections/documents.ts';
import { showReview, type Review } from '../protections/review.ts';
import { sharesDirectory } from '../shares/share-files.ts';
import { keepDocuments } from '../workspace/initdata.ts';
import { storedKeys, withStoredInitdata } from '../workspace/stored.ts';
import { manifestChange, updateChange, type Change } from './change.ts';
import { describeDiff, refuseLockout } from './changes.ts';
import { sendEach } from './one-by-one.ts';
import { dryRunOf, pendingOf, setOf, unchangedOf, type Outcome } from './outcomes.ts';
import { withoutRepeats } from './short-diff.ts';
import { secondsOf } from './signing.ts';
import { connect, expectationsOf, pinnedDeployment, storeOf } from '../trust/connect.ts';
import { fieldsToPropose, usualScope } from './scope.ts';

/** Options of every command that sets a manifest. */
export interface UpdateOptions extends ClusterOptions {
  /** The file to set, or one whose Coordinators are trusted. Initdata is found beside it. */
  readonly manifest?: string;
  readonly ownerKey?: readonly string[];
  /** Files with separately signed approvals. */
  readonly approval?: readonly string[];
  /** With too few keys, the cluster records their approvals and waits for other owners. */
  readonly propose?: boolean;
  /** Hash of the transition that the update must follow. */
  readonly previous?: string;
  readonly allowNoUpdates?: boolean;
  /** Further directories with initdata. */
  readonly initdata?: readonly string[];
  /** Runs every check and shows the change, but makes none. Needs no keys. */
  readonly dryRun?: boolean;
  /** Does not ask before workloads are removed. */
  readonly yes?: boolean;
  /** Directory for the owners' encrypted shares. */
  readonly shares?: string;
}

/** The result of an update. */
export interface Updated extends Outcome {
  /** The whole manifest, with all applications. */
  readonly manifest: ValidatedManifest;
  readonly review: Review;
}

/** One try at an update. */
interface Attempt extends Target {
  readonly options: UpdateOptions;
  readonly signers: readonly Signer[];
  readonly given: readonly ApprovalFile[];
}

/** Every conflict means that another update has succeeded, so this many can run at once. */
const ATTEMPTS_MAX = 128;
/** Lifetime of an approval that waits for other owners. */
const WAITING = '7d';
const ANY_SIGNERS = { othersFollow: true, deployers: true };

/**
 * If another application is updated in the meantime, the change is planned and signed again.
 *
 * @param file whose Coordinators are trusted until the cluster has a manifest
 * @throws CliError, ManifestError, KeysError before anything is sent; ClientError afterwards
 */
export async function submit(
  context: CommandContext,
  asked: UpdateOptions,
  file: ManifestFile | undefined,
  planFor: (target: Target & Pick<Attempt, 'signers'>) => Promise<Plan>,
): Promise<Updated> {
  const options = await withStoredInitdata(context, asked);
  if (file !== undefined && file.application === undefined)
    refuseLockout(file.manifest, options.allowNoUpdates);
  const pinned = await pinnedDeployment(context, options);
  const given = await readApprovals(options.approval ?? []);
  const keys = options.ownerKey ?? (given.length > 0 ? [] : await storedKeys(context, options));
  const signers = await openSigners(context, keys);
  // Check the keys before connecting; they are checked again against the active manifest.
  const known = pinned === undefined ? file?.manifest : parseAccepted(pinned.manifest);
  // Deploy keys change more often, and may be newer than the stored manifest.
  const mayBeGranted = pinned !== undefined && (known?.deployers.size ?? 0) > 0;
  if (known !== undefined && !mayBeGranted) checkSigners({ options, signers, given }, known);
  const reached = await reach(context, options, file?.manifest, pinned);
  const { client } = reached;
  try {
    let { deployment } = reached;
    for (let attempts = 1; ; attempts += 1) {
      const attempt = { context, options, client, deployment, signers, given };
      checkTransition(deployment, options.previous);
      const plan = await planFor(attempt);
      try {
        return await carryOut(attempt, plan);
      } catch (error) {
        const isConflict = error instanceof ClientError && error.code === 'CLIENT_CONFLICT';
        const isFixed = options.previous !== undefined || given.length > 0;
        if (!isConflict || isFixed || plan.application === undefined) throw error;
        const later = await client.getDeployment();
        if (attempts === ATTEMPTS_MAX || !isUntouched(plan.application, deployment, later))
          throw error;
        context.printer.note('Another update came first. Merging this one with it.\n');
        deployment = later;
      }
    }
  } finally {
    client.close();
  }
}

function isUntouched(application: string, before: Deployment, after: Deployment): boolean {
  if (after.kind === 'founded') return false;
  const now = partOf(after.manifest, application);
  if (before.kind === 'founded') return now.workloads.size === 0;
  return isSameIn(before.manifest, after.manifest, application);
}

/** @throws CliError CLI_KEY_NOT_AN_OWNER, CLI_THRESHOLD_NOT_MET */
function checkSigners(
  { options, signers, given }: Pick<Attempt, 'options' | 'signers' | 'given'>,
  active: ValidatedManifest,
): readonly OwnerKey[] {
  const keys = ownersOf(signers, active, ANY_SIGNERS);
  const owners = [
    ...keys.map(({ fingerprint }) => fingerprint),
    ...given.map(({ approval }) => approval.ownerFingerprint),
  ];
  const mayWait = options.propose === true && owners.length > 0;
  if (options.dryRun !== true && !mayWait) refuseTooFew(owners, active);
  return keys;
}

async function carryOut(attempt: Attempt, plan: Plan): Promise<Updated> {
  const { context, options, client, deployment } = attempt;
  const { manifest } = plan;
  const active = deployment.kind === 'settled' ? deployment.manifest : undefined;
  refuseLockout(manifest, options.allowNoUpdates);
  refuseUnreadableShares(attempt.signers, deployment, manifest);
  if (deployment.kind === 'settled') noteClocks(context, deployment.mark.timeMs);
  const keys = ownersOf(attempt.signers, active ?? manifest, ANY_SIGNERS);
  const documents = await documentsFor(options, plan);
  const review = await reviewOfPlan(attempt, plan, documents);
  if (deployment.kind === 'settled' && deployment.manifest.digest === manifest.digest) {
    showReview(context, review);
    const isFirst = deployment.mark.generation === 1;
    if (options.dryRun !== true) await requireKept(context.printer, client, isFirst);
    return { ...unchangedOf(deployment), manifest, review };
  }
  const changes = active === undefined ? [] : diffManifests(active, manifest);
  const shown = context.printer.isVerbose ? changes : withoutRepeats(changes);
  const diff = active === undefined ? 'First manifest of this cluster.\n' : describeDiff(shown);
  context.printer.note(diff + warnUnrecoverable(manifest));
  showReview(context, review);
  const asked = active
    ? fieldsToPropose(active, manifest, signerOf(attempt), options.propose === true)
    : [];
  if (asked.length > 0) context.printer.note(`The owners must approve: ${asked.join(', ')}.\n`);
  const refusal = await showQuorum(attempt, manifest);
  if (options.dryRun === true) {
    await rehearseUpdate(attempt, manifest, keys);
    if (refusal !== undefined) throw refusal;
    return { ...dryRunOf(deployment, changes), manifest, review };
  }
  await confirmRemoval(attempt, plan);
  const outcome = await signAndSend(attempt, plan, keys, asked.length > 0);
  if (plan.application !== undefined) await keepDocuments(context, options, manifest, documents);
  return { manifest, ...outcome, review };
}

/** The list of protections for a planned manifest, checked against the cluster's history. */
export async function reviewOfPlan(
  { context, options, client, deployment }: Target & { readonly options: UpdateOptions },
  plan: Plan,
  known?: Documents,
): Promise<Review> {
  const { manifest, application, advice, file } = plan;
  const documents = known ?? (await documentsFor(options, plan));
  const listed = reviewOfChange(deployment, manifest, documents, application);
  const proposed = { context, client, deployment, manifest, ...(file && { file }) };
  // The base of an application file has been checked by its plan.
  const review = await checkAgainstHistory(listed, proposed, application ? {} : options);
  return { ...review, advice: [...review.advice, ...advice] };
}

async function documentsFor(options: UpdateOptions, plan: Plan): Promise<Documents> {
  return new Map([...(await readDocuments(options)), ...(plan.documents ?? [])]);
}

/** Asks on a terminal. The workloads of a named application are removed on purpose. */
export async function confirmRemoval(
  { context, options, deployment }: Target & { readonly options: Pick<UpdateOptions, 'yes'> },
  { manifest, application }: Plan,
): Promise<void> {
  if (deployment.kind === 'founded' || options.yes === true || context.ask === undefined) return;
  if (application !== undefined && partOf(manifest, application).workloads.size > 0) return;
  const names = [...deployment.manifest.workloads.keys()];
  const removed = names.filter((name) => !manifest.workloads.has(name)).join(', ');
  if (removed === '') return;
  const answer = await context.ask(
    `Running pods of these workloads will lose their certificates: ${removed}.\n` +
      'Remove them? [y/N] ',
  );
  if (!/^y(es)?$/i.test(answer.trim())) throw new CliError('CLI_REMOVAL_DECLINED');
}

async function signAndSend(
  attempt: Attempt,
  { manifest, attachments }: Plan,
  keys: readonly OwnerKey[],
  asksOwners: boolean,
): Promise<Outcome & { readonly manifest?: ValidatedManifest }> {
  const { context, options, client, deployment, given } = attempt;
  const { clusterId, transitionHash: previousTransition } = deployment;
  const before = deployment.kind === 'settled' ? deployment : undefined;
  const active = before?.manifest ?? manifest;
  const change = await changeFor(attempt, manifest);
  const others = checkGiven(given, change.content, active, before === undefined);
  const names = [...new Set([...keys, ...others].map(({ name }) => name))];
  const isShort =
    asksOwners || names.length < signersLike(active, signerOf(attempt)).updateThreshold;
  const waits = options.propose === true && before && isShort;
  const seconds = waits
    ? clockOffset(context) + secondsOf(WAITING)
    : allowingForSkew(context, secondsOf('1h'));
  const own = await approveWith(keys, change.content, seconds);
  const approvals = onePerOwner([...own, ...others.map(({ approval }) => approval)]);
  const owners = approvals.map(({ ownerFingerprint }) => ownerFingerprint);
  if (!waits) refuseTooFew(owners, active);
  const pending = { where: options, manifest, approvals };
  context.printer.note(await warnOfRefusingPods(client, deployment, pending));
  if (before !== undefined) await storeManifest(context, options, deployment, active);
  const attached = { manifest, ...(attachments && { attachments }) };
  if (waits) {
    const action = { kind: 'manifest', ...attached } as const;
    const result = await sendEach(client, { ...change, action }, approvals);
    return pendingOf(result, await client.getDeployment(), { manifest, active, names });
  }
  const result = await client.setManifest({
    clusterId,
    previousTransition,
    ...attached,
    approvals,
  });
  // The leader merges a scoped update with those that came first.
  const latest = scopeOf({ approvals }) === undefined ? undefined : await client.getDeployment();
  const isOwn = latest?.kind === 'settled' && latest.transitionHash === result.transitionHash;
  const merged = isOwn ? latest.manifest : manifest;
  await storeManifest(context, options, deployment, merged);
  const dealt = dealtSince(before?.recoveryHeader, result.recoveryHeader);
  const directory = options.shares ?? sharesDirectory(context, options, clusterId);
  const shares = await keepShares(directory, dealt, manifest);
  await rememberTarget(context, options, clusterId);
  const changes = before === undefined ? [] : diffManifests(active, manifest);
  return { ...setOf({ result, names, changes, shares }), manifest: merged };
}

function signerOf({ signers, given }: Attempt): Sha256Hex | undefined {
  return signers[0]?.fingerprint ?? given[0]?.approval.ownerFingerprint;
}

/** Approval files decide the form. With --previous, owners sign that transition. */
export async function changeFor(attempt: Attempt, manifest: ValidatedManifest): Promise<Change> {
  const { deployment, options, given } = attempt;
  const { clusterId, transitionHash: previousTransition } = deployment;
  const whole = manifestChange({ clusterId, previousTransition }, manifest);
  if (deployment.kind === 'founded') return whole;
  const isOwner = !deployerOf(deployment.manifest, signerOf(attempt));
  const isFixed = options.previous !== undefined && isOwner;
  const approvals = given.map(({ approval }) => approval);
  const isWhole = given.length > 0 ? scopeOf({ approvals }) === undefined : isFixed;
  const scope = isWhole ? undefined : usualScope(deployment, manifest);
  if (scope === undefined) return whole;
  const scoped = updateChange(deployment, manifest, { scope });
  if (options.propose !== true || given.length > 0 || !isOwner) return scoped;
  // The two forms have different IDs, so join the one that is pending.
  const ids = new Set((await attempt.client.getPending()).changes.map(({ id }) => id));
  return ids.has(whole.proposal) && !ids.has(scoped.proposal) ? whole : scoped;
}

async function rehearseUpdate(
  attempt: Attempt,
  manifest: ValidatedManifest,
  keys: readonly OwnerKey[],
): Promise<void> {
  const { context, options, client, deployment, given } = attempt;
  const { clusterId } = deployment;
  await rehearse(context.printer, client, {
    deployment,
    manifest,
    content: (await changeFor(attempt, manifest)).content,
    keys,
    given,
    othersFollow: options.propose === true && deployment.kind === 'settled',
    sharesDirectory: options.shares ?? sharesDirectory(context, options, clusterId),
  });
}

/** Names the replicas that the manifest excludes. @returns the leader's likely refusal */
async function showQuorum(
  { context, client, deployment }: Attempt,
  manifest: ValidatedManifest,
): Promise<CliError | undefined> {
  if (deployment.kind === 'founded') return undefined;
  const { note, refusal } = await previewQuorum(client, deployment, manifest);
  context.printer.note(note);
  return refusal;
}

/** A second approval of one owner adds nothing, and would only make the request longer. */
function onePerOwner(approvals: readonly Approval[]): readonly Approval[] {
  const first = new Map<Sha256Hex, Approval>();
  for (const one of approvals) {
    if (!first.has(one.ownerFingerprint)) first.set(one.ownerFingerprint, one);
  }
  return [...first.values()];
}

function warnUnrecoverable(manifest: ValidatedManifest): string {
  if (manifest.recoveryThreshold > 0) return '';
  return (
    "No owner has the recovery role: if all replicas are lost at once, the cluster's state " +
    'is lost too.\n'
  );
}

/**
 * For the first manifest, the Coordinator is verified against that manifest. For an update, it is
 * verified against the pinned manifest and must belong to the pinned cluster.
 */
async function reach(
  context: CommandContext,
  options: UpdateOptions,
  manifest: ValidatedManifest | undefined,
  pinned: PinnedDeployment | undefined,
): Promise<Pick<Target, 'client' | 'deployment'>> {
  if (pinned !== undefined) {
    const { coordinators } = parseAccepted(pinned.manifest);
    const client = await connect(context, options, coordinators, expectationsOf(pinned));
    return { client, deployment: await orClose(client) };
  }
  const client =
    manifest === undefined
      ? (await trusted(context, options)).client
      : await connect(context, options, manifest.coordinators);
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
