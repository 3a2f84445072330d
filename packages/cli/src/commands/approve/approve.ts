/** `witan approve`: gives or withdraws one owner's approval of a change. */
import type { Client, Deployment, PendingChange, SettledDeployment } from '@witan/client';
import { sha256Hex, toHex, type Sha256Hex } from '@witan/core';
import {
  expiryOf,
  NO_TRANSITION,
  revocationBytes,
  changeTypeOf,
  type ValidatedManifest,
} from '@witan/manifest';
import { nodeCrypto } from '@witan/keys';
import { readManifestFile } from '../../manifests/manifest-file.ts';
import { storeManifest } from '../../applications/history.ts';
import { planFile, proposedPlan, type Plan } from '../../applications/plan.ts';
import { refuseLockout } from '../../approvals/changes.ts';
import {
  manifestChange,
  isForDeployers,
  updateChange,
  type Change,
} from '../../approvals/change.ts';
import { reportGiven, reportPrepared, sendEach } from '../../approvals/one-by-one.ts';
import { signAs, type SigningOptions } from '../../approvals/signing.ts';
import { confirmRemoval, reviewOfPlan } from '../../approvals/submit.ts';
import { clockOffset, noteClocks } from '../../checks/clocks.ts';
import { checkTransition } from '../../checks/transition.ts';
import type { ClusterOptions, CommandContext } from '../../context.ts';
import { keepDealt } from '../../shares/dealt-shares.ts';
import { CliError } from '../../errors.ts';
import { refuseExisting, writeOutput } from '../../files.ts';
import { openSigners } from '../../owner-keys/signer.ts';
import { refuseUnreadableShares } from '../../owner-keys/unreadable-shares.ts';
import { withRecords } from '../../revisions/proposal.ts';
import { describeReview, showReview } from '../../protections/review.ts';
import type { ValueOptions } from '../../secrets/values.ts';
import { nearestNames, unknownName } from '../../unknown-name.ts';
import { withStoredInitdata } from '../../workspace/stored.ts';
import { withClient } from '../../trust/trust.ts';
import { connect, pinnedDeployment } from '../../trust/connect.ts';
import { pendingTypeOf } from '../../pending/kinds.ts';

export interface ApproveOptions extends ClusterOptions, SigningOptions, ValueOptions {
  readonly manifest?: string;
  readonly proposal?: string;
  readonly revoke?: boolean;
  readonly previous?: string;
  readonly allowNoUpdates?: boolean;
  readonly strandOldPods?: boolean;
  /** Does not ask before workloads are removed. */
  readonly yes?: boolean;
  /** Further directories with initdata. */
  readonly initdata?: readonly string[];
  /** Write the approval there, and send nothing. */
  readonly out?: string;
}

/** The cluster voids a recorded approval regardless of its remaining lifetime. */
const WITHDRAWN_RECORDED = '1h';
/** An approval that this machine has not seen may be valid for as long as any approval can be. */
const WITHDRAWN_ELSEWHERE = '30d';

type Manifest = ValidatedManifest;

/** @throws CliError, ManifestError, KeysError before anything is sent; ClientError afterwards */
export async function approve(context: CommandContext, given: ApproveOptions): Promise<void> {
  const options = await withStoredInitdata(context, given);
  const file =
    options.manifest === undefined ? undefined : await readManifestFile(options.manifest);
  const manifest = file?.manifest;
  if ((manifest === undefined) === (options.proposal === undefined)) {
    const expected = 'either --manifest FILE or --proposal ID';
    const fields = { expected, found: manifest === undefined ? 'neither' : 'both' };
    throw new CliError('CLI_USAGE', 'no change to approve was specified', { fields });
  }
  if (options.out !== undefined) await refuseExisting([options.out]);
  const { manifest: _proposed, ...trust } = options;
  // Verify the Coordinator against a manifest the user already trusts, not the proposed one.
  const isKnown = (await pinnedDeployment(context, options)) !== undefined;
  if (!isKnown && manifest !== undefined && options.revoke !== true) {
    await approveFirst(context, options, manifest);
    return;
  }
  await withClient(context, trust, async (client) => {
    const deployment = await client.getDeployment();
    if (deployment.kind === 'founded') throw unsettled();
    checkTransition(deployment, options.previous);
    noteClocks(context, deployment.mark.timeMs);
    const target = { context, options, client, deployment };
    const plan = file && (await planFile(target, file, options.manifest ?? ''));
    if (options.revoke !== true) await give(context, options, client, deployment, plan);
    else await withdraw(context, options, client, deployment, plan?.manifest);
  });
}

async function give(
  context: CommandContext,
  options: ApproveOptions,
  client: Client,
  deployment: SettledDeployment,
  plan: Plan | undefined,
): Promise<void> {
  const { clusterId, manifest: active } = deployment;
  const change =
    plan === undefined
      ? await pendingChange(context, options, client, deployment)
      : await changeOfFile(options, client, deployment, plan.manifest);
  if (change.action.kind === 'manifest') {
    const { digest } = change.action.manifest;
    if (digest === active.digest) {
      reportAlreadyActive(context, clusterId, digest);
      return;
    }
    refuseLockout(change.action.manifest, options.allowNoUpdates);
  }
  await signAndSend(
    context,
    options,
    { client, deployment, active, ...(plan && { plan }) },
    change,
  );
}

