/** Opens an encrypted volume with the owners' keys, without a cluster. */
import type { KeyObject } from 'node:crypto';
import type { Secret } from '@witan/core';
import { KeysError } from '../errors.ts';
import { ShareCollector } from '../recovery/share-collector.ts';
import { openShare } from './open-share.ts';
import { encodeShare, type RecoveryShare } from '../recovery/share.ts';
import { spkiFingerprint, spkiOf } from '../p256.ts';
import type { Seed } from '../seed.ts';
import type { VolumeLabel } from '../volume-label-format.ts';
import { deriveVolumeDataKey, unwrapVolumeKey } from '../volume-label.ts';
import { decodeRecoveryHeaderUnverified } from './recovery-header.ts';

/**
 * Obtains the seed and data key from a label and a threshold of owners' keys or decrypted shares.
 * Anybody can encrypt shares to those owners, so the caller must check whose seed it is.
 *
 * @throws KeysError KEYS_VOLUME_ESCROW_UNUSABLE, KEYS_SHARES_TOO_FEW, and errors of invalid shares
 */
export async function openVolumeEscrow(
  label: VolumeLabel,
  ownerKeys: readonly KeyObject[],
  shares: readonly RecoveryShare[] = [],
): Promise<{ readonly seed: Seed; readonly dataKey: Secret }> {
  if (label.recoveryHeader === undefined) throw unusable('a manifest without recovery owners');
  const header = decodeRecoveryHeaderUnverified(label.recoveryHeader);
  const collector = new ShareCollector(header);
  try {
    for (const share of shares) collector.add(encodeShare(share));
    for (const { owner, jwe } of header.shares) {
      if (collector.progress.owners.includes(owner)) continue;
      const ownerKey = ownerKeys.find((key) => spkiFingerprint(spkiOf(key)) === owner);
      if (ownerKey !== undefined) collector.add(encodeShare(await openShare(jwe, ownerKey)));
    }
    const seed = collector.open();
    const key = unwrapVolumeKey(label, seed);
    if (key === undefined) throw unusable('a modified label');
    return { seed, dataKey: deriveVolumeDataKey(key, label) };
  } finally {
    collector.wipe();
  }
}

function unusable(found: string): KeysError {
  const fields = { expected: 'an intact label with recovery shares', found };
  return new KeysError('KEYS_VOLUME_ESCROW_UNUSABLE', { fields });
}
