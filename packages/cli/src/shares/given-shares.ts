/** Reads the shares that an owner submits: plaintext, or JWE decrypted with the owner's key. */
import { createPublicKey, hash, type KeyObject } from 'node:crypto';
import { Secret, type ClusterId } from '@witan/core';
import {
  KeysError,
  decodeShareFile,
  encryptedShareIn,
  loadShareOwnerPrivateKey,
  openShare,
  type RecoveryShare,
} from '@witan/keys';
import type { RecoveryHeader } from '@witan/manifest';
import type { CommandContext } from '../context.ts';
import { type CliError, wrongOption } from '../errors.ts';
import { readKeyFile } from '../owner-keys/key-file.ts';
import { readInput } from '../files.ts';

/** The shares of one cluster; their values are to be wiped. */
export interface GivenShares {
  readonly clusterId: ClusterId;
  readonly shares: readonly RecoveryShare[];
  /** Paths of the given keys that decrypted none of them. */
  readonly unusedKeys?: readonly string[];
}

/** By command, because a key may need a passphrase or come from a pipe. */
const opened = new WeakMap<object, Map<string, KeyObject>>();

/** @throws as `readKeyFile` */
export async function readShareKey(context: CommandContext, path: string): Promise<KeyObject> {
  const known = opened.get(context.pinned) ?? new Map<string, KeyObject>();
  const key = known.get(path) ?? (await readKeyFile(context, path, loadShareOwnerPrivateKey));
  opened.set(context.pinned, known.set(path, key));
  return key;
}

/**
 * Reads shares of one cluster. What was decrypted stays in memory.
 *
 * @param keyPaths private keys, tried for each JWE
 * @throws CliError CLI_USAGE, CLI_FILE_UNREADABLE; KeysError KEYS_SHARE_*, KEYS_PEM_*
 */
export async function readShares(
  context: CommandContext,
  paths: readonly string[],
  keyPaths: readonly string[],
): Promise<GivenShares> {
  const keys: KeyObject[] = [];
  for (const path of keyPaths) {
    keys.push(await readShareKey(context, path));
  }
  const shares: RecoveryShare[] = [];
  const used = new Set<KeyObject>();
  for (const path of paths) shares.push(await readShare(path, keys, used));
  const [first] = shares;
  if (first === undefined) throw usage('--share', 'at least one file', 'none');
  const other = shares.find(({ clusterId }) => clusterId !== first.clusterId);
  if (other !== undefined) throw usage('--share', first.clusterId, other.clusterId);
  const isUsed = keys.map((key) => used.has(key));
  const unusedKeys = keyPaths.filter((_, at) => isUsed[at] !== true);
  return { clusterId: first.clusterId, shares, unusedKeys };
}

/**
 * Decrypts each key's own share in a recovery header.
 *
 * @throws KeysError KEYS_SHARE_NOT_FOR_KEY if a key has no share there
 */
export async function openOwnShares(
  context: CommandContext,
  header: RecoveryHeader,
  keyPaths: readonly string[],
): Promise<readonly RecoveryShare[]> {
  const shares: RecoveryShare[] = [];
  for (const path of keyPaths) {
    const key = await readShareKey(context, path);
    const owner = hash('sha256', createPublicKey(key).export({ type: 'spki', format: 'der' }));
    const own = header.shares.find((share) => share.owner === owner);
    if (own === undefined) throw new KeysError('KEYS_SHARE_NOT_FOR_KEY', { fields: { path } });
    shares.push(await openShare(own.jwe, key));
  }
  return shares;
}

async function readShare(
  path: string,
  keys: readonly KeyObject[],
  used: Set<KeyObject>,
): Promise<RecoveryShare> {
  const file = await secretInput(path, 'recovery share');
  try {
    const text = encryptedShareIn(file.expose());
    return text === undefined ? decodeShareFile(file) : await openWithAny(text, keys, path, used);
  } finally {
    file.wipe();
  }
}

async function openWithAny(
  jwe: string,
  keys: readonly KeyObject[],
  path: string,
  used: Set<KeyObject>,
): Promise<RecoveryShare> {
  let last: KeysError | undefined;
  for (const key of keys) {
    try {
      const share = await openShare(jwe, key);
      used.add(key);
      return share;
    } catch (error) {
      if (!(error instanceof KeysError) || error.code !== 'KEYS_SHARE_NOT_FOR_KEY') throw error;
      // No other key can open a share that is addressed to this one.
      if (error.fields['altered'] === true) throw error;
      last = error;
    }
  }
  throw last ?? usage('--key', 'the private key that decrypts the share', `none for ${path}`);
}

async function secretInput(path: string, what: string): Promise<Secret> {
  return Secret.take(await readInput(path, what));
}

function usage(option: string, expected: string, found: string): CliError {
  const fields = { option, expected, found };
  return wrongOption(fields);
}
