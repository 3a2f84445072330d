/**
 * The public description of a backup's state and of the Coordinator that saved it. It lets owners
 * preview a restore and reinstall the Coordinators without any key, and holds no secret.
 */
import { CanonicalWriter, sha256Hex, type Sha256Hex } from '@witan/core';
import {
  IMPORTED_NAME_CHARS_MAX,
  IMPORTED_NAMES_MAX,
  INITDATA_BYTES_MAX,
  MANIFEST_BYTES_MAX,
} from '../limits.ts';
import { decodeRecord, expectLabel, readDigest, writeDigest } from '../records.ts';

const LABEL = 'witan/backup-description/v1';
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

/** The canonical encoding. A backup stores it compressed. */
export function encodeBackupDescription(description: BackupDescription): Uint8Array {
  const writer = new CanonicalWriter()
    .text(LABEL)
    .text(description.version)
    .bytes(description.manifest)
    .bytes(description.rootCertificate)
    .list(description.importedSecrets, (to, { name, version }) => to.text(name).u64(version))
    .u64(description.volumes);
  writeDigest(writer, description.initdataDigest);
  return writer
    .list(description.initdata, (to, { name, text }) =>
      to.text(name).optional(text, (into, value) => into.text(value)),
    )
    .finish();
}

/** @throws ManifestError as `decodeRecord` */
export function decodeBackupDescription(bytes: Uint8Array): BackupDescription {
  return decodeRecord('backup', bytes, BACKUP_DESCRIPTION_BYTES_MAX, (reader) => {
    expectLabel(reader, LABEL);
    return {
      version: reader.text(NAME_MAX),
      manifest: reader.bytes(MANIFEST_BYTES_MAX),
      rootCertificate: reader.bytes(INITDATA_BYTES_MAX),
      importedSecrets: reader.list(IMPORTED_NAMES_MAX, (from) => ({
        name: from.text(IMPORTED_NAME_CHARS_MAX),
        version: from.u64(),
      })),
      volumes: reader.u64(),
      initdataDigest: sha256Hex(readDigest(reader)),
      initdata: reader.list(ENTRIES_MAX, (from) => ({
        name: from.text(NAME_MAX),
        text: from.optional((value) => value.text(INITDATA_BYTES_MAX)),
      })),
    };
  });
}
