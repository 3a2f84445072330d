/** Decodes a volume's label, which takes no key. `volume-label.ts` has the cryptography. */
import { CanonicalError, CanonicalReader, clusterId, toHex, type ClusterId } from '@witan/core';
import {
  RECOVERY_HEADER_BYTES_MAX,
  VOLUME_CHANGE_CHARS_MAX,
  VOLUME_ID_BYTES,
  volumeNameOfText,
  type VolumeName,
} from '@witan/manifest';
import { KeysError } from './errors.ts';

export const FORMAT = 'witan/volume-label/v1';
export const NONCE_BYTES = 12;
export const TAG_BYTES = 16;
export const MAC_BYTES = 32;
export const VOLUME_KEY_BYTES = 32;
const WRAPPED_KEY_BYTES = NONCE_BYTES + VOLUME_KEY_BYTES + TAG_BYTES;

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

function malformed(check: string, cause?: unknown): KeysError {
  return new KeysError('KEYS_VOLUME_LABEL_MALFORMED', { fields: { check }, cause });
}
