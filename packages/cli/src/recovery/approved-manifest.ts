/**
 * Approves the manifest that a cluster is unsealed with. This is needed if the active manifest does
 * not list the running build, for example after all replicas were upgraded at once.
 */
import { pause, type Client, type ShareSubmission } from '@witan/client';
import { sha256Hex, type ClusterId, type Sha256Hex } from '@witan/core';
import {
  approvalBytes,
  diffManifests,
  jwsAlgorithmOf,
  type Approval,
  type ValidatedManifest,
} from '@witan/manifest';
import { refuseDropping } from '../applications/merge.ts';
import { describeDiff } from '../approvals/changes.ts';
import { secondsOf, signAs } from '../approvals/signing.ts';
import { clockOffset } from '../checks/clocks.ts';
import type { CommandContext } from '../context.ts';
import { CliError } from '../errors.ts';
import { openSigner } from '../owner-keys/signer.ts';
import { readDocuments, type DocumentOptions } from '../protections/documents.ts';
import { reviewOfUpdate, showReview } from '../protections/review.ts';
import { furthestView, isServing } from './watch.ts';
import { withDeployers } from '../protections/deployers.ts';
import { refuseWiderGrants } from '../applications/grants.ts';

const POLL_INTERVAL_MS = 300;

/** The recovery that the manifest is approved for. */
export interface Approving {
  readonly clusterId: ClusterId;
  readonly active: ValidatedManifest;
  readonly manifest: ValidatedManifest;
}

/** The state that is being recovered. An approval is bound to its transition. */
export interface RecoveredState {
  readonly transitionHash: Sha256Hex;
  /** Its manifest, whose owners must approve; undefined if this machine does not have it. */
  readonly manifest: ValidatedManifest | undefined;
}

/**
 * Shows owners what they are about to approve, if anything.
 *
 * @returns a context whose result has the list of protections
 */
export async function showApproved(
  context: CommandContext,
  { active, manifest }: Omit<Approving, 'clusterId'>,
  options: DocumentOptions & { readonly ownerKey?: readonly string[] },
): Promise<CommandContext> {
  if (options.ownerKey === undefined || options.manifest === undefined) return context;
  // On a machine that does not know the cluster, the given manifest stands in for the active one.
  const before = active.digest === manifest.digest ? undefined : active;
  if (before !== undefined) context.printer.note(describeDiff(diffManifests(before, manifest)));
  refuseWiderGrants(active, manifest);
  const review = reviewOfUpdate(before, manifest, await readDocuments(options));
  return showReview(context, withDeployers(review, before, manifest));
}

/** @throws CliError CLI_KEY_NOT_AN_OWNER, and of files; KeysError */
export async function approvedManifest(
  context: CommandContext,
  { clusterId, manifest }: Omit<Approving, 'active'>,
  state: RecoveredState,
  keys: readonly string[],
): Promise<ShareSubmission['nextManifest']> {
  if (state.manifest !== undefined) refuseDropping(state.manifest, manifest);
  const previousTransition = state.transitionHash;
  const content = approvalBytes({ clusterId, previousTransition, manifestDigest: manifest.digest });
  const approvals: Approval[] = [];
  for (const key of keys) {
    if (state.manifest === undefined) {
      approvals.push(await signUnchecked(context, key, content));
      continue;
    }
    const signed = await signAs(context, { key }, state.manifest, {
      content,
      use: 'witan-approval+jws',
      action: 'update',
      summary: 'recovery manifest',
    });
    if (signed.kind === 'signed') approvals.push(signed.approval);
  }
  return { manifest: manifest.bytes, approvals };
}

/** Only the replicas know the owners of such a state. They name those who must still approve. */
async function signUnchecked(
  context: CommandContext,
  key: string,
  content: Uint8Array,
): Promise<Approval> {
  const { fingerprint: owner, kind, sign } = await openSigner(context, key);
  const expiresSeconds = Math.floor(Date.now() / 1000) + clockOffset(context) + secondsOf('7d');
  const header = { algorithm: jwsAlgorithmOf(kind), expiresSeconds, owner };
  const signature = await sign({ ...header, use: 'witan-approval+jws' }, content);
  return { ownerFingerprint: owner, signature };
}

/**
 * The latest transition on disk. Replicas that have just started may not respond yet.
 *
 * @returns undefined if the cluster is already serving
 */
export async function newestTransition(
  context: CommandContext,
  client: Client,
  clusterId: ClusterId,
  timeoutMs: number,
): Promise<Sha256Hex | undefined> {
  const untilMs = performance.now() + timeoutMs;
  for (;;) {
    const answers = await client.getStatus();
    if (isServing(answers, clusterId)) return undefined;
    const best = furthestView(answers)?.best;
    if (best !== undefined) return sha256Hex(best.transitionHash);
    if (performance.now() > untilMs) {
      const fields = { cluster: clusterId };
      throw new CliError('CLI_FLOOR_UNKNOWN', 'no replica reports the state of its disk', {
        fields,
      });
    }
    await pause(POLL_INTERVAL_MS, context.signal);
  }
}