/**
 * With --previous, owners sign that transition and the whole manifest. The two forms have different
 * IDs, so a withdrawal or a further approval takes the one that is pending.
 */
async function changeOfFile(
  { previous, revoke = false }: ApproveOptions,
  client: Client,
  deployment: SettledDeployment,
  manifest: Manifest,
): Promise<Change> {
  const whole = updateChange(deployment, manifest, { scope: undefined });
  const usual = updateChange(deployment, manifest);
  if (usual.proposal === whole.proposal || (previous !== undefined && !revoke)) return whole;
  const ids = new Set((await client.getPending()).changes.map(({ id }) => id));
  const pending = [usual, whole].filter(({ proposal }) => ids.has(proposal));
  if (!revoke || pending.length === 1) return pending[0] ?? usual;
  const message =
    'the manifest may be approved in one scope or as a whole; withdraw each with --proposal ID';
  const fields = { scoped: usual.proposal, whole: whole.proposal };
  throw new CliError('CLI_USAGE', message, { fields });
}

/** Rerunning the command must not propose the same change again. */
function reportAlreadyActive({ printer }: CommandContext, clusterId: string, digest: string): void {
  printer.result<'Approve'>(
    { ok: true, clusterId, manifestDigest: digest, inEffect: true, sent: false },
    'The manifest is active. Nothing was signed or sent.\n',
  );
}

/** Fetches a pending change by id. The bytes to sign are rebuilt and checked locally. */
async function pendingChange(
  context: CommandContext,
  options: ApproveOptions,
  client: Client,
  deployment: SettledDeployment,
): Promise<Change> {
  const wanted = sha256Hex(options.proposal ?? '');
  const { clusterId, epoch, transitionHash: previousTransition } = deployment;
  const { changes } = await client.getPending(wanted);
  const action = changes.find(({ id }) => id === wanted)?.action;
  const position = { clusterId, epoch, previousTransition };
  const signer = { context, options, client, deployment, position };
  const change = action && (await pendingTypeOf(action).rebuild(action, signer));
  if (change?.proposal === wanted) return change;
  if (change?.action.kind === 'secrets' || change?.action.kind === 'read') {
    // Programs may sign a change on the newest transition instead of the basis.
    const state = { ...position, slots: [] };
    const type = changeTypeOf(change.action.kind);
    const content = type.signedBytes(change.action, state, nodeCrypto);
    if (toHex(nodeCrypto.hash('sha256', content)) === wanted)
      return { ...change, previousTransition, content, proposal: wanted };
  }
  throw unknownProposal(change?.proposal ?? wanted, changes);
}

function unknownProposal(found: string, changes: readonly PendingChange[]): CliError {
  const message = 'no pending change has this ID';
  const known = changes.map(({ id }) => id);
  return unknownName('CLI_PROPOSAL_UNKNOWN', message, { found, known });
}

/**
 * A cluster without a manifest cannot store pending approvals. Owners therefore sign separately,
 * over the cluster id, and `witan set --approval` submits all approvals. As in `witan set`, the
 * Coordinator is verified against the proposed manifest.
 */
async function approveFirst(
  context: CommandContext,
  options: ApproveOptions,
  manifest: Manifest,
): Promise<void> {
  const client = await connect(context, options, manifest.coordinators);
  try {
    const deployment: Deployment = await client.getDeployment();
    if (deployment.kind === 'settled') {
      const message = 'this cluster has a manifest; run witan verify with it first';
      throw new CliError('CLI_NOTHING_TO_TRUST', message);
    }
    refuseLockout(manifest, options.allowNoUpdates);
    if (options.out === undefined && (options.prepare === undefined || options.attach)) {
      const expected = '--out FILE, and all approvals at once: witan set --approval FILE';
      const fields = { expected, found: 'no --out' };
      throw new CliError('CLI_USAGE', 'the first manifest cannot be proposed for later approval', {
        fields,
      });
    }
    const place = { clusterId: deployment.clusterId, previousTransition: NO_TRANSITION };
    const signing = { client, deployment, active: manifest };
    await signAndSend(context, options, signing, manifestChange(place, manifest));
  } finally {
    client.close();
  }
}

/** The destination of an approval and the manifest that authorizes it. */
interface Signing {
  readonly client: Client;
  readonly deployment: Deployment;
  readonly active: Manifest;
  /** Absent for a change that another owner has proposed. */
  readonly plan?: Plan;
}

