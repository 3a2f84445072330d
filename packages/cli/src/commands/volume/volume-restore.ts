/** `witan volume restore`: decrypts a disk image with the escrow in its label, offline. */
import { bytesEqual, type Secret } from '@witan/core';
import {
  decodeVolumeLabelUnverified,
  deriveHistorySigningKey,
  loadShareOwnerPrivateKey,
  openVolumeEscrow,
  spkiOf,
  type Seed,
  type VolumeLabel,
} from '@witan/keys';
import { volumeNameText } from '@witan/manifest';
import type { ClusterOptions, CommandContext } from '../../context.ts';
import { CliError, missingOption } from '../../errors.ts';
import { refuseExisting } from '../../files.ts';
import { readKeyFile } from '../../owner-keys/key-file.ts';
import { readShares } from '../../shares/given-shares.ts';
import { decryptImage, readLabels } from '../../volume-image/index.ts';
import { storeOf } from '../../trust/connect.ts';

export interface VolumeRestoreOptions extends Pick<ClusterOptions, 'configDir'> {
  readonly image: string;
  readonly out: string;
  readonly key?: readonly string[];
  readonly share?: readonly string[];
  readonly unverified?: boolean;
}

/**
 * @throws CliError CLI_VOLUME_NO_LABEL, CLI_VOLUME_UNVERIFIED, CLI_VOLUME_DAMAGED, and file errors;
 *   KeysError
 */
export async function volumeRestore(
  context: CommandContext,
  options: VolumeRestoreOptions,
): Promise<void> {
  const { image, out: output, key = [], share = [] } = options;
  if (key.length + share.length === 0) {
    throw missingOption({ option: '--key, --share', expected: 'a threshold of recovery owners' });
  }
  await refuseExisting([output]);
  const label = await newestLabel(image);
  const dataKey = await dataKeyOf(context, options, label);
  const { bytes, unreadableSectors } = await decryptImage({ image, output, dataKey }).finally(
    () => {
      dataKey.wipe();
    },
  );
  const { clusterId, id, counter } = label;
  const name = volumeNameText(label);
  const verified = options.unverified !== true;
  const facts = { name, clusterId, id, counter, verified, file: output, bytes, unreadableSectors };
  context.printer.result<'VolumeRestore'>(
    { ok: unreadableSectors === 0, ...facts },
    `Wrote volume ${name} (id ${id}, counter ${counter}) to ${output}, unencrypted.\n` +
      (verified ? '' : 'UNVERIFIED: anybody could have made this image and its files.\n') +
      'Not checked: whether the host reverted sectors to earlier contents or to zeros.\n' +
      `Replay its journal with e2fsck -p ${output}, then mount it.\n`,
  );
  if (unreadableSectors === 0) return;
  throw new CliError('CLI_VOLUME_DAMAGED', { fields: { expected: 0, found: unreadableSectors } });
}

async function newestLabel(path: string): Promise<VolumeLabel> {
  const labels = (await readLabels(path)).map(decodeVolumeLabelUnverified);
  const [newest] = labels.toSorted((one, other) => other.counter - one.counter);
  if (newest !== undefined) return newest;
  throw new CliError('CLI_VOLUME_NO_LABEL', { fields: { path } });
}

async function dataKeyOf(
  context: CommandContext,
  options: VolumeRestoreOptions,
  label: VolumeLabel,
): Promise<Secret> {
  const { key = [], share = [] } = options;
  const keys = [];
  for (const path of key) keys.push(await readKeyFile(context, path, loadShareOwnerPrivateKey));
  const shares = share.length === 0 ? [] : (await readShares(context, share, [])).shares;
  const { seed, dataKey } = await openVolumeEscrow(label, keys, shares);
  try {
    if (options.unverified !== true) await checkOrigin(context, options, label, seed);
    return dataKey;
  } finally {
    seed.wipe();
    for (const { value } of shares) value.wipe();
  }
}

/**
 * The owners' public keys are enough to forge a label with an escrow for them. Only their cluster
 * has a seed that yields a history key which this machine has verified (I12).
 */
async function checkOrigin(
  context: CommandContext,
  options: VolumeRestoreOptions,
  { clusterId }: VolumeLabel,
  seed: Seed,
): Promise<void> {
  const pinned = await storeOf(context, options).load(clusterId);
  const known = pinned && [pinned.historyPublicKey, ...(pinned.formerHistoryKeys ?? [])];
  const historyKey = spkiOf(deriveHistorySigningKey(seed, clusterId));
  if (known?.some((one) => bytesEqual(one, historyKey)) === true) return;
  const found = known === undefined ? 'a cluster that was never verified here' : 'another seed';
  const fields = { clusterId, expected: 'the seed of a verified cluster', found };
  throw new CliError('CLI_VOLUME_UNVERIFIED', { fields });
}
