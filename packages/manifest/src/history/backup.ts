/**
 * The backup file: a header signed by the cluster's history key, followed by the sealed state.
 * The header is public, and lets anybody check the file without decrypting it. The state is sealed
 * under the seed, which a threshold of the shares in the header reconstructs (I4).
 */
import {
  bytesEqual,
  CanonicalWriter,
  field,
  slotName,
  type Crypto,
  type SlotName,
  type UnixMillis,
} from '@witan/core';
import { ManifestError } from '../errors.ts';
import { decodeRecord, SIGNATURE_BYTES } from '../records.ts';
import { BACKUP_DESCRIPTION_BYTES_MAX } from './backup-description.ts';
import { decodeFloor, encodeFloor, type Floor } from './high-water-mark.ts';

const LABEL = 'witan/backup/v1';
/** Version 1 with a description at its end. */
const LABEL_DESCRIBED = 'witan/backup/v2';
const FIELD_BYTES_MAX = 1024 * 1024;
const HEADER_BYTES_MAX = FIELD_BYTES_MAX + BACKUP_DESCRIPTION_BYTES_MAX;
const STATE_BYTES_MAX = 512 * 1024 * 1024;
const SLOTS_MAX = 64;
const NAME_MAX = 63;

/** The chunk size of a transfer. In an upload, only the last chunk may be shorter. */
export const BACKUP_CHUNK_BYTES: number = 64 * 1024;

/** The size limit of a backup file: the largest state and its header. */
export const BACKUP_BYTES_MAX: number = STATE_BYTES_MAX + HEADER_BYTES_MAX + FIELD_BYTES_MAX;

/**
 * The name under which an owner gives up all changes after one state, like a missing slot. It
 * identifies that state, because the host chooses the disks of every replica that gets the share.
 */
export function changesAfter(state: {
  readonly epoch: number;
  readonly index: number;
  readonly transitionHash: string;
}): SlotName {
  const { epoch, index, transitionHash } = state;
  return slotName(`after-${epoch}-${index}-${transitionHash.slice(0, 32)}`.slice(0, NAME_MAX));
}

/** The name under which an owner extends such a loss to epochs that they have not seen. */
export function epochsThrough(epoch: number): SlotName {
  return slotName(`through-epoch-${epoch}`);
}

/** Whether a name has the form of `changesAfter` or `epochsThrough`. */
export function isLossName(name: string): boolean {
  return /^(after-[0-9]+-[0-9]+-[0-9a-f]+|through-epoch-[0-9]+)$/.test(name);
}

/** It covers the header and its label, so no upload can pass for another file or a replica. */
export function backupIdOf(header: BackupHeader, crypto: Crypto): Uint8Array {
  const unsigned = backupPrefix(header, () => new Uint8Array());
  return crypto.hash('sha256', unsigned);
}

/** What a first owner signs to upload a backup. */
export function restoreBytes(backupId: Uint8Array): Uint8Array {
  return new CanonicalWriter().text('witan/restore/v1').bytes(backupId).finish();
}

/** The public part of a backup. */
export interface BackupHeader {
  /** The position of the state in the cluster's history. */
  readonly floor: Floor;
  readonly term: number;
  /** Time on the replica that took the backup; informational only. */
  readonly timeMs: UnixMillis;
  readonly slots: readonly SlotName[];
  /** The encoded recovery header, with the owners' encrypted shares. */
  readonly recoveryHeader: Uint8Array;
  /** DER SubjectPublicKeyInfo. */
  readonly historyPublicKey: Uint8Array;
  readonly stateBytes: number;
  readonly stateSha256: Uint8Array;
  /** An encoded `BackupDescription`, compressed with DEFLATE. Replicas never read it. */
  readonly description?: Uint8Array | undefined;
}

/** A complete backup. */
export interface Backup {
  readonly header: BackupHeader;
  /** A snapshot, sealed by the cluster. */
  readonly state: Uint8Array;
}

