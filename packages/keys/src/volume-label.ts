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
import { createCipheriv, createDecipheriv, createHmac, timingSafeEqual } from 'node:crypto';
import { CanonicalWriter, concatBytes, fromHex, Secret, toHex } from '@witan/core';
import { VOLUME_ID_BYTES, volumeNameText } from '@witan/manifest';
import { derive } from './derivations.ts';
import { nodeRandom } from './node-crypto.ts';
import { seedFromBytes, type Seed } from './seed.ts';
import {
  FORMAT,
  NONCE_BYTES,
  TAG_BYTES,
  VOLUME_KEY_BYTES,
  MAC_BYTES,
  type VolumeDescription,
  type VolumeLabel,
} from './volume-label-format.ts';

/** The active seed, and the recovery header that wraps it. */
export interface VolumeEscrow extends Pick<VolumeLabel, 'seedNumber' | 'recoveryHeader'> {
  readonly seed: Seed;
}

type Identity = Pick<VolumeDescription, 'clusterId' | 'id'>;

/** Returns a random volume ID and key. */
export function createVolumeKey(): { readonly id: string; readonly key: Secret } {
  const key = Secret.take(nodeRandom.bytes(VOLUME_KEY_BYTES));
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
  const key = Secret.take(decipher.update(wrappedKey.subarray(NONCE_BYTES, -TAG_BYTES)));
  try {
    decipher.final();
  } catch {
    return undefined;
  }
  return isVolumeLabelAuthentic(label, key) ? key : undefined;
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
