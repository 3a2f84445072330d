/**
 * The public file from which a machine without state trusts a cluster: a pinned record whose
 * manifest has only the owners and Coordinators. See docs/deploy/deploy-keys.md.
 */
import type { ReferenceValues } from '@witan/attestation';
import { ClientError, decodeRecord, encodeRecord, memoryFloorStore } from '@witan/client';
import type { Client, FloorStore, PinnedDeployment } from '@witan/client';
import { CodedError, utf8 } from '@witan/core';
import { nodeCrypto } from '@witan/keys';
import { compareToFloor, transitionHash } from '@witan/manifest';
import { contentsOf } from '../applications/parts.ts';
import type { ClusterOptions, CommandContext } from '../context.ts';
import { CliError } from '../errors.ts';
import { readNormalized, refuseExisting, writeOutput } from '../files.ts';
import { parseAccepted, parsePinned } from '../manifests/manifest-file.ts';
import { SIMULATED_WARNING } from '../output/printer.ts';
import { STANDARD_STREAM } from '../stdio/streams.ts';
import { connect, expectationsOf, storeOf, verifiedCluster } from './connect.ts';
import { withVerified } from './trust.ts';
import { findTarget } from '../contexts/find.ts';

/** Writes the file for the selected cluster. @throws CliError, ClientError */
export async function exportCluster(
  context: CommandContext,
  { manifest: _outdated, ...options }: ClusterOptions & { readonly manifest?: string },
  path: string,
): Promise<PinnedDeployment> {
  const id = await withVerified(context, options, (_, now) => Promise.resolve(now.clusterId));
  const pinned = await verifiedCluster(storeOf(context, options), id);
  const { log: _log, verified: _verified, ...anchors } = pinned;
  const { deployers: _deployers, ...settings } = contentsOf({ bytes: pinned.manifest }).settings;
  const { endpoints } = await findTarget(context, options);
  const file = {
    ...anchors,
    manifest: utf8(JSON.stringify({ ...settings, workloads: {} })),
    hasOlderManifest: true,
    endpoints: endpoints.map((one) => context.kubernetes.resolved(one)),
  } as const;
  await writeOutput({ path, content: encodeRecord(file) });
  return file;
}

/** Only a cluster file may be overwritten. @throws CliError */
export async function refuseOtherFile(path: string): Promise<void> {
  if (path !== STANDARD_STREAM) await readClusterFile(path).catch(() => refuseExisting([path]));
}

/** @throws CliError CLI_FILE_UNREADABLE */
export async function readClusterFile(path: string): Promise<PinnedDeployment> {
  const bytes = await readNormalized(path, 'cluster file');
  try {
    const file = decodeRecord(bytes, path);
    parsePinned(file.manifest);
    return file;
  } catch (error) {
    if (!(error instanceof CodedError)) throw error;
    const found = error.cause instanceof TypeError ? error.cause.message : 'other contents';
    const fields = { path, expected: 'a file from witan context export', found };
    throw new CliError('CLI_FILE_UNREADABLE', 'the cluster file cannot be read', { fields });
  }
}

/**
 * Pins the cluster, if it passes both the file and what this machine has verified before (I6).
 *
 * @param claimed the Coordinators according to the host, for a file from before an upgrade
 * @throws ClientError; CliError CLI_CLUSTER_FILE_OUTDATED
 */
export async function pinCluster(
  context: CommandContext,
  options: ClusterOptions,
  file: PinnedDeployment,
  claimed: () => Promise<readonly ReferenceValues[]>,
): Promise<void> {
  const store = storeOf(context, options);
  const stored = await store.load(file.clusterId);
  // An old file must not bring back a build or an owner that this machine has seen removed (I15).
  const isFileNewer =
    stored === undefined || compareToFloor(file.floor, stored.floor).kind === 'ok';
  const newest = isFileNewer ? file : stored;
  // After an upgrade, the first attempt refuses every replica, which is no cause for alarm.
  let notes: string[] = [];
  const printer = { ...context.printer, note: (text: string) => void notes.push(text) };
  const open = (builds: readonly ReferenceValues[], known: PinnedDeployment, into?: FloorStore) =>
    connect(
      { ...context, printer },
      options,
      builds,
      expectationsOf(known),
      into ?? memoryFloorStore(),
    );
  const pin = async (builds: readonly ReferenceValues[]): Promise<void> => {
    if (stored !== undefined) await (await open(builds, file)).getDeployment();
    const now = await (await open(builds, stored ?? file, store)).getDeployment();
    if (now.kind === 'founded') throw new ClientError('CLIENT_NO_MANIFEST');
    if (now.simulated) context.printer.note(SIMULATED_WARNING);
  };
  try {
    await pin(parsePinned(newest.manifest).coordinators);
  } catch (cause) {
    if (!(cause instanceof ClientError) || cause.code !== 'CLIENT_COORDINATOR_REFUSED') throw cause;
    notes = [];
    const builds = await claimed();
    const approved = builds.length > 0 && (await approvedSince(await open(builds, newest), newest));
    if (!approved) throw new CliError('CLI_CLUSTER_FILE_OUTDATED', { cause });
    await pin(approved);
    notes.push('The owners have replaced the Coordinators. Renew the file: witan context export\n');
  } finally {
    for (const text of notes) context.printer.note(text);
  }
}

/** The client's peer is untrusted, so only the owners' signatures count (I12). */
async function approvedSince(
  client: Client,
  { floor, manifest }: PinnedDeployment,
): Promise<readonly ReferenceValues[] | undefined> {
  const { transitions } = (await client.getHistory()).history;
  const start = transitions.find(({ generation }) => generation === floor.generation);
  if (!start || transitionHash(start, nodeCrypto) !== floor.transitionHash) return undefined;
  return (await client.getApprovedSuccessor(start, parseAccepted(manifest))).coordinators;
}
