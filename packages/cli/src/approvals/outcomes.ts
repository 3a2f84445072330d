/** The results of the commands that set a manifest, as JSON and as text. */
import type {
  ApproveResult,
  Deployment,
  SetManifestResult,
  SettledDeployment,
} from '@witan/client';
import { toHex, type Sha256Hex } from '@witan/core';
import { nodeCrypto } from '@witan/keys';
import { diffManifests, type ManifestChange, type ValidatedManifest } from '@witan/manifest';
import type { CommandContext } from '../context.ts';
import { describeDealt, type SavedShares } from '../shares/dealt-shares.ts';
import { CliError } from '../errors.ts';
import { SIMULATED_WARNING, type Output } from '../output/printer.ts';
import { withReview, type Review } from '../protections/review.ts';
import { writtenToJson } from '../shares/share-files.ts';
import { changeToJson } from './changes.ts';

/** What became of a manifest. */
export interface Outcome {
  /** `pending`: the cluster has recorded the approvals, and other owners must add theirs. */
  readonly status: 'set' | 'unchanged' | 'dry-run' | 'pending';
  /** Set if the manifest is active. */
  readonly generation?: number;
  /** The ID for `witan approve --proposal`, if the change is pending. */
  readonly proposal?: Sha256Hex;
  /** Why new recovery shares could not be written. The caller must report it. */
  readonly sharesError?: Error;
  readonly json: Output['Set'];
  readonly text: string;
}

/** Prints the result. @throws CliError CLI_APPROVALS_PENDING, CLI_FILE_NOT_WRITTEN */
export function reportUpdate(
  context: CommandContext,
  { status, proposal, sharesError, json, text, review }: Outcome & { readonly review: Review },
): void {
  if (status === 'pending') {
    context.printer.note(text);
    throw new CliError('CLI_APPROVALS_PENDING', { fields: { proposal: proposal ?? '' } });
  }
  withReview(context, review).printer.result<'Set'>(json, text);
  if (sharesError !== undefined) throw sharesError;
}

export function setOf(sent: {
  readonly result: SetManifestResult;
  readonly names: readonly string[];
  readonly changes: readonly ManifestChange[];
  readonly shares: SavedShares | undefined;
}): Outcome {
  const { result, names, changes, shares } = sent;
  const { clusterId, generation, previous, manifestDigest } = result.transition.transition;
  const root = toHex(nodeCrypto.hash('sha256', result.rootCertificate));
  const written = shares?.kind === 'written' ? shares : undefined;
  return {
    status: 'set',
    generation,
    ...(shares?.kind === 'failed' && { sharesError: shares.error }),
    json: {
      ok: true,
      clusterId,
      generation,
      transitionHash: result.transitionHash,
      previousTransition: previous,
      manifestDigest,
      rootCertificateSha256: root,
      approvedBy: names,
      changes: changes.map(changeToJson),
      ...(written && { recovery: writtenToJson(written.header, written.files) }),
      simulated: result.simulated,
    },
    text:
      `${result.simulated ? SIMULATED_WARNING : ''}Generation ${generation} is active.\n` +
      `  cluster     ${clusterId}\n  transition  ${result.transitionHash}\n` +
      `  manifest    ${manifestDigest}\n  root        ${root}\n` +
      `  approved by ${names.join(', ')}\n` +
      (written === undefined ? '' : describeDealt(written.header, written.files)),
  };
}

/** These approvals may have been the last ones that the change needed. */
export function pendingOf(
  { proposal, inEffect, count, needed }: ApproveResult,
  after: Deployment,
  sent: {
    readonly manifest: ValidatedManifest;
    readonly active: ValidatedManifest;
    readonly names: readonly string[];
  },
): Outcome {
  const json = {
    ok: true,
    clusterId: after.clusterId,
    manifestDigest: sent.manifest.digest,
    approvedBy: sent.names,
    changes: diffManifests(sent.active, sent.manifest).map(changeToJson),
  };
  if (inEffect && after.kind === 'settled') {
    const { generation } = after.mark;
    const text = `Generation ${generation} is active. Approved by ${count} owners.\n`;
    return { status: 'set', generation, json: { ...json, generation }, text };
  }
  const text =
    `Approved by ${count} of ${needed} owners; the others can run the same command, or ` +
    `witan approve --proposal ${proposal}.\n`;
  return { status: 'pending', proposal, json, text };
}

export function dryRunOf({ clusterId }: Deployment, changes: readonly ManifestChange[]): Outcome {
  return {
    status: 'dry-run',
    json: { ok: true, dryRun: true, clusterId, changes: changes.map(changeToJson) },
    text: 'Dry run: nothing was sent. The same command without --dry-run sets the manifest.\n',
  };
}

/** The active manifest is not set again: a new generation would retire every certificate. */
export function unchangedOf(deployment: SettledDeployment): Outcome {
  const { clusterId, mark, transitionHash, manifest, simulated } = deployment;
  const { generation } = mark;
  const about = { clusterId, generation, transitionHash, manifestDigest: manifest.digest };
  return {
    status: 'unchanged',
    generation,
    json: { ok: true, unchanged: true, ...about, changes: [], simulated },
    text:
      `${simulated ? SIMULATED_WARNING : ''}` +
      `This manifest is already active as generation ${generation}. Nothing was sent.\n`,
  };
}
