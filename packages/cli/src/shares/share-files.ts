/** Encrypted recovery shares as files: one for each owner, and the recovery header beside them. */
import { mkdir, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { configDirectory } from '@witan/client';
import type { ClusterId, Sha256Hex } from '@witan/core';
import { encodeRecoveryHeader, type ManifestContent, type RecoveryHeader } from '@witan/manifest';
import type { ClusterOptions, CommandContext } from '../context.ts';
import { writeOutput } from '../files.ts';
import type { Output } from '../output/printer.ts';

const HEADER_FILE = 'recovery-header.bin';
const SHARE_ENDING = '.share.jwe';

/** A share with its owner's name in the active manifest. */
export interface NamedShare {
  readonly owner: string;
  readonly fingerprint: Sha256Hex;
  readonly index: number;
  readonly commitment: Sha256Hex;
  readonly jwe: string;
}

/** The shares of a header in order of their indexes. */
export function namedShares(
  header: RecoveryHeader,
  manifest: Pick<ManifestContent, 'owners'>,
): readonly NamedShare[] {
  const names = new Map(manifest.owners.map(({ name, fingerprint }) => [fingerprint, name]));
  return header.shares.map(({ index, owner, commitment, jwe }) => ({
    owner: names.get(owner) ?? owner,
    fingerprint: owner,
    index,
    commitment,
    jwe,
  }));
}

/** Default directory for shares, next to the cluster's pinned record. */
export function sharesDirectory(
  context: CommandContext,
  options: ClusterOptions,
  cluster: ClusterId,
): string {
  return join(options.configDir ?? configDirectory(context.env), 'shares', cluster);
}

/** Files of shares that this machine keeps of a cluster, in the order of their owners' names. */
export async function keptShares(
  context: Pick<CommandContext, 'env'>,
  cluster: string,
): Promise<readonly string[]> {
  const directory = join(configDirectory(context.env), 'shares', cluster);
  const names = await readdir(directory).catch(() => []);
  const shares = names.filter((name) => name.endsWith(SHARE_ENDING)).toSorted();
  return shares.map((name) => join(directory, name));
}

/** The share files that were written. */
export interface WrittenShares {
  readonly header: string;
  readonly shares: readonly (NamedShare & { readonly file: string })[];
}

/**
 * Writes shares, readable by this user alone. Nothing in them is secret before their owners open
 * them; the mode only guards against sending all of them to one person by mistake.
 *
 * @throws CliError CLI_FILE_NOT_WRITTEN
 */
export async function writeShares(
  directory: string,
  header: RecoveryHeader,
  shares: readonly NamedShare[],
): Promise<WrittenShares> {
  await mkdir(directory, { recursive: true, mode: 0o700 }).catch(() => undefined);
  const named = shares.map((share) => ({
    ...share,
    // Owner names are DNS labels, so they are safe as file names.
    file: join(directory, `${share.owner}${SHARE_ENDING}`),
  }));
  for (const { file, jwe } of named) {
    await writeOutput({ path: file, content: `${jwe}\n`, mode: 0o600 });
  }
  const path = join(directory, HEADER_FILE);
  await writeOutput({ path, content: encodeRecoveryHeader(header), mode: 0o600 });
  return { header: path, shares: named };
}

/** One line for each share that was written. */
export function describeWritten(header: RecoveryHeader, { shares }: WrittenShares): string {
  const count = header.shares.length;
  const lines = shares.map(
    ({ owner, index, file }) =>
      `  share       ${owner}  ${index} of ${count}, ${header.threshold} needed  ${file}\n`,
  );
  return lines.join('');
}

/** The same as JSON. */
export function writtenToJson(
  header: RecoveryHeader,
  { shares, header: headerFile }: WrittenShares,
): NonNullable<Output['Set']['recovery']> {
  return {
    resharing: header.resharing,
    threshold: header.threshold,
    headerFile,
    shares: shares.map(({ owner, fingerprint, index, file }) => ({
      owner,
      fingerprint,
      index,
      file,
    })),
  };
}
