/** `witan dev up` and `witan dev down`. */
import { existsSync } from 'node:fs';
import { basename, resolve } from 'node:path';
import { forget, keptShares, remember, type CommandContext, type Output } from '@witan/cli';
import type { ReplicaStatus } from '@witan/client';
import { downCluster, refuseInterrupted, upCluster, type DevCluster } from '../cluster.ts';
import { DIRECTORY, TEE_CHOICES } from '../defaults.ts';
import { DevClusterError } from '../errors.ts';
import { waitForStatuses } from '../harness.ts';
import { readKept, removeKept, resumeCluster, type KeptCluster } from './kept.ts';
import { layoutOf, readClusterFile, type SlotState } from '../layout.ts';
import { isFree } from '../servers/ports.ts';

const PORT_MAX = 65_535;
const SLOT_COUNTS = ['1', '3', '5', '7'];
const START_TIMEOUT_MS = 30_000;
const SIMULATED = 'SIMULATED TEE: for development only.\n';
/** Bootstrap needs a single hardware type; the manifest admits the other. */
const MIXED_HINT =
  'Bootstrapped on SEV-SNP. After you set a manifest, you can move a replica to TDX:\n' +
  '  witan dev kill witan-0 && witan dev start witan-0 --tee tdx\n';

/** Options of `witan dev up`. */
export interface UpCommandOptions {
  readonly directory: string;
  readonly replicas?: string;
  readonly tee?: string;
  readonly keyBroker?: string;
  readonly json?: boolean;
}

/** Options of `witan dev down`. */
export interface DownCommandOptions {
  readonly directory: string;
  readonly keepFiles?: boolean;
  readonly json?: boolean;
}

/** Restarts the cluster stored in the directory, or starts a new one. */
export async function up(context: CommandContext, options: UpCommandOptions): Promise<void> {
  const slotCount = slotCountOf(options.replicas ?? '3');
  const tee = oneOf(TEE_CHOICES, options.tee ?? 'snp');
  const layout = layoutOf(options.directory);
  const kept = await readKept(layout);
  const start = {
    exitWithParent: false,
    keyBrokerPorts: await keyBrokerPorts(options.keyBroker, kept?.endpoints.length ?? slotCount),
    signal: context.signal,
    onProgress: (text: string) => {
      context.printer.note(`${text}\n`);
    },
  };
  if (kept === undefined) {
    const cluster = await upCluster({ ...start, tee, directory: options.directory, slotCount });
    await finishUp(context, options, cluster, startedText);
    return;
  }
  refuseOther(options, kept);
  context.printer.note('resuming the stopped cluster\n');
  const { cluster, isOtherBuild } = await resumeCluster(layout, kept, start);
  const describe: Describe = async (running, statuses) => {
    if (statuses.every(isLed)) return `${openText(running)}Stop with: witan dev down\n`;
    return await sealedText(context, running, statuses, isOtherBuild);
  };
  await finishUp(context, options, cluster, describe, kept.emptySlots);
}

/** @throws DevClusterError DEVCLUSTER_KEY_BROKER_PORT */
async function keyBrokerPorts(first: string | undefined, count: number): Promise<number[]> {
  if (first === undefined) return [];
  const ports = Array.from({ length: count }, (_, index) => Number(first) + index);
  for (const port of ports) {
    if (/^[1-9]\d*$/.test(first) && port <= PORT_MAX && (await isFree(port))) continue;
    const fields = { expected: `the first of ${count} free ports`, found: first.slice(0, 32) };
    throw new DevClusterError('DEVCLUSTER_KEY_BROKER_PORT', { fields });
  }
  return ports;
}

type Describe = (
  cluster: DevCluster,
  statuses: readonly ReplicaStatus[],
) => string | Promise<string>;

