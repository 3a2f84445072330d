/** Reads a backup file, and checks it against the cluster that this machine has verified. */
import { X509Certificate } from 'node:crypto';
import { inflateRawSync } from 'node:zlib';
import type { PinnedDeployment } from '@witan/client';
import { bytesEqual } from '@witan/core';
import { nodeCrypto } from '@witan/keys';
import {
  BACKUP_BYTES_MAX,
  BACKUP_DESCRIPTION_BYTES_MAX,
  decodeBackupDescription,
  ManifestError,
  readBackup,
  type BackupDescription,
  type BackupHeader,
  type ValidatedManifest,
} from '@witan/manifest';
import { CliError } from '../../errors.ts';
import { readInput } from '../../files.ts';
import { parseStored } from '../../manifests/manifest-file.ts';

/** A backup whose signature matches the key in its own header; see `checkSigner`. */
export interface BackupFile {
  readonly file: Uint8Array;
  readonly header: BackupHeader;
  /** Absent in a backup of version 0.2.0. */
  readonly contents: Contents | undefined;
}

/** A backup's description, parsed. */
export interface Contents extends Omit<BackupDescription, 'manifest' | 'rootCertificate'> {
  readonly manifest: ValidatedManifest;
  readonly root: X509Certificate;
}

/** A root expires this long after it is created. Its start can be a fixed date. */
const ROOT_LIFETIME_MS = 20 * 365 * 24 * 3_600_000;

/** @throws ManifestError BACKUP_INVALID; CliError CLI_FILE_UNREADABLE */
export async function readBackupFile(path: string): Promise<BackupFile> {
  const file = await readInput(path, 'backup', BACKUP_BYTES_MAX);
  const { header } = readBackup(file, nodeCrypto);
  return { file, header, contents: header.description && contentsOf(header.description) };
}

function contentsOf(packed: Uint8Array): Contents {
  try {
    const bytes = inflateRawSync(packed, { maxOutputLength: BACKUP_DESCRIPTION_BYTES_MAX });
    const { manifest, rootCertificate, ...rest } = decodeBackupDescription(bytes);
    const names = [...rest.importedSecrets, ...rest.initdata].map(({ name }) => name);
    // These are printed, perhaps before anything is verified.
    if (/\p{C}/u.test([rest.version, ...names].join())) throw new Error('a control character');
    return { ...rest, manifest: parseStored(manifest), root: new X509Certificate(rootCertificate) };
  } catch (cause) {
    const fields = {
      path: 'description',
      expected: 'one that this version can read',
      found: 'other bytes',
    };
    throw new ManifestError('BACKUP_INVALID', fields, cause);
  }
}

/** A retired history key does not count: it may have been retired because it was stolen. */
export function checkSigner({ historyPublicKey }: BackupHeader, pinned: PinnedDeployment): void {
  if (bytesEqual(historyPublicKey, pinned.historyPublicKey)) return;
  const isRetired = pinned.formerHistoryKeys?.some((key) => bytesEqual(key, historyPublicKey));
  const found = isRetired === true ? 'the key of a seed that was since rotated' : 'an unknown key';
  const fields = { expected: "the cluster's current history key", found };
  throw new CliError('CLI_BACKUP_FOREIGN', { fields });
}

/**
 * Nobody who has followed a root CA rotation accepts the previous root again.
 *
 * @throws CliError CLI_BACKUP_ROOT_OUTDATED
 */
export function checkRoot({ header, contents }: BackupFile, pinned: PinnedDeployment): void {
  const current = new X509Certificate(pinned.rootCertificate);
  if (rotationOf(current) === 0) return;
  const isOutdated =
    contents === undefined
      ? Date.parse(current.validTo) - ROOT_LIFETIME_MS > header.timeMs
      : rotationOf(contents.root) <= rotationOf(current) && !contents.root.raw.equals(current.raw);
  if (!isOutdated) return;
  const fields = { expected: `root CA number ${rotationOf(current)}`, found: 'an earlier root CA' };
  throw new CliError('CLI_BACKUP_ROOT_OUTDATED', { fields });
}

/** The number of rotations that led to a root CA, which ends its common name. */
export function rotationOf({ subject }: X509Certificate): number {
  return Number(/Witan root [0-9a-f]+ r([0-9]+)/.exec(subject)?.[1] ?? 0);
}
