/**
 * Approves the manifest that a cluster is unsealed with. This is needed if the active manifest does
 * not list the running build, for example after all replicas were upgraded at once.
 */
import type { ShareSubmission } from '@witan/client';
import type { ClusterId } from '@witan/core';
import {
  approvalBytes,
  diffManifests,
  jwsAlgorithmOf,
  type Approval,
  type ValidatedManifest,
} from '@witan/manifest';
import { describeDiff } from '../approvals/changes.ts';
import { secondsOf, signAs } from '../approvals/signing.ts';
import { clockOffset } from '../checks/clocks.ts';
import type { CommandContext } from '../context.ts';
import { openSigner } from '../owner-keys/signer.ts';
import { readDocuments, type DocumentOptions } from '../protections/documents.ts';
import { reviewOfUpdate, showReview } from '../protections/review.ts';
import type { RecoveredState } from './recovered-state.ts';
import { withDeployers } from '../protections/deployers.ts';

/** The recovery that the manifest is approved for. */
export interface Approving {
  readonly clusterId: ClusterId;
  readonly active: ValidatedManifest;
  readonly manifest: ValidatedManifest;
}

/**
 * Shows owners what they are about to approve.
 *
 * @returns a context whose result has the list of protections
 */
export async function showApproved(
  context: CommandContext,
  { active, manifest }: Omit<Approving, 'clusterId'>,
  options: DocumentOptions,
): Promise<CommandContext> {
  // On a machine that does not know the cluster, the given manifest stands in for the active one.
  const before = active.digest === manifest.digest ? undefined : active;
  if (before !== undefined) context.printer.note(describeDiff(diffManifests(before, manifest)));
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
