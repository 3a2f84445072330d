/**
 * The contents of an encrypted volume's label, which a Coordinator issues and a pod stores on the
 * disk. The label names the volume and its counter, and carries the escrow: the volume key wrapped
 * under the seed, and the recovery header from which a threshold of owners can obtain that seed.
 *
 *     volume key -+- HKDF --> data key (dm-crypt; the only key that a pod receives)
 *                 +- HKDF --> label key (HMAC-SHA-256 over the whole label)
 *
 * The volume key is random, so that it survives the retirement of a seed (I9).
 */
import {
  createCipheriv,
  createDecipheriv,
  createHmac,
  timingSafeEqual,
  type KeyObject,
} from 'node:crypto';
import {
  CanonicalError,
  CanonicalReader,
  CanonicalWriter,
  clusterId,
  concatBytes,
  fromHex,
  Secret,
  toHex,
  type ClusterId,
} from '@witan/core';
import {
  RECOVERY_HEADER_BYTES_MAX,
  VOLUME_CHANGE_CHARS_MAX,
  VOLUME_ID_BYTES,
  volumeNameOfText,
  volumeNameText,
  type VolumeName,
} from '@witan/manifest';
import { derive } from './derivations.ts';
import { KeysError } from './errors.ts';
import { nodeRandom } from './node-crypto.ts';
import { decodeRecoveryHeaderUnverified } from './recovery/recovery-header.ts';
import { ShareCollector } from './recovery/share-collector.ts';
import { openShare, ownerFingerprint } from './recovery/share-envelope.ts';
import { encodeShare, type RecoveryShare } from './recovery/share.ts';
import { spkiOf } from './p256.ts';
import { SEED_BYTES, seedFromBytes, type Seed } from './seed.ts';

const FORMAT = 'witan/volume-label/v1';
const NONCE_BYTES = 12;
const TAG_BYTES = 16;
const MAC_BYTES = 32;
const WRAPPED_KEY_BYTES = NONCE_BYTES + SEED_BYTES + TAG_BYTES;

/** Size of a label with the largest recovery header. */
export const VOLUME_LABEL_BYTES_MAX: number = RECOVERY_HEADER_BYTES_MAX + 4096;

/** The fields of a label that describe the volume. */
export interface VolumeDescription extends VolumeName {
  readonly clusterId: ClusterId;
  /** 32 hex digits. */
  readonly id: string;
  readonly counter: number;
  /** The size that the holder has initialized. 0 in the label of a volume that is being created. */
  readonly sizeBytes: number;
}

/** A decoded label. */
export interface VolumeLabel extends VolumeDescription {
  /** Number of the seed that wraps the key. */
  readonly seedNumber: number;
  readonly wrappedKey: Uint8Array;
  /** Absent if the manifest had no recovery owners. */
  readonly recoveryHeader: Uint8Array | undefined;
  /** The encoded label, which ends with the MAC. */
  readonly bytes: Uint8Array;
}

/** The active seed, and the recovery header that wraps it. */
export interface VolumeEscrow extends Pick<VolumeLabel, 'seedNumber' | 'recoveryHeader'> {
  readonly seed: Seed;
}

type Identity = Pick<VolumeDescription, 'clusterId' | 'id'>;

/** Returns a random volume ID and key. */
export function createVolumeKey(): { readonly id: string; readonly key: Secret } {
  const bytes = nodeRandom.bytes(SEED_BYTES);
  const key = new Secret(bytes);
  bytes.fill(0);
  return { id: toHex(nodeRandom.bytes(VOLUME_ID_BYTES)), key };
}

/** Derives the dm-crypt key: 64 bytes for AES-256-XTS, then 32 bytes for HMAC-SHA-256. */
export function deriveVolumeDataKey(key: Secret, volume: Identity): Secret {
  return fromVolumeKey(key, 'volume/data', volume);
}

/** Encodes and authenticates a label. */
export function issueVolumeLabel(
  volume: VolumeDescription,
  key: Secret,
  { seed, seedNumber, recoveryHeader }: VolumeEscrow,
): Uint8Array {
  const body = new CanonicalWriter()
    .text(FORMAT)
    .fixed(fromHex(volume.clusterId))
    .text(volumeNameText(volume))
    .fixed(fromHex(volume.id))
    .u64(volume.counter)
    .u64(volume.sizeBytes)
    .u64(seedNumber)
    .fixed(wrapKey(key, seed, volume))
    .optional(recoveryHeader, (writer, header) => writer.bytes(header))
    .finish();
  return concatBytes(body, macOf(body, key, volume));
}

