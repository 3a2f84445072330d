/** `witan backup save`, `verify` and `restore`. */
import type { PinnedDeployment } from '@witan/client';
import { bytesEqual, toHex } from '@witan/core';
import { nodeCrypto, type RecoveryShare } from '@witan/keys';
import {
  BACKUP_BYTES_MAX,
  changesAfter,
  decodeRecoveryHeaderUnverified,
  readBackup,
  type BackupHeader,
  type ValidatedManifest,
} from '@witan/manifest';
import { trusted, type TrustOptions } from '../commands/trust.ts';
import { connect, storeOf, verifiedCluster, type CommandContext } from '../context.ts';
import { CliError, missingOption } from '../errors.ts';
import { readInput, refuseExisting, writeOutput } from '../files.ts';
import type { Output } from '../printer.ts';
import { ownerNames } from '../recoveries.ts';
import { openOwnShares, readShares } from '../recovery/given-shares.ts';
import { recoverWith, type RecoverOptions } from '../recovery/recover.ts';

/** Options of `witan backup verify`. */
export interface VerifyBackupOptions {
  readonly key?: readonly string[];
  readonly configDir?: string;
}

/** Options of `witan backup restore`. */
export interface RestoreOptions extends RecoverOptions {
  readonly acceptLoss?: boolean;
}

/** Never overwrites a file, so that a backup of a damaged cluster cannot replace a good one. */
export async function saveBackup(
  context: CommandContext,
  path: string,
  options: TrustOptions,
): Promise<void> {
  await refuseExisting([path]);
  const { client } = await trusted(context, options);
  try {
    // Stores the floor, which the backup must not be below.
    await client.getDeployment();
    const { file, header } = await client.saveBackup();
    await writeOutput({ path, content: file, mode: 0o600 });
    const pinned = await storeOf(context, options).load(header.floor.clusterId);
    const { json, text } = summaryOf(path, header, pinned);
    context.printer.result<'BackupSave'>(json, `Saved ${path}.\n${text}`);
  } finally {
    client.close();
  }
}

/** @throws ManifestError BACKUP_INVALID; CliError CLI_BACKUP_FOREIGN, CLI_CLUSTER_UNKNOWN */
export async function verifyBackup(
  context: CommandContext,
  path: string,
  options: VerifyBackupOptions,
): Promise<void> {
  const { header } = await readBackupFile(path);
  const pinned = await verifiedCluster(storeOf(context, options), header.floor.clusterId);
  checkSigner(header, pinned);
  const shares = await sharesIn(context, header, options.key ?? []);
  for (const { value } of shares) value.wipe();
  const { json, text } = summaryOf(path, header, pinned);
  const keys = shares.length === 0 ? '' : `Shares decrypted: ${shares.length}.\n`;
  context.printer.result<'BackupVerify'>(
    { ...json, sharesDecrypted: shares.length },
    `${path} is complete, and signed by the verified cluster.\n${text}${keys}`,
  );
}

/** Everything that can be checked locally is checked before any replica is changed. */
export async function restoreBackup(
  context: CommandContext,
  path: string,
  options: RestoreOptions,
): Promise<void> {
  const { file, header } = await readBackupFile(path);
  const { clusterId } = header.floor;
  const pinned = await storeOf(context, options).load(clusterId);
  if (pinned !== undefined) checkSigner(header, pinned);
  context.printer.note(`${summaryOf(path, header, pinned).text}${describeLoss(header, pinned)}`);
  if (options.acceptLoss !== true) throw new CliError('CLI_LOSS_NOT_ACCEPTED');
  const { key = [], share = [], acceptMissing = [] } = options;
  if (key.length + share.length === 0) throw missingOption({ option: '--key or --share' });
  const given =
    share.length > 0
      ? await readShares(context, share, key)
      : { clusterId, shares: await sharesIn(context, header, key) };
  if (given.clusterId !== clusterId) {
    const fields = { expected: clusterId, found: given.clusterId };
    throw new CliError('CLI_USAGE', 'the share belongs to another cluster', { fields });
  }
  const loss = changesAfter({ ...header.floor, index: header.floor.commitIndex });
  const accepted = { ...options, acceptMissing: [...acceptMissing, loss] };
  await recoverWith(context, accepted, given, (manifest) =>
    upload(context, options, manifest, { file, header }),
  );
}

async function upload(
  context: CommandContext,
  options: RestoreOptions,
  { coordinators }: ValidatedManifest,
  { file, header }: Awaited<ReturnType<typeof readBackupFile>>,
): Promise<void> {
  // A new installation has a cluster ID of its own, and the file is encrypted.
  const client = await connect(context, options, coordinators, {});
  try {
    const statuses = (await client.getStatus()).map((answer) => {
      if (answer.kind === 'failed') throw answer.error;
      return answer.status;
    });
    const serving = statuses.find(({ phase }) => phase === 'serving');
    if (serving !== undefined) {
      const fields = { slot: serving.slot, found: `generation ${serving.generation}` };
      throw new CliError('CLI_RESTORE_TARGET_IN_USE', { fields });
    }
    const found = [...new Set(statuses.map(({ slot }) => slot))].toSorted();
    const required = header.slots.filter((slot) => options.acceptMissing?.includes(slot) !== true);
    const expected = [...new Set([...required, ...statuses.flatMap(({ slots }) => slots)])];
    if (expected.some((slot) => !found.includes(slot))) {
      throw new CliError('CLI_RESTORE_SLOTS_MISSING', { fields: { expected, found } });
    }
    await client.restoreBackup(file);
    context.printer.note(`Uploaded the backup to ${found.join(', ')}.\n`);
  } finally {
    client.close();
  }
}

async function readBackupFile(
  path: string,
): Promise<{ readonly file: Uint8Array; readonly header: BackupHeader }> {
  const file = await readInput(path, 'backup', BACKUP_BYTES_MAX);
  return { file, header: readBackup(file, nodeCrypto).header };
}

/** A retired history key does not count: it may have been retired because it was stolen. */
function checkSigner({ historyPublicKey }: BackupHeader, pinned: PinnedDeployment): void {
  if (bytesEqual(historyPublicKey, pinned.historyPublicKey)) return;
  const isRetired = pinned.formerHistoryKeys?.some((key) => bytesEqual(key, historyPublicKey));
  const found = isRetired === true ? 'the key of a seed that was since rotated' : 'an unknown key';
  const fields = { expected: "the cluster's current history key", found };
  throw new CliError('CLI_BACKUP_FOREIGN', { fields });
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

function positionOf({ epoch, generation, commitIndex }: BackupHeader['floor']): string {
  return `epoch ${epoch}, generation ${generation}, index ${commitIndex}`;
}

function describeLoss({ floor }: BackupHeader, pinned: PinnedDeployment | undefined): string {
  const seen = pinned === undefined ? '' : `This machine has seen ${positionOf(pinned.floor)}.\n`;
  const manifests =
    pinned !== undefined && pinned.floor.generation > floor.generation
      ? `The manifest returns to generation ${floor.generation}: owners, workloads and builds ` +
        'that were removed since then are accepted again.\n'
      : '';
  return (
    `${seen}A restore discards all later manifests, rotations, revocations, volume records and ` +
    `audit log entries.\n${manifests}Clients and pods will follow the restored cluster, so the ` +
    'original must be gone for good.\n'
  );
}