async function signAndSend(
  given: CommandContext,
  options: ApproveOptions,
  { client, deployment, active, plan }: Signing,
  change: Change,
): Promise<void> {
  given.printer.note(change.note);
  const next = change.action.kind === 'manifest' ? change.action.manifest : undefined;
  const target = { context: given, options, client, deployment };
  let planned = next && (plan ?? (await proposedPlan(target, next)));
  if (planned !== undefined) {
    const signers = await openSigners(given, options.key === undefined ? [] : [options.key]);
    refuseUnreadableShares(signers, deployment, planned.manifest);
    if (deployment.kind === 'settled')
      planned = await withRecords({ context: given, client, deployment, signers }, planned);
  }
  const review = planned && (await reviewOfPlan(target, planned));
  const context = review === undefined ? given : showReview(given, review);
  const summary = `${change.summary}${review === undefined ? '' : describeReview(review)}`;
  if (planned !== undefined) await confirmRemoval(target, planned);
  const { content, role: action } = change;
  const use = 'witan-approval+jws' as const;
  const what = { content, use, action, summary, deployers: isForDeployers(change) };
  const signed = await signAs(context, options, active, what);
  if (signed.kind === 'prepared') {
    reportPrepared(context, signed, change);
    return;
  }
  const { owner, approval } = signed;
  if (options.out !== undefined) {
    await writeOutput({ path: options.out, content: approval.signature });
    const { proposal } = change;
    context.printer.result<'Approve'>(
      { ok: true, owner: owner.name, proposal, ...change.json, written: options.out },
      `The approval of ${owner.name} is in ${options.out}. Nothing was sent.\n`,
    );
    return;
  }
  const result = await sendEach(client, change, [approval]);
  for (const one of next && result.inEffect ? [active, next] : [])
    await storeManifest(given, options, deployment, one);
  reportGiven(context, [owner.name], change, result);
  // Also stores the new manifest, which is used to verify the Coordinator from now on.
  if (result.inEffect) await keepDealt(context, options, client, deployment);
}

async function withdraw(
  context: CommandContext,
  options: ApproveOptions,
  client: Client,
  deployment: SettledDeployment,
  manifest: Manifest | undefined,
): Promise<void> {
  const { clusterId, scopes, manifest: active } = deployment;
  const previousTransition = scopes.basis;
  const place = { clusterId, previousTransition };
  const proposal =
    manifest === undefined
      ? sha256Hex(options.proposal ?? '')
      : (await changeOfFile(options, client, deployment, manifest)).proposal;
  const content = revocationBytes({ ...place, proposal });
  const summary =
    `Withdrawal of approvals in a Witan cluster.\n  cluster     ${clusterId}\n` +
    `  builds on   ${previousTransition}\n  change      ${proposal}\n`;
  const use = 'witan-revocation+jws' as const;
  refuseEarlyCutoff(context, options);
  const { changes } = await client.getPending();
  // A change unknown to the cluster can be withdrawn, unless its id looks like a typo.
  const ids = changes.map(({ id }) => id);
  const isMisspelt = !ids.includes(proposal) && nearestNames(proposal, ids).length > 0;
  if (isMisspelt) throw unknownProposal(proposal, changes);
  const recorded = changes.find(({ id }) => id === proposal)?.approvals ?? [];
  const expiryOfRecorded = (by: Sha256Hex): number =>
    recorded.find(({ owner }) => owner === by)?.expiresMs ?? 0;
  const usual = ({ fingerprint }: { readonly fingerprint: Sha256Hex }): string =>
    expiryOfRecorded(fingerprint) > 0 ? WITHDRAWN_RECORDED : WITHDRAWN_ELSEWHERE;
  const signed = await signAs(context, options, active, {
    content,
    use,
    action: 'update',
    summary,
    usual,
  });
  if (signed.kind === 'prepared') {
    reportPrepared(context, signed, { proposal });
    return;
  }
  const { owner, approval: revocation } = signed;
  const isNew = await client.withdraw({ clusterId, proposal, revocation });
  const statedMs = expiryOf(revocation.signature) ?? 0;
  const voidUntil = new Date(Math.max(statedMs, expiryOfRecorded(owner.fingerprint))).toISOString();
  const { name } = owner;
  const text = isNew
    ? `${name} no longer approves ${proposal}.\n` +
      `${name}'s approvals of it are void if they expire by ${voidUntil}.\n`
    : `${name} has already withdrawn this approval.\n`;
  const json = { ok: true, proposal, owner: name, withdrawn: true, isNew };
  context.printer.result<'Approve'>(isNew ? { ...json, voidUntil } : json, text);
}

/** The host could set its clock back to get a withdrawal that ends before the approval (I15). */
function refuseEarlyCutoff(context: CommandContext, { expiresIn, attach }: ApproveOptions): void {
  if (clockOffset(context) >= 0 || expiresIn !== undefined || attach !== undefined) return;
  const message =
    'with a negative clock offset, a withdrawal misses approvals that were signed without it; ' +
    'update the manifest with --previous to cancel them all, or choose the cutoff with ' +
    '--expires-in';
  throw new CliError('CLI_USAGE', message);
}

function unsettled(): CliError {
  const fields = { expected: 'an active manifest', found: 'none' };
  const message = 'the cluster has no manifest yet; approve the first one with --manifest';
  return new CliError('CLI_USAGE', message, { fields });
}