/** Decodes a label without authenticating it. @throws KeysError KEYS_VOLUME_LABEL_MALFORMED */
export function decodeVolumeLabelUnverified(bytes: Uint8Array): VolumeLabel {
  try {
    const reader = new CanonicalReader(bytes);
    if (reader.text(FORMAT.length) !== FORMAT) throw malformed('format');
    const cluster = clusterId(toHex(reader.fixed(32)));
    const name = volumeNameOfText(reader.text(VOLUME_CHANGE_CHARS_MAX));
    if (name === undefined) throw malformed('name');
    const label: VolumeLabel = {
      clusterId: cluster,
      ...name,
      id: toHex(reader.fixed(VOLUME_ID_BYTES)),
      counter: reader.u64(),
      sizeBytes: reader.u64(),
      seedNumber: reader.u64(),
      wrappedKey: reader.fixed(WRAPPED_KEY_BYTES),
      recoveryHeader: reader.optional((from) => from.bytes(RECOVERY_HEADER_BYTES_MAX)),
      bytes,
    };
    reader.fixed(MAC_BYTES);
    reader.end();
    return label;
  } catch (error) {
    throw error instanceof CanonicalError ? malformed(error.code, error) : error;
  }
}

/** Returns true if the label was issued under this volume key. */
export function isVolumeLabelAuthentic(label: VolumeLabel, key: Secret): boolean {
  const expected = macOf(label.bytes.subarray(0, -MAC_BYTES), key, label);
  return timingSafeEqual(expected, label.bytes.subarray(-MAC_BYTES));
}

/**
 * Decrypts the volume key in a label, and authenticates the label with it.
 *
 * @returns undefined if the label was not issued under this seed, or was modified
 */
export function unwrapVolumeKey(label: VolumeLabel, seed: Seed): Secret | undefined {
  const { wrappedKey } = label;
  const wrapping = derive(seed, label.clusterId, 'volume/escrow', [label.id]);
  const nonce = wrappedKey.subarray(0, NONCE_BYTES);
  const options = { authTagLength: TAG_BYTES };
  const decipher = createDecipheriv('aes-256-gcm', wrapping.expose(), nonce, options);
  wrapping.wipe();
  decipher.setAuthTag(wrappedKey.subarray(-TAG_BYTES));
  const bytes = decipher.update(wrappedKey.subarray(NONCE_BYTES, -TAG_BYTES));
  const key = new Secret(bytes);
  bytes.fill(0);
  try {
    decipher.final();
  } catch {
    return undefined;
  }
  return isVolumeLabelAuthentic(label, key) ? key : undefined;
}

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
      const ownerKey = ownerKeys.find((key) => ownerFingerprint(spkiOf(key)) === owner);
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

function wrapKey(key: Secret, seed: Seed, volume: Identity): Uint8Array {
  const wrapping = derive(seed, volume.clusterId, 'volume/escrow', [volume.id]);
  const nonce = nodeRandom.bytes(NONCE_BYTES);
  const options = { authTagLength: TAG_BYTES };
  const cipher = createCipheriv('aes-256-gcm', wrapping.expose(), nonce, options);
  wrapping.wipe();
  return concatBytes(nonce, cipher.update(key.expose()), cipher.final(), cipher.getAuthTag());
}

function macOf(body: Uint8Array, key: Secret, volume: Identity): Uint8Array {
  const labelKey = fromVolumeKey(key, 'volume/label', volume);
  const mac = createHmac('sha256', labelKey.expose()).update(body).digest();
  labelKey.wipe();
  return mac;
}

function fromVolumeKey(key: Secret, row: 'volume/data' | 'volume/label', volume: Identity): Secret {
  const root = seedFromBytes(key.expose());
  const derived = derive(root, volume.clusterId, row, [volume.id]);
  root.wipe();
  return derived;
}

function malformed(check: string, cause?: unknown): KeysError {
  return new KeysError('KEYS_VOLUME_LABEL_MALFORMED', { fields: { check }, cause });
}

function unusable(found: string): KeysError {
  const fields = { expected: 'an intact label with recovery shares', found };
  return new KeysError('KEYS_VOLUME_ESCROW_UNUSABLE', { fields });
}
