/** Finds the endpoints and the pinned state of a cluster, and creates a client for it. */
import { stat } from 'node:fs/promises';
import type { ReferenceValues } from '@witan/attestation';
import {
  createClient,
  fileFloorStore,
  type Client,
  type ClientEvent,
  type ClientOptions,
  type Expectations,
  type FloorStore,
  type PinnedDeployment,
} from '@witan/client';
import { clusterId, type ClusterId } from '@witan/core';
import { systemClock } from '@witan/keys';
import { readManifest } from '../manifests/manifest-file.ts';
import { findTarget, settingsDirectory } from '../contexts/find.ts';
import { attemptNotes } from '../output/attempt-notes.ts';
import { tellOutage } from '../output/outage.ts';
import { nearestNames, unknownName } from '../unknown-name.ts';
import { timeoutMsOf, type ClusterOptions, type CommandContext } from '../context.ts';
import { warningText } from '../output/warning-text.ts';

/** @throws CliError CLI_NO_ENDPOINT, CLI_CONTEXT_UNKNOWN, and those of kubectl */
export async function endpointsOf(
  context: CommandContext,
  options: ClusterOptions,
): Promise<readonly string[]> {
  const { endpoints } = await findTarget(context, options);
  return await endpointsBehind(context, endpoints);
}

async function endpointsBehind(
  { kubernetes }: CommandContext,
  endpoints: readonly string[],
): Promise<readonly string[]> {
  return (await Promise.all(endpoints.map((one) => kubernetes.endpointsBehind(one)))).flat();
}

export function storeOf(context: CommandContext, options: ClusterOptions): FloorStore {
  return fileFloorStore(settingsDirectory(context, options));
}

/**
 * Selects the pinned deployment: the one that `--cluster` names, else the context's, else the only
 * one seen at one of the endpoints, else the only one pinned. `--cluster new` selects none.
 * @throws IdError; CliError CLI_CLUSTER_UNKNOWN, CLI_NO_ENDPOINT
 */
export async function pinnedDeployment(
  context: CommandContext,
  options: ClusterOptions,
): Promise<PinnedDeployment | undefined> {
  if (options.cluster === 'new') return undefined;
  const found =
    options.cluster === undefined
      ? await pinnedBefore(context, options)
      : await verifiedCluster(storeOf(context, options), options.cluster);
  context.pinned.cluster = found;
  return found;
}

/** The ID that `--cluster` gives. @throws IdError */
export function namedCluster({ cluster }: ClusterOptions): ClusterId | undefined {
  return cluster === undefined || cluster === 'new' ? undefined : clusterId(cluster);
}

/** The cluster that `--cluster` or the context names, if this machine has not verified it yet. */
export async function unseenCluster(
  context: CommandContext,
  options: ClusterOptions,
): Promise<ClusterId | undefined> {
  const id = options.cluster ?? (await findTarget(context, options)).context?.cluster;
  // `pinnedDeployment` reports a malformed ID, and suggests the known ones.
  if (id === undefined || !/^[0-9a-f]{64}$/.test(id)) return undefined;
  return (await storeOf(context, options).load(clusterId(id))) ? undefined : clusterId(id);
}

/** Whether the options select no verified cluster. @throws as `pinnedDeployment` */
export async function isFirstContact(
  context: CommandContext,
  options: ClusterOptions,
): Promise<boolean> {
  return (
    (await unseenCluster(context, options)) !== undefined ||
    (await pinnedDeployment(context, options)) === undefined
  );
}

async function pinnedBefore(
  context: CommandContext,
  options: ClusterOptions,
): Promise<PinnedDeployment | undefined> {
  const target = await findTarget(context, options);
  const store = storeOf(context, options);
  // The context names a cluster, so do not fall back to another verified one.
  if (target.context?.cluster !== undefined)
    return await store.load(clusterId(target.context.cluster));
  const all = await store.list();
  const asked = await endpointsBehind(context, target.endpoints);
  const met = all.filter(({ endpoints }) => endpoints.some((one) => asked.includes(one)));
  const candidates = met.length > 0 ? met : all;
  return candidates.length === 1 ? candidates[0] : undefined;
}