const HEADER = field.struct<Omit<BackupHeader, 'description'>>({
  floor: {
    write: (writer, floor) => writer.bytes(encodeFloor(floor)),
    read: (reader) => decodeFloor(reader.bytes(FIELD_BYTES_MAX)),
  },
  term: field.u64,
  timeMs: field.time,
  slots: field.list(SLOTS_MAX, field.slot),
  recoveryHeader: field.bytes(FIELD_BYTES_MAX),
  historyPublicKey: field.bytes(FIELD_BYTES_MAX),
  stateBytes: field.u64,
  stateSha256: field.fixed(32),
});

/** The bytes of the file that precede the state. */
export function backupPrefix(
  header: BackupHeader,
  sign: (bytes: Uint8Array) => Uint8Array,
): Uint8Array {
  const { description } = header;
  const writer = new CanonicalWriter().text(description === undefined ? LABEL : LABEL_DESCRIBED);
  HEADER.write(writer, header);
  const signed = (description === undefined ? writer : writer.bytes(description)).finish();
  return new CanonicalWriter().bytes(signed).bytes(sign(signed)).finish();
}

/**
 * Parses a backup, and checks it against the key in its own header. Anybody can sign such a file,
 * so the caller must compare that key with the cluster's.
 *
 * @throws ManifestError BACKUP_INVALID
 */
export function readBackup(file: Uint8Array, crypto: Crypto): Backup {
  if (file.byteLength > BACKUP_BYTES_MAX) throw invalid('size', BACKUP_BYTES_MAX, file.byteLength);
  const header = readBackupHeader(file, crypto);
  const state = file.subarray(backupPrefixBytes(file));
  if (state.byteLength !== header.stateBytes) {
    throw invalid('state', `${header.stateBytes} bytes`, `${state.byteLength} bytes`);
  }
  if (!bytesEqual(crypto.hash('sha256', state), header.stateSha256)) {
    throw invalid('state', 'the SHA-256 in the header', 'a different digest');
  }
  return { header, state };
}

/**
 * Parses and checks the header as `readBackup` does, from the first `backupPrefixBytes` of a file.
 *
 * @throws ManifestError BACKUP_INVALID
 */
export function readBackupHeader(start: Uint8Array, crypto: Crypto): BackupHeader {
  const { signed, signature, header } = readPrefix(start);
  const publicKey = header.historyPublicKey;
  if (!crypto.verify({ algorithm: 'ecdsa-p256-sha256', publicKey, data: signed, signature })) {
    throw invalid('header', 'a signature by its history key', 'an invalid signature');
  }
  return header;
}

/** The number of bytes that precede the state, by a file's first four, up to the limit. */
export function backupPrefixBytes(start: Uint8Array): number {
  const length = start.subarray(0, 4).reduce((sum, byte) => sum * 256 + byte, 0);
  return prefixBytes(Math.min(length, HEADER_BYTES_MAX));
}

/** The header and the signature each follow a 32-bit length. */
function prefixBytes(headerBytes: number): number {
  return 4 + headerBytes + 4 + SIGNATURE_BYTES;
}

function readPrefix(file: Uint8Array): {
  readonly signed: Uint8Array;
  readonly signature: Uint8Array;
  readonly header: BackupHeader;
} {
  try {
    const prefix = file.subarray(0, backupPrefixBytes(file));
    const parts = decodeRecord('backup', prefix, prefixBytes(HEADER_BYTES_MAX), (reader) => ({
      signed: reader.bytes(HEADER_BYTES_MAX),
      signature: reader.bytes(SIGNATURE_BYTES),
    }));
    const header = decodeRecord('backup', parts.signed, HEADER_BYTES_MAX, (reader) => {
      const label = reader.text(NAME_MAX);
      if (label !== LABEL && label !== LABEL_DESCRIBED) throw invalid('label', LABEL, 'another');
      const common = HEADER.read(reader);
      if (label === LABEL) return common;
      return { ...common, description: reader.bytes(BACKUP_DESCRIPTION_BYTES_MAX) };
    });
    return { ...parts, header };
  } catch (cause) {
    if (!(cause instanceof ManifestError)) throw cause;
    throw invalid('header', `a complete ${LABEL} or ${LABEL_DESCRIBED} header`, 'other bytes');
  }
}

function invalid(path: string, expected: string | number, found: string | number): ManifestError {
  return new ManifestError('BACKUP_INVALID', { path, expected, found });
}
