/**
 * Approves the manifest that a cluster is unsealed with. This is needed if the active manifest does
 * not list the running build, for example after all replicas were upgraded at once.
 */
import { pause, type Client, type ShareSubmission } from '@witan/client';
import { sha256Hex, type ClusterId, type Sha256Hex } from '@witan/core';
import {
  approvalBytes,
  diffManifests,
  type Approval,
  type ValidatedManifest,
} from '@witan/manifest';
import { describeDiff } from '../approvals/changes.ts';
import { signAs } from '../approvals/signing.ts';
import { timeoutMsOf, type ClusterOptions, type CommandContext } from '../context.ts';
import { CliError, wrongOption } from '../errors.ts';
import { readDocuments, type DocumentOptions } from '../protections/documents.ts';
import { reviewOfUpdate, showReview } from '../protections/review.ts';
import { furthestView } from './watch.ts';

const POLL_INTERVAL_MS = 300;

/** The recovery that the manifest is approved for. */
export interface Approving {
  readonly clusterId: ClusterId;
  readonly inForce: ValidatedManifest;
  readonly manifest: ValidatedManifest;
}

/**
 * Shows owners what they are about to approve, if anything.
 *
 * @returns a context whose result has the list of protections
 */
export async function showApproved(
  context: CommandContext,
  { inForce, manifest }: Omit<Approving, 'clusterId'>,
  options: DocumentOptions & { readonly ownerKey?: readonly string[] },
): Promise<CommandContext> {
  if (options.ownerKey === undefined || options.manifest === undefined) return context;
  // On a machine that does not know the cluster, the given manifest stands in for the active one.
  const before = inForce.digest === manifest.digest ? undefined : inForce;
  if (before !== undefined) context.printer.note(describeDiff(diffManifests(before, manifest)));
  return showReview(context, reviewOfUpdate(before, manifest, await readDocuments(options)));
}

/**
 * @returns undefined where no owner is to approve anything
 * @throws CliError CLI_USAGE, CLI_KEY_NOT_AN_OWNER, and of files; KeysError; ClientError
 */
export async function approvedManifest(
  context: CommandContext,
  client: Client,
  { clusterId, inForce, manifest }: Approving,
  options: ClusterOptions & { readonly manifest?: string; readonly ownerKey?: readonly string[] },
): Promise<ShareSubmission['nextManifest']> {
  const keys = options.ownerKey ?? [];
  if (keys.length === 0) return undefined;
  if (options.manifest === undefined) {
    const fields = { option: '--owner-key', expected: '--manifest as well', found: 'none' };
    throw wrongOption(fields);
  }
  // An approval is bound to the previous transition, which is read from the replicas' disks.
  const previousTransition = await newestTransition(
    context,
    client,
    clusterId,
    timeoutMsOf(options),
  );
  const subject = { clusterId, previousTransition, manifestDigest: manifest.digest };
  const approvals: Approval[] = [];
  for (const key of keys) {
    const signed = await signAs(context, { key }, inForce, {
      content: approvalBytes(subject),
      use: 'witan-approval+jws',
      action: 'update',
      summary: 'recovery manifest',
    });
    if (signed.kind === 'signed') approvals.push(signed.approval);
  }
  return { manifest: manifest.bytes, approvals };
}

/** The latest transition on disk. Replicas that have just started may not respond yet. */
async function newestTransition(
  context: CommandContext,
  client: Client,
  clusterId: ClusterId,
  timeoutMs: number,
): Promise<Sha256Hex> {
  const untilMs = performance.now() + timeoutMs;
  for (;;) {
    const best = furthestView(await client.getStatus())?.best;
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
