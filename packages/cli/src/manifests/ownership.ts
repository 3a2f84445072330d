/**
 * Determines who approves updates and who holds recovery shares, from keys or the last manifest.
 */
import type { KeyObject } from 'node:crypto';
import { basename } from 'node:path';
import {
  loadApprovalPublicKey,
  loadShareOwnerPublicKey,
  ownerKeyKindOf,
  publicKeyPemOf,
} from '@witan/keys';
import type { FirstOwnersJson } from '@witan/manifest';
import { missingOption, wrongOption } from '../errors.ts';
import { readText } from '../files.ts';
import type { FormerManifest } from './former-manifest.ts';

/** Options about owners. */
export interface OwnerOptions {
  readonly owner?: readonly string[];
  readonly threshold?: string;
  /** Public keys of owners who only hold a recovery share. */
  readonly recoveryOwner?: readonly string[];
  readonly recoveryThreshold?: string;
  /** False where the owners who approve hold no share. */
  readonly shares: boolean;
}

/** An owner entry of the manifest. */
export interface Owner {
  readonly name: string;
  readonly publicKey: unknown;
  readonly roles: readonly string[];
}

/** All owner-related fields of the manifest. */
export interface Ownership {
  readonly owners: readonly Owner[];
  readonly thresholds: Thresholds;
}

/** Fields of the manifest, under its own names. */
export interface Thresholds {
  readonly updateThreshold?: number;
  readonly allowNoUpdates?: boolean;
  readonly recoveryThreshold?: number;
  readonly membershipThreshold?: number;
}

/** @throws CliError CLI_USAGE, CLI_FILE_UNREADABLE; KeysError */
export async function readOwnership(
  options: OwnerOptions,
  former: FormerManifest | undefined,
): Promise<Ownership> {
  const given = [...(options.owner ?? []), ...(options.recoveryOwner ?? [])];
  if (former !== undefined && given.length === 0) {
    const { owners, allowNoUpdates, membershipThreshold } = former;
    const others = { allowNoUpdates, membershipThreshold };
    return { owners, thresholds: defined({ ...thresholdsOf(options, owners, former), ...others }) };
  }
  if (options.owner === undefined) {
    const expected = 'the public key of an owner (witan owner create), or --keep with a manifest';
    const fields = { option: '--owner', expected, found: 'nothing' };
    throw missingOption(fields);
  }
  const owners = await readOwners(options.owner, options);
  return { owners, thresholds: defined(thresholdsOf(options, owners, former)) };
}

/** The owners who approve, sorted so that the order of options changes no pod. */
export function firstOwnersOf(
  owners: readonly Owner[],
  threshold: number = 1,
): FirstOwnersJson | undefined {
  const keys = owners
    .filter(({ roles }) => roles.includes('update'))
    .map(({ publicKey }) => publicKey)
    .toSorted((left, right) => (JSON.stringify(left) < JSON.stringify(right) ? -1 : 1));
  return keys.length === 0 ? undefined : { keys, threshold };
}

function defined(thresholds: Readonly<Record<string, number | boolean | undefined>>): Thresholds {
  return Object.fromEntries(Object.entries(thresholds).filter(([, value]) => value !== undefined));
}

async function readOwners(
  updaters: readonly string[],
  options: OwnerOptions,
): Promise<readonly Owner[]> {
  // Nothing can be encrypted to an Ed25519 key, so its owner holds no share.
  const rolesOf = (key: KeyObject): readonly string[] =>
    options.shares && ownerKeyKindOf(key) !== 'ed25519' ? ['update', 'recovery'] : ['update'];
  const read = (path: string): Promise<Owner> => readOwner(path, rolesOf, loadApprovalPublicKey);
  const holder = (path: string): Promise<Owner> =>
    readOwner(path, () => ['recovery'], loadShareOwnerPublicKey);
  return await Promise.all([...updaters.map(read), ...(options.recoveryOwner ?? []).map(holder)]);
}

async function readOwner(
  path: string,
  rolesOf: (key: KeyObject) => readonly string[],
  load: (text: string) => KeyObject,
): Promise<Owner> {
  const text = await readText(path, 'owner key');
  const name = basename(path).replace(/(\.pub)?\.(pem|jwk|json)$/, '');
  // Re-encode the key so that whitespace in the file does not change the manifest.
  const key = load(text);
  return { name, publicKey: publicKeyPemOf(key), roles: rolesOf(key) };
}

function thresholdsOf(
  options: OwnerOptions,
  owners: readonly Owner[],
  former: FormerManifest | undefined,
): { readonly updateThreshold?: number; readonly recoveryThreshold?: number } {
  const count = (role: string): number => owners.filter(({ roles }) => roles.includes(role)).length;
  const [updaters, holders] = [count('update'), count('recovery')];
  const threshold = options.threshold ?? textOf(former?.updateThreshold) ?? '1';
  const update =
    updaters === 0 && options.threshold === undefined
      ? {}
      : { updateThreshold: readThreshold('--threshold', threshold, updaters) };
  const { recoveryThreshold } = options;
  if (holders === 0 && recoveryThreshold === undefined) return update;
  // Default to a majority, which tolerates one stolen or one lost key.
  const most = String(Math.floor(holders / 2) + 1);
  const recovery = recoveryThreshold ?? textOf(former?.recoveryThreshold) ?? most;
  return {
    ...update,
    recoveryThreshold: readThreshold('--recovery-threshold', recovery, holders),
  };
}

function textOf(threshold: number | undefined): string | undefined {
  return threshold === undefined ? undefined : String(threshold);
}

/** @throws CliError CLI_USAGE */
function readThreshold(option: string, text: string, owners: number): number {
  const threshold = Number(text);
  if (Number.isInteger(threshold) && threshold >= 1 && threshold <= owners) return threshold;
  const fields = { option, expected: `1 to ${owners}, the number of owners`, found: text };
  throw wrongOption(fields);
}