/** Waits until the cluster is serving or needs its owners, and reports which. */
async function finishUp(
  { printer, signal, ...context }: CommandContext,
  options: UpCommandOptions,
  cluster: DevCluster,
  describe: Describe,
  emptySlots: readonly string[] = [],
): Promise<void> {
  try {
    printer.note('waiting for the replicas to attest each other\n');
    const statuses = await waitForStatuses(
      cluster,
      'a cluster that has a leader or is sealed',
      (all) =>
        all.length === cluster.slots.length && (all.every(isLed) || isSealed(all, emptySlots)),
      START_TIMEOUT_MS,
      signal,
    );
    const clusterId = statuses.map(clusterOf).find((id) => id !== '') ?? '';
    const named = { name: contextOf(options.directory), endpoints: cluster.endpoints };
    const met = { ...named, cluster: clusterId, isCurrent: true };
    await remember({ printer, signal, ...context }, {}, met);
    const { referenceValues, directory } = cluster.layout;
    printer.result<'DevUp'>(
      {
        ok: true,
        simulated: true,
        directory,
        endpoints: cluster.endpoints,
        referenceValues,
        clusterId,
        waitsForOwners: !statuses.every(isLed),
        slots: cluster.slots.map((state) => pick(state)),
      },
      await describe(cluster, statuses),
    );
  } catch (error) {
    await cluster.shutdown().catch(() => undefined);
    refuseInterrupted(signal);
    throw error;
  } finally {
    cluster.tee.close();
  }
}

function isLed({ leader }: ReplicaStatus): boolean {
  return leader !== '';
}

/** Whether a replica has found sealed state and knows whose shares unseal it. */
function waitsForOwners({ phase, recovery }: ReplicaStatus): boolean {
  return phase === 'sealed' && (recovery?.shares.threshold ?? 0) > 0;
}

/** A replica whose disk is lost has no sealed state, and waits for the recovery of the others. */
function isSealed(statuses: readonly ReplicaStatus[], emptySlots: readonly string[]): boolean {
  const withState = statuses.filter(({ slot }) => !emptySlots.includes(slot));
  return withState.length > 0 && withState.every(waitsForOwners);
}

function clusterOf({ clusterId, recovery }: ReplicaStatus): string {
  return clusterId === '' ? (recovery?.clusterId ?? '') : clusterId;
}

function startedText(cluster: DevCluster): string {
  const values = cluster.layout.referenceValues;
  return (
    `Started a cluster of ${cluster.slots.length}. ${SIMULATED}` +
    places(cluster) +
    `Next: witan generate -f FILES --owner PUBLIC_KEY --reference-values ${values}\n` +
    'Stop with: witan dev down\n' +
    (cluster.teeChoice === 'mixed' ? MIXED_HINT : '')
  );
}

function openText(cluster: DevCluster): string {
  const count = cluster.slots.length;
  return `Resumed a cluster of ${count}. ${SIMULATED}${places(cluster)}`;
}

function places({ endpoints, layout, slots }: DevCluster): string {
  const keyBroker = slots[0]?.keyBroker?.replace('127.0.0.1', 'localhost');
  return (
    `  endpoints         ${endpoints.join(',')}\n` +
    (keyBroker === undefined ? '' : `  key broker        ${keyBroker}\n`) +
    `  reference values  ${layout.referenceValues}\n`
  );
}

/**
 * The next steps for a sealed cluster. The simulated hardware stores no cluster key and `dev up`
 * creates no owner key, so owners always take the last step.
 */
