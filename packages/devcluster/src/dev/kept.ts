/**
 * Restarts a stopped cluster from its directory, with the same simulated hardware, addresses and
 * disks. Disks restore neither votes nor keys (I2, I4), so the cluster stays sealed until owners
 * submit their shares.
 */
import { readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { JsonField, type JsonFields, type RefuseJson } from '@witan/core';
import {
  DevCluster,
  refuseSecond,
  slotsAt,
  startAll,
  withHardware,
  type StartOptions,
} from '../cluster.ts';
import { TEE_CHOICES } from '../defaults.ts';
import { DevClusterError } from '../errors.ts';
import type { Layout } from '../layout.ts';
import {
  acceptedTees,
  configured,
  coordinatorValuesOf,
  writeReferenceValues,
  type TeeChoice,
} from '../reference-values.ts';
import { isFree } from '../servers/ports.ts';

/** A stopped cluster with state on its disks. */
export interface KeptCluster {
  readonly endpoints: readonly string[];
  readonly tee: TeeChoice;
  /** Slots without state, for example after the loss of a disk. */
  readonly emptySlots: readonly string[];
}

/** Files that a Coordinator creates before it has any state. */
const LOCKS: readonly string[] = ['lock', 'lock.kernel'];
const SLOTS_MAX = 7;

/**
 * Reads a stopped cluster; undefined if no slot has state on disk.
 * @throws DevClusterError DEVCLUSTER_EXISTS, DEVCLUSTER_FILES_INCOMPLETE
 */
export async function readKept(layout: Layout): Promise<KeptCluster | undefined> {
  await refuseSecond(layout);
  const withState = await slotsWithState(layout);
  if (withState.length === 0) return undefined;
  const keys = ['hierarchy.json', 'tdx-hierarchy.json'].map((name) => join(layout.tee, name));
  const missing = [...keys, layout.initdata, layout.referenceValues].filter(
    (path) => !existsSync(path),
  );
  if (missing.length > 0) throw incomplete(layout, 'these files', `no ${missing.join(', ')}`);
  const values = await readValues(layout);
  const tees = values
    .field('coordinators')
    .list(1, Number.MAX_SAFE_INTEGER)
    .map((entry) => entry.object().field('tee').string());
  const endpoints = endpointsIn(values);
  const slots = endpoints.map((_, index) => `witan-${index}`);
  return {
    endpoints,
    emptySlots: slots.filter((slot) => !withState.includes(slot)),
    tee: TEE_CHOICES.find((one) => acceptedTees(one).join() === [...new Set(tees)].join()) ?? 'snp',
  };
}

function endpointsIn(values: JsonFields): readonly string[] {
  const endpoints = values.field('coordinatorEndpoints').list(1, SLOTS_MAX);
  return endpoints.map((endpoint) => endpoint.string());
}

/**
 * Removes a stopped cluster's files.
 * @returns its recorded addresses; undefined if the directory holds no cluster
 */
export async function removeKept(layout: Layout): Promise<readonly string[] | undefined> {
  if (!existsSync(layout.initdata) && (await slotsWithState(layout)).length === 0) return undefined;
  const endpoints = await readValues(layout).then(endpointsIn, () => []);
  await rm(layout.directory, { recursive: true, force: true });
  return endpoints;
}

/** A cluster that runs again. */
export interface Resumed {
  readonly cluster: DevCluster;
  /** Whether the Coordinators are measured differently from those that the files were made for. */
  readonly isOtherBuild: boolean;
}

/**
 * Starts all slots of a stopped cluster.
 *
 * @throws DevClusterError DEVCLUSTER_PORT_TAKEN, before anything was started
 */
export async function resumeCluster(
  layout: Layout,
  kept: KeptCluster,
  options: StartOptions,
): Promise<Resumed> {
  const places = kept.endpoints.map((address) => ({ address, listen: address }));
  for (const [index, { address }] of places.entries()) await refuseTaken(index, address);
  let isOtherBuild = false;
  const cluster = await withHardware(layout, options, async (client, teeSimPid) => {
    const { tee } = kept;
    const slots = slotsAt(places, tee, options.keyBrokerPorts);
    const resumed = new DevCluster(layout, client, { teeSimPid, tee, slots });
    isOtherBuild = await listBuild(resumed);
    await startAll(resumed, options);
    return resumed;
  });
  return { cluster, isOtherBuild };
}

/**
 * Adds this build's Coordinators to the reference values, as in any upgrade, so that a manifest can
 * list both builds.
 * @returns whether they were added
 */
async function listBuild(cluster: DevCluster): Promise<boolean> {
  const { layout, tee: client, teeChoice: choice, endpoints } = cluster;
  const initdata = await readFile(layout.initdata, 'utf8');
  const values = await coordinatorValuesOf(client, choice);
  const now = configured(values, acceptedTees(choice), initdata);
  const text = await readFile(layout.referenceValues, 'utf8');
  const { coordinators: before } = JSON.parse(text) as { readonly coordinators: object[] };
  const known = new Set(before.map((entry) => JSON.stringify(entry)));
  if (now.every((entry) => known.has(JSON.stringify(entry)))) return false;
  await writeReferenceValues(layout, client, {
    choice,
    initdata: [initdata],
    endpoints,
    workloadPrograms: ['initializer'],
    coordinator: 'coordinator',
  });
  const written = JSON.parse(await readFile(layout.referenceValues, 'utf8')) as object;
  const both = { ...written, coordinators: [...before, ...now] };
  await writeFile(layout.referenceValues, `${JSON.stringify(both, null, 2)}\n`);
  return true;
}

async function slotsWithState(layout: Layout): Promise<readonly string[]> {
  const found: string[] = [];
  const slots = await readdir(join(layout.directory, 'slots')).catch(() => []);
  for (const slot of slots) {
    const files = await readdir(layout.data(slot)).catch(() => []);
    if (files.some((name) => !LOCKS.includes(name))) found.push(slot);
  }
  return found;
}

async function refuseTaken(index: number, address: string): Promise<void> {
  if (await isFree(Number(address.slice(address.lastIndexOf(':') + 1)))) return;
  const fields = { slot: `witan-${index}`, address };
  throw new DevClusterError('DEVCLUSTER_PORT_TAKEN', { fields });
}

/** @throws DevClusterError DEVCLUSTER_FILES_INCOMPLETE */
async function readValues(layout: Layout): Promise<JsonFields> {
  const { referenceValues: file } = layout;
  let parsed: unknown;
  try {
    parsed = JSON.parse(await readFile(file, 'utf8'));
  } catch (cause) {
    throw incomplete(layout, 'JSON', file, cause);
  }
  const refuse: RefuseJson = ({ path, expected }) =>
    incomplete(layout, `${path === '' ? 'the document' : path}: ${expected}`, file);
  return new JsonField(parsed, '', refuse).object();
}

function incomplete(
  { directory }: Layout,
  expected: string,
  found: string,
  cause?: unknown,
): DevClusterError {
  const fields = { directory, expected, found };
  return new DevClusterError('DEVCLUSTER_FILES_INCOMPLETE', { fields, cause });
}
