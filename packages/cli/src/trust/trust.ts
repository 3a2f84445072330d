/** Read-only commands trust the Coordinators listed in a manifest that the user has. */
import {
  ClientError,
  type Client,
  type ExpectedPart,
  type PinnedDeployment,
  type SettledDeployment,
  type VerifyReport,
} from '@witan/client';
import type { ValidatedManifest } from '@witan/manifest';
import { expectedApplication } from '../applications/expected.ts';
import { readManifestFile, parsePinned, type ManifestFile } from '../manifests/manifest-file.ts';
import type { ClusterOptions, CommandContext } from '../context.ts';
import { CliError } from '../errors.ts';
import { connect, expectationsOf, pinnedDeployment, unseenCluster } from './connect.ts';

export interface TrustOptions extends ClusterOptions {
  readonly manifest?: string;
}

/** A client and the expectations that it verifies the cluster against. */
export interface Trusted {
  readonly client: Client;
  /** The manifest that the user expects; absent where only the pinned one is known. */
  readonly expected: ValidatedManifest | undefined;
  /** Set if `expected` is an application file, which is only a part of the active manifest. */
  readonly application?: { readonly name: string; readonly part: ExpectedPart };
  /** For `--exact`: replaces the comparison with `expected` or `application`. */
  readonly exact?: ExpectedPart;
  /** For `--exact`: the differences that only earlier generations show. */
  readonly formerDifferences?: () => Promise<readonly string[]>;
  readonly pinned: PinnedDeployment | undefined;
}

/**
 * @param listed further Coordinators to accept
 * @throws CliError CLI_NOTHING_TO_TRUST; errors of the manifest
 */
export async function trusted(
  context: CommandContext,
  options: TrustOptions,
  listed: ValidatedManifest['coordinators'] = [],
): Promise<Trusted> {
  const file =
    options.manifest === undefined ? undefined : await readManifestFile(options.manifest);
  return await trustedWith(context, options, file, { listed });
}

/** As `trusted`, with a file that has been read. `onlyListed` leaves out the pinned builds. */
export async function trustedWith(
  context: CommandContext,
  options: TrustOptions,
  file: ManifestFile | undefined,
  {
    listed,
    onlyListed = false,
  }: { listed: ValidatedManifest['coordinators']; onlyListed?: boolean },
): Promise<Trusted> {
  const expected = file?.manifest;
  const unseen = expected && (await unseenCluster(context, options));
  const pinned = unseen === undefined ? await pinnedDeployment(context, options) : undefined;
  const known = pinned === undefined || onlyListed ? undefined : parsePinned(pinned.manifest);
  const coordinators = [
    ...(known?.coordinators ?? []),
    ...(expected?.coordinators ?? []),
    ...listed,
  ];
  if (coordinators.length === 0) {
    const message =
      'no trusted manifest is available; pass --manifest FILE, or select a cluster with --cluster';
    throw new CliError('CLI_NOTHING_TO_TRUST', message);
  }
  const held = pinned === undefined ? unseen && { clusterId: unseen } : expectationsOf(pinned);
  const client = await connect(context, options, coordinators, held);
  if (file?.application === undefined) return { client, expected, pinned };
  const part = expectedApplication(file.application, file.manifest, pinned !== undefined);
  return { client, expected, application: { name: file.application, part }, pinned };
}

/**
 * Runs `use` with a client of a verified cluster. Unless the cluster is pinned and no manifest is
 * expected, it must first pass the checks of `witan verify`.
 *
 * @throws CliError CLI_VERIFICATION_FAILED, CLI_NOTHING_TO_TRUST; ClientError
 */
export async function withVerified<Value>(
  context: CommandContext,
  options: TrustOptions,
  use: (client: Client, deployment: SettledDeployment) => Promise<Value>,
): Promise<Value> {
  const { client, expected, application, pinned } = await trusted(context, options);
  try {
    if (expected !== undefined || pinned === undefined)
      requireVerified(await client.verify(application?.part ?? expected));
    const deployment = await client.getDeployment();
    if (deployment.kind === 'founded') throw new ClientError('CLIENT_NO_MANIFEST');
    return await use(client, deployment);
  } finally {
    client.close();
  }
}

/** @throws CliError CLI_VERIFICATION_FAILED; ClientError CLIENT_UNREACHABLE if inconclusive */
export function requireVerified({ ok, checks, onlyUnreachable }: VerifyReport): void {
  if (ok) return;
  const failed = checks.filter(({ kind }) => kind === 'failed').map(({ name }) => name);
  const fields = { checks: failed.join(', ') };
  if (onlyUnreachable) throw new ClientError('CLIENT_UNREACHABLE', fields);
  throw new CliError('CLI_VERIFICATION_FAILED', 'a verification check failed', { fields });
}

/** Runs with a client of the cluster that the user trusts, and closes it. */
export async function withClient<Value>(
  context: CommandContext,
  options: TrustOptions,
  use: (client: Client) => Promise<Value>,
): Promise<Value> {
  const { client } = await trusted(context, options);
  try {
    return await use(client);
  } finally {
    client.close();
  }
}