async function sealedText(
  context: CommandContext,
  cluster: DevCluster,
  statuses: readonly ReplicaStatus[],
  isOtherBuild: boolean,
): Promise<string> {
  const threshold = Math.max(...statuses.map(({ recovery }) => recovery?.shares.threshold ?? 0));
  const id = statuses.map(clusterOf).find((one) => one !== '') ?? '';
  const shares = await keptShares(context, id);
  const owners = threshold === 1 ? 'one owner' : `${threshold} owners`;
  const more = isOtherBuild ? ' --manifest made/manifest.json --owner-key OWNER.key.pem' : '';
  const recover = (shares.length === 0 ? ['OWNER.share.jwe'] : shares).map(
    (file) => `  witan recover --share ${file} --key ${keyNameOf(file)}${more}\n`,
  );
  const build = isOtherBuild
    ? 'A different build of Witan ran here before, so the owners must approve a new manifest.\n' +
      'Generate it with the reference values above: witan generate --keep MANIFEST -f FILES\n'
    : '';
  return (
    `Resumed a cluster of ${cluster.slots.length} from its disks. ${SIMULATED}` +
    places(cluster) +
    `The cluster is sealed. Unsealing it requires the recovery share of ${owners}.\n` +
    `${describeEmpty(statuses)}${build}Next:\n${recover.join('')}`
  );
}

function describeEmpty(statuses: readonly ReplicaStatus[]): string {
  const slots = statuses.filter((one) => !waitsForOwners(one)).map(({ slot }) => slot);
  if (slots.length === 0) return '';
  const advice = 'To give up a lost disk, add --accept-missing SLOT.';
  return `No sealed state on ${slots.join(', ')}. ${advice}\n`;
}

/** `…/alice.share.jwe` is decrypted with `alice.key.pem`, wherever the owner keeps it. */
function keyNameOf(share: string): string {
  return `${basename(share, '.share.jwe')}.key.pem`;
}

/** @throws DevClusterError DEVCLUSTER_KEPT_DIFFERS */
function refuseOther(options: UpCommandOptions, { endpoints, tee }: KeptCluster): void {
  const asked = [
    ['--replicas', options.replicas, String(endpoints.length)],
    ['--tee', options.tee, tee],
  ] as const;
  for (const [option, found, expected] of asked) {
    if (found === undefined || found === expected) continue;
    const fields = { option, expected, found };
    throw new DevClusterError('DEVCLUSTER_KEPT_DIFFERS', { fields });
  }
}

/** Clusters in different directories get different context names. */
function contextOf(directory: string): string {
  return directory === DIRECTORY ? 'dev' : `dev-${basename(resolve(directory))}`;
}

/** Stops the cluster, and removes its context unless its files are kept. */
export async function down(context: CommandContext, options: DownCommandOptions): Promise<void> {
  const layout = layoutOf(options.directory);
  const isKept = options.keepFiles === true;
  const removed = isKept || existsSync(layout.state) ? undefined : await removeKept(layout);
  const endpoints = removed ?? (await readClusterFile(layout)).slots.map(({ address }) => address);
  if (removed === undefined) await downCluster(options.directory, isKept);
  if (!isKept) await forget(context, endpoints);
  const { directory } = layout;
  const next = isKept ? 'Its files are kept. Start it again with: witan dev up\n' : '';
  context.printer.result<'DevDown'>({ ok: true, directory }, `Stopped. ${directory}\n${next}`);
}

/** @throws DevClusterError DEVCLUSTER_SLOT_UNKNOWN */
export function slotCountOf(text: string): number {
  if (SLOT_COUNTS.includes(text)) return Number(text);
  const fields = { expected: SLOT_COUNTS.join(', '), found: text.slice(0, 32) };
  throw new DevClusterError('DEVCLUSTER_SLOT_UNKNOWN', 'unsupported number of slots', { fields });
}

/** @throws DevClusterError DEVCLUSTER_TEE_UNKNOWN */
export function oneOf<Kind extends string>(kinds: readonly Kind[], found: string): Kind {
  const kind = kinds.find((known) => known === found);
  if (kind !== undefined) return kind;
  const fields = { expected: kinds.join(', '), found: found.slice(0, 32) };
  throw new DevClusterError('DEVCLUSTER_TEE_UNKNOWN', { fields });
}

function pick({ slot, address, pid, tee }: SlotState): Output['DevUp']['slots'][number] {
  return { slot, address, pid, tee };
}