/**
 * Looks up a previously verified cluster by id.
 * @throws CliError CLI_CLUSTER_UNKNOWN listing the known ids; IdError; ClientError
 */
export async function verifiedCluster(store: FloorStore, id: string): Promise<PinnedDeployment> {
  const known = (await store.list()).map((one) => String(one.clusterId));
  // Treat an id of the wrong length as a typo if it is close to a known one.
  const isMisspelt = !known.includes(id) && nearestNames(id, known).length > 0;
  const pinned = isMisspelt ? undefined : await store.load(clusterId(id));
  if (pinned !== undefined) return pinned;
  const message = 'the configuration directory has no verified cluster with this id';
  throw unknownName('CLI_CLUSTER_UNKNOWN', message, { found: id, known });
}

/** The expectations that a pinned deployment is verified against. */
export function expectationsOf(pinned: PinnedDeployment): Expectations {
  const { clusterId: id, rootCertificate, historyPublicKey, floor, recovery, log } = pinned;
  const { formerHistoryKeys } = pinned;
  const newest = {
    ...(recovery && { recovery }),
    ...(log && { log }),
    ...(formerHistoryKeys && { formerHistoryKeys }),
  };
  return { clusterId: id, rootCertificate, historyPublicKey, floor, ...newest };
}

/** With no cluster verified yet, only one that the pods of `--manifest` accept is trusted (I12). */
async function firstContact(
  options: ClusterOptions & { readonly manifest?: unknown; readonly initdata?: readonly string[] },
): Promise<Pick<ClientOptions, 'firstOwners'>> {
  const { manifest, initdata } = options;
  // A pipe, as from the shell's <(…), cannot be read a second time.
  if (typeof manifest !== 'string') return {};
  if (manifest !== '-' && !(await stat(manifest)).isFile()) return {};
  const { bindingsOf } = await import('./binding-files.ts');
  const bindings = await bindingsOf(await readManifest(manifest), { manifest, initdata });
  const firstOwners = [...bindings.values()].find((one) => one.firstOwners)?.firstOwners;
  return firstOwners === undefined ? {} : { firstOwners };
}

/**
 * Makes a client that reports what it does on standard error.
 *
 * @param store where it pins the cluster; default: the configuration directory
 */
export async function connect(
  context: CommandContext,
  options: ClusterOptions,
  coordinators: readonly ReferenceValues[],
  expected?: Expectations,
  store: FloorStore = storeOf(context, options),
): Promise<Client> {
  const { developmentRootsOf, endorsementSettings, openEndorsements } =
    await import('@witan/evidence');
  // Coordinators send their endorsements; other sources are used only if configured.
  const { source } = openEndorsements({
    settings: endorsementSettings({ endorsements: options.endorsements }, context.env),
    profile: 'development',
    developmentRoots: developmentRootsOf(coordinators),
    clock: systemClock,
    onEvent: (event) => {
      if ('error' in event) context.printer.note(`${event.key}: ${warningText(event.error)}\n`);
    },
  });
  const note = (text: string): void => {
    context.printer.note(text);
  };
  const tell = attemptNotes(note);
  const clientOptions = {
    endpoints: await endpointsOf(context, options),
    locate: (endpoint: string) => context.kubernetes.locate(endpoint),
    coordinators,
    ...(source === undefined ? {} : { endorsements: source }),
    store,
    timeoutMs: timeoutMsOf(options),
    signal: context.signal,
    ...(expected === undefined ? await firstContact(options) : { expected }),
    onEvent: (event: ClientEvent) => {
      if (event.kind === 'attempt-failed') context.kubernetes.failed(event.endpoint, event.error);
      // The command itself reports these failures when it times out.
      if (event.kind === 'slow') {
        const opened = context.kubernetes.tunnelsOpened();
        tellOutage(note, clientOptions, event.ended, opened).catch(() => undefined);
      } else tell(event);
    },
  };
  const client = createClient(clientOptions);
  context.clients?.push(client);
  return client;
}
