/** `witan backup save`, `verify` and `restore`. */
import type { PinnedDeployment } from '@witan/client';
import { CodedError, describeError, toHex } from '@witan/core';
import { nodeCrypto, type RecoveryShare } from '@witan/keys';
import {
  backupIdOf,
  changesAfter,
  decodeRecoveryHeaderUnverified,
  type BackupHeader,
  type ValidatedManifest,
} from '@witan/manifest';
import { trusted, type TrustOptions } from '../../trust/trust.ts';
import type { CommandContext } from '../../context.ts';
import { CliError, missingOption } from '../../errors.ts';
import { refuseExisting, writeOutput } from '../../files.ts';
import type { Output } from '../../output/printer.ts';
import { ownerNames } from '../../trust/recoveries.ts';
import { openOwnShares, readShares, type GivenShares } from '../../shares/given-shares.ts';
import { recoverWith, type RecoverOptions } from '../../recovery/recover.ts';
import { isLater } from '../../recovery/recovered-state.ts';
import { describeConsequences, positionOf } from './consequences.ts';
import { checkRoot, checkSigner, readBackupFile, type BackupFile } from './file.ts';
import { readCoordinatorValues } from '../../reference-values/reference-values-file.ts';
import { parseKeep, pruneBackups } from './prune.ts';
import { signUpload } from './signatures.ts';
import { checkTarget } from './target.ts';
import { parseAccepted, readManifest } from '../../manifests/manifest-file.ts';
import { connect, storeOf, verifiedCluster } from '../../trust/connect.ts';

/** Options of `witan backup save`. */
export interface SaveOptions extends TrustOptions {
  readonly referenceValues?: string;
  readonly keep?: string;
}

/** Options of `witan backup verify`. */
export interface VerifyBackupOptions {
  readonly key?: readonly string[];
  readonly configDir?: string;
  readonly json?: boolean;
}

/** Options of `witan backup restore`. */
export interface RestoreOptions extends RecoverOptions {
  readonly acceptLoss?: boolean;
  readonly uploadToken?: string;
}

const PODS =
  'Running pods follow a restore if the latest manifest lists the Coordinators that it uses. ' +
  'Otherwise they must be restarted.\n';

/** Never overwrites a file, so that a backup of a damaged cluster cannot replace a good one. */
export async function saveBackup(
  context: CommandContext,
  path: string,
  options: SaveOptions,
): Promise<void> {
  const { referenceValues } = options;
  const keep = options.keep === undefined ? undefined : parseKeep(options.keep);
  await refuseExisting([path]);
  const listed = referenceValues === undefined ? [] : await readCoordinatorValues(referenceValues);
  const { client } = await trusted(context, options, listed);
  try {
    const saved = await client.saveBackup();
    const { file, header } = saved;
    await writeOutput({ path, content: file, mode: 0o600 });
    await client.confirmBackup(saved).catch((error: unknown) => {
      if (!(error instanceof CodedError)) throw error;
      context.printer.note(`Warning: the cluster will still ask for a backup: ${error.message}\n`);
    });
    const deleted =
      keep === undefined ? [] : await pruneBackups(path, header.floor.clusterId, keep);
    for (const old of deleted) context.printer.note(`Deleted ${old}.\n`);
    const pinned = await storeOf(context, options).load(header.floor.clusterId);
    const { json, text } = summaryOf(path, header, pinned);
    context.printer.result<'BackupSave'>(json, `Saved ${path}.\n${text}`);
  } finally {
    client.close();
  }
}

/** @throws ManifestError BACKUP_INVALID; CliError CLI_BACKUP_*, CLI_CLUSTER_UNKNOWN */
export async function verifyBackup(
  context: CommandContext,
  path: string,
  options: VerifyBackupOptions,
): Promise<void> {
  const backup = await readBackupFile(path);
  const { header } = backup;
  const pinned = await verifiedCluster(storeOf(context, options), header.floor.clusterId);
  checkSigner(header, pinned);
  checkRoot(backup, pinned);
  const shares = await sharesIn(context, header, options.key ?? []);
  for (const { value } of shares) value.wipe();
  const { json, text } = summaryOf(path, header, pinned);
  const keys = shares.length === 0 ? '' : `Shares decrypted: ${shares.length}.\n`;
  const consequences = describeConsequences(backup, pinned);
  // A program that reads the JSON still leaves them in its log.
  if (options.json === true) context.printer.note(consequences);
  context.printer.result<'BackupVerify'>(
    { ...json, sharesDecrypted: shares.length },
    `${path} is complete, and signed by the verified cluster.\n${text}${keys}` +
      consequences +
      PODS,
  );
}

