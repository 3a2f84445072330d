/**
 * The public description of a backup's state and of the Coordinator that saved it. It lets owners
 * preview a restore and reinstall the Coordinators without any key, and holds no secret.
 */
import { field, type Sha256Hex } from '@witan/core';
import {
  IMPORTED_NAME_CHARS_MAX,
  IMPORTED_NAMES_MAX,
  INITDATA_BYTES_MAX,
  MANIFEST_BYTES_MAX,
} from '../limits.ts';
import { decodeRecord, labelled } from '../records.ts';

const NAME_MAX = 256;
const ENTRIES_MAX = 64;

/** The size limit of a description, compressed or not. */
export const BACKUP_DESCRIPTION_BYTES_MAX: number = MANIFEST_BYTES_MAX + 4 * INITDATA_BYTES_MAX;

/** See docs/operate/backup.md. */
export interface BackupDescription {
  /** The Coordinator's version. */
  readonly version: string;
  /** The active manifest, byte for byte. */
  readonly manifest: Uint8Array;
  /** The active root CA, DER. */
  readonly rootCertificate: Uint8Array;
  /** The imported secrets that have a value. */
  readonly importedSecrets: readonly { readonly name: string; readonly version: number }[];
  /** The number of records of encrypted volumes. */
  readonly volumes: number;
  /** SHA-256 of the Coordinator's initdata. */
  readonly initdataDigest: Sha256Hex;
  /** The entries of that initdata. The text is absent unless it is known to hold no secret. */
  readonly initdata: readonly { readonly name: string; readonly text: string | undefined }[];
}

const SECRET = field.struct({ name: field.text(IMPORTED_NAME_CHARS_MAX), version: field.u64 });
const ENTRY = field.struct<BackupDescription['initdata'][number]>({
  name: field.text(NAME_MAX),
  text: field.optional(field.text(INITDATA_BYTES_MAX)),
});
const CODEC = labelled<BackupDescription>('witan/backup-description/v1', {
  version: field.text(NAME_MAX),
  manifest: field.bytes(MANIFEST_BYTES_MAX),
  rootCertificate: field.bytes(INITDATA_BYTES_MAX),
  importedSecrets: field.list(IMPORTED_NAMES_MAX, SECRET),
  volumes: field.u64,
  initdataDigest: field.digest,
  initdata: field.list(ENTRIES_MAX, ENTRY),
});

/** The canonical encoding. A backup stores it compressed. */
export function encodeBackupDescription(description: BackupDescription): Uint8Array {
  return field.encode(CODEC, description);
}

/** @throws ManifestError as `decodeRecord` */
export function decodeBackupDescription(bytes: Uint8Array): BackupDescription {
  return decodeRecord('backup', bytes, BACKUP_DESCRIPTION_BYTES_MAX, CODEC.read);
}
