/** `witan install --owner`: who must approve the first manifest (I12). */
import type { FirstOwnersJson } from '@witan/manifest';
import { missingOption, wrongOption } from '../errors.ts';
import { firstOwnersOf, readOwnership } from '../manifests/ownership.ts';

/** Options of `install` about owners. */
export interface FirstOwnerOptions {
  readonly owner?: readonly string[];
  readonly threshold?: string;
}

const NO_OWNERS =
  'Warning: without --owner, anyone who can reach these Coordinators can set the first ' +
  'manifest and obtain the seed.\n';

/**
 * @param inUse the current first owners, which an upgrade keeps by default
 * @throws CliError CLI_USAGE, CLI_FILE_UNREADABLE; KeysError
 */
export async function firstOwnersFor(
  options: FirstOwnerOptions,
  inUse: FirstOwnersJson | undefined,
): Promise<FirstOwnersJson | undefined> {
  const { owner, threshold } = options;
  if (owner === undefined) {
    if (threshold === undefined) return inUse;
    throw missingOption({ option: '--owner', expected: 'with --threshold', found: 'nothing' });
  }
  const { owners, thresholds } = await readOwnership({ ...options, shares: false }, undefined);
  if (new Set(owners.map(({ publicKey }) => publicKey)).size < owners.length) {
    throw wrongOption({ option: '--owner', expected: 'distinct keys', found: 'a duplicate key' });
  }
  return firstOwnersOf(owners, thresholds.updateThreshold);
}

/** A warning for an installation without first owners, or the empty string. */
export function warnWithoutOwners(owners: FirstOwnersJson | undefined): string {
  return owners === undefined ? NO_OWNERS : '';
}