/** Everything that can be checked is checked before any replica is changed. */
export async function restoreBackup(
  context: CommandContext,
  path: string,
  options: RestoreOptions,
): Promise<void> {
  const backup = await readBackupFile(path);
  const { header } = backup;
  const { transitionHash, clusterId } = header.floor;
  const pinned = await storeOf(context, options).load(clusterId);
  if (pinned !== undefined) {
    checkSigner(header, pinned);
    checkRoot(backup, pinned);
  }
  context.printer.note(summaryOf(path, header, pinned).text + describeConsequences(backup, pinned));
  const verified = pinned && parseAccepted(pinned.manifest);
  const isLatest = pinned?.floor.transitionHash === transitionHash;
  const restored = backup.contents?.manifest ?? (isLatest ? verified : undefined);
  const latest = pinned && isLater(header.floor, pinned.floor) ? restored : verified;
  const check = (manifest: ValidatedManifest): Promise<string> =>
    checkTarget(context, options, backup, { trusted: manifest, latest, restored });
  if (options.acceptLoss !== true) {
    const manifest =
      options.manifest === undefined ? verified : await readManifest(options.manifest);
    await preview(context, manifest && check(manifest));
    throw new CliError('CLI_LOSS_NOT_ACCEPTED');
  }
  const loss = changesAfter({ ...header.floor, index: header.floor.commitIndex });
  const accepted = { ...options, acceptMissing: [...(options.acceptMissing ?? []), loss] };
  const given = await givenShares(context, header, options);
  await recoverWith(context, accepted, given, {
    state: { transitionHash, position: header.floor, manifest: restored },
    send: async (manifest) => {
      const next = await check(manifest);
      await upload(context, options, manifest, backup);
      return next;
    },
  });
}

/** A preview needs no new installation, so it only reports what is wrong with one. */
async function preview(context: CommandContext, check: Promise<string> | undefined): Promise<void> {
  try {
    if ((await check) !== undefined) return;
  } catch (error) {
    if (!(error instanceof CodedError) || context.signal.aborted) throw error;
    context.printer.note(`The Coordinators are not ready for it: ${describeError(error)}\n`);
  }
  context.printer.note(PODS);
}

/** The shares in files, and those in the backup that the keys decrypt. */
async function givenShares(
  context: CommandContext,
  header: BackupHeader,
  { key = [], share = [] }: RestoreOptions,
): Promise<GivenShares> {
  const { clusterId } = header.floor;
  if (key.length + share.length === 0) throw missingOption({ option: '--key or --share' });
  if (share.length === 0) return { clusterId, shares: await sharesIn(context, header, key) };
  const given = await readShares(context, share, key);
  if (given.clusterId !== clusterId) {
    const fields = { expected: clusterId, found: given.clusterId };
    throw new CliError('CLI_USAGE', 'the share belongs to another cluster', { fields });
  }
  const own = await sharesIn(context, header, given.unusedKeys ?? []);
  return { clusterId, shares: [...given.shares, ...own] };
}

async function upload(
  context: CommandContext,
  options: RestoreOptions,
  { coordinators }: ValidatedManifest,
  { file, header }: BackupFile,
): Promise<void> {
  const backupId = backupIdOf(header, nodeCrypto);
  const signatures = await signUpload(context, options, backupId);
  // A new installation has a cluster ID of its own, and the state is encrypted.
  const client = await connect(context, options, coordinators, {});
  try {
    await client.restoreBackup(file, { backupId, signatures, token: options.uploadToken });
    context.printer.note('Uploaded the backup to all replicas.\n');
  } finally {
    client.close();
  }
}

function sharesIn(
  context: CommandContext,
  { recoveryHeader }: BackupHeader,
  keyPaths: readonly string[],
): Promise<readonly RecoveryShare[]> {
  return openOwnShares(context, decodeRecoveryHeaderUnverified(recoveryHeader), keyPaths);
}

function summaryOf(
  path: string,
  header: BackupHeader,
  pinned: PinnedDeployment | undefined,
): { readonly json: Output['BackupSave']; readonly text: string } {
  const { floor, slots, stateBytes } = header;
  const { threshold, shares } = decodeRecoveryHeaderUnverified(header.recoveryHeader);
  const nameOf = ownerNames({ expected: undefined, pinned });
  const owners = shares.map(({ owner }) => nameOf(owner) ?? owner);
  const time = new Date(Math.min(header.timeMs, LAST_DATE_MS)).toISOString();
  const stateSha256 = toHex(header.stateSha256);
  return {
    json: {
      ok: true,
      file: path,
      ...floor,
      time,
      slots,
      threshold,
      owners,
      stateBytes,
      stateSha256,
    },
    text:
      `  cluster  ${floor.clusterId}\n  taken    ${time}\n  state    ${positionOf(floor)}\n` +
      `  owners   ${threshold} of ${owners.join(', ')} can restore it\n`,
  };
}

/** The latest time that `Date` can represent. */
const LAST_DATE_MS = 8.64e15;
