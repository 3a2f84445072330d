/** Who can read a pod's logs: from the options of a deployment, and in a pod's initdata. */
import { createPublicKey, type KeyObject } from 'node:crypto';
import { fieldsOf } from '@witan/core';
import { loadApprovalPublicKey, ownerKeyKindOf, spkiFingerprint, spkiOf } from '@witan/keys';
import { KeysError, loadShareOwnerPublicKey } from '@witan/keys';
import { LOG_READERS_MAX, type LogSettings } from '@witan/manifest';
import { wrongOption } from '../errors.ts';
import { readText } from '../files.ts';
import type { Initdata } from './documents.ts';

/** The options that turn encrypted logs on. */
export interface LogOptions {
  readonly encryptLogs?: boolean;
  /** Files with public keys. */
  readonly logReader?: readonly string[];
  /** The keys of `logReader` in base64, if they were read already or are inherited. */
  readonly logReaderKeys?: readonly string[];
}

const KEY_TYPES = 'a P-256 or P-384 key, or an intact RSA key of 3072 to 8192 bits with e = 65537';

/** The keys of `--log-reader`. @throws CliError CLI_USAGE, CLI_FILE_UNREADABLE; KeysError */
export async function namedReaders(options: LogOptions): Promise<readonly string[]> {
  const { encryptLogs, logReader = [], logReaderKeys } = options;
  if (encryptLogs === false && logReader.length > 0)
    throw wrongOption({ option: '--log-reader', expected: 'no --no-encrypt-logs', found: 'both' });
  return logReaderKeys ?? encoded(await Promise.all(logReader.map(readReader)));
}

async function readReader(path: string): Promise<KeyObject> {
  const text = await readText(path, 'public key of a log reader');
  try {
    return loadShareOwnerPublicKey(text);
  } catch (error) {
    if (!(error instanceof KeysError)) throw error;
    if (error.code !== 'KEYS_SHARE_OWNER_KEY_UNSUPPORTED')
      throw new KeysError(error.code, error.message, { fields: { path, ...error.fields } });
    const found = `${String(error.fields['found'])} in ${path}`;
    throw wrongOption({ option: '--log-reader', expected: KEY_TYPES, found });
  }
}

/**
 * The named readers, or else the owners who approve updates.
 *
 * @returns undefined if logs are not encrypted
 * @throws CliError CLI_USAGE, CLI_FILE_UNREADABLE; KeysError
 */
export async function chooseReaders(
  options: LogOptions,
  owners: readonly { readonly publicKey: unknown; readonly roles: readonly string[] }[],
): Promise<readonly string[] | undefined> {
  const named = await namedReaders(options);
  if (named.length === 0 && options.encryptLogs !== true) return undefined;
  const ofOwners = owners
    .filter(({ roles }) => roles.includes('update'))
    .map(({ publicKey: key }) =>
      typeof key === 'string'
        ? loadApprovalPublicKey(key)
        : createPublicKey({ key: fieldsOf(key), format: 'jwk' }),
    )
    .filter((key) => ownerKeyKindOf(key) !== 'ed25519');
  const readers = named.length > 0 ? named : encoded(ofOwners);
  if (readers.length > 0 && readers.length <= LOG_READERS_MAX) return readers;
  const expected = `1 to ${LOG_READERS_MAX} readers (default: the owners), each with ${KEY_TYPES}`;
  throw wrongOption({ option: '--log-reader', expected, found: readers.length });
}

/** Sorted, so that the order of options changes no pod. */
function encoded(keys: readonly KeyObject[]): readonly string[] {
  return [...new Set(keys.map((key) => Buffer.from(spkiOf(key)).toString('base64')))].toSorted();
}

/** @param reader a public key in base64 */
export function fingerprintOf(reader: string): string {
  return spkiFingerprint(Buffer.from(reader, 'base64'));
}

/** Accepts at least what the pod does, so that no reader stays hidden. Both lists may be empty. */
export function logSettingsIn(initdata: Initdata | undefined): LogSettings {
  const { readers = [], containers = [] } = fieldsOf(initdata?.settings['logs']);
  return { readers: [readers].flat().map(String), containers: [containers].flat().map(String) };
}
