/** The checks of `witan set --dry-run` that a real update leaves to its signing and the cluster. */
import { access, constants } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import type { Client, Deployment } from '@witan/client';
import type { Sha256Hex } from '@witan/core';
import { isDealtTo, shareHolders, type ValidatedManifest } from '@witan/manifest';
import { CliError } from '../errors.ts';
import { exists } from '../files.ts';
import type { Printer } from '../output/printer.ts';
import { checkGiven, refuseTooFew, type ApprovalFile } from './given-approvals.ts';

/** An update that is ready to be signed. */
export interface UnsignedUpdate {
  readonly deployment: Deployment;
  readonly manifest: ValidatedManifest;
  /** The bytes to sign. */
  readonly content: Uint8Array;
  /** The owners whose keys were given. */
  readonly keys: readonly { readonly fingerprint: Sha256Hex }[];
  readonly given: readonly ApprovalFile[];
  /** Whether other owners may approve later. */
  readonly othersFollow: boolean;
  /** Where new recovery shares would be written. */
  readonly sharesDirectory: string;
}

/**
 * Signs nothing. Without any key or approval, assumes that enough owners will approve.
 *
 * @throws CliError, ManifestError, ClientError as the real update would
 */
export async function rehearse(
  printer: Printer,
  client: Pick<Client, 'checkManifest'>,
  update: UnsignedUpdate,
): Promise<void> {
  const { deployment, manifest, content, keys, given } = update;
  const settled = deployment.kind === 'settled' ? deployment : undefined;
  const active = settled?.manifest ?? manifest;
  checkGiven(given, content, active, settled === undefined);
  const approvals = given.map(({ approval }) => approval);
  const owners = [
    ...keys.map(({ fingerprint }) => fingerprint),
    ...approvals.map(({ ownerFingerprint }) => ownerFingerprint),
  ];
  const signers = update.othersFollow ? [] : owners;
  if (signers.length > 0) refuseTooFew(signers, active);
  const unchecked = await client.checkManifest({ manifest, approvals, signers });
  for (const what of unchecked) printer.note(`Warning: the dry run could not check ${what}.\n`);
  const holders = shareHolders(manifest);
  const header = settled?.recoveryHeader;
  if (holders !== undefined && (header === undefined || !isDealtTo(header, holders))) {
    await requireWritable(resolve(update.sharesDirectory));
  }
}

/** A directory that does not exist yet is created in its nearest parent. */
async function requireWritable(directory: string): Promise<void> {
  let path = directory;
  while (!(await exists(path)) && path !== dirname(path)) path = dirname(path);
  await access(`${path}/`, constants.W_OK).catch((cause: unknown) => {
    throw new CliError('CLI_FILE_NOT_WRITTEN', { fields: { path: directory }, cause });
  });
}
