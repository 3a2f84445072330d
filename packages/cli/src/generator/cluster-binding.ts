/**
 * Chooses the measured settings by which pods recognize their cluster and the Coordinator builds
 * that its owners approve (I12). Nothing is contacted.
 *
 * Pods of a first manifest get its owners. An update keeps the binding of the pods that run, so
 * that they need not restart, unless that would leave power with former owners.
 */
import { ClientError, type PinnedDeployment } from '@witan/client';
import { bytesEqual, utf8 } from '@witan/core';
import { certificatePem } from '@witan/keys';
import type { CoordinatorSettings, TransformedDeployment } from '@witan/kubernetes';
import type { FirstOwnersJson } from '@witan/manifest';
import { bindingsOf } from '../trust/binding-files.ts';
import type { CommandContext } from '../context.ts';
import { missingOption, wrongOption } from '../errors.ts';
import { exists } from '../files.ts';
import type { FormerManifest } from '../manifests/former-manifest.ts';
import { firstOwnersOf, type Ownership } from '../manifests/ownership.ts';
import { parseStored } from '../manifests/manifest-file.ts';
import { storeOf, verifiedCluster } from '../trust/connect.ts';

/** Options of `generate` that choose the binding. */
export interface BindingOptions {
  /** Id of a verified cluster. */
  readonly pinCluster?: string;
  /** Id of a cluster that has no manifest yet. */
  readonly newCluster?: string;
  readonly anyCluster?: boolean;
  /** Measures the kept manifest's place in the history, and its owners. */
  readonly refuseRetired?: boolean;
  /** Replaces the binding of the running pods, if a deployer may have chosen that. */
  readonly carriedBinding?: BindingSettings;
  readonly keep?: string;
  readonly configDir?: string;
}

/** The binding as it is measured. */
export type BindingSettings = Pick<
  CoordinatorSettings,
  | 'firstOwners'
  | 'clusterId'
  | 'rootCertificatePem'
  | 'approvers'
  | 'checkpoint'
  | 'checkpointEpoch'
>;

/** A binding, with what the user has to know about it. */
export interface ChosenBinding {
  readonly settings: BindingSettings;
  readonly warnings: readonly string[];
}

/** The deployment that is being generated. */
export interface BindingInput {
  readonly ownership: Ownership;
  readonly former: FormerManifest | undefined;
  /** Output directory, which may hold the initdata of an earlier run. */
  readonly out: string;
  readonly transform: (settings: BindingSettings) => TransformedDeployment;
}

const UNBOUND = "pods accept any genuine cluster, including one of the host's";
const RETIRED =
  'new pods accept Coordinator builds that earlier manifests listed; run witan verify, then give ' +
  '--refuse-retired';

/** @throws CliError CLI_USAGE, CLI_CLUSTER_UNKNOWN */
export async function chooseBinding(
  context: CommandContext,
  options: BindingOptions,
  input: BindingInput,
): Promise<ChosenBinding> {
  const { anyCluster, newCluster, pinCluster, refuseRetired = false } = options;
  const former = anyCluster === true || newCluster !== undefined ? undefined : input.former;
  if (refuseRetired && former === undefined) {
    const expected = '--keep with the active manifest of a verified cluster';
    throw missingOption({ option: '--refuse-retired', expected, found: 'none' });
  }
  const running =
    former && (options.carriedBinding ?? (await runningBinding(options, former, input.out)));
  // The approvals of another cluster's owners prove nothing about the one to pin.
  const isMoved = pinCluster !== undefined && (running?.clusterId ?? pinCluster) !== pinCluster;
  const carried = isMoved ? undefined : running;
  const { owners, thresholds } = input.ownership;
  const current = former
    ? firstOwnersOf(former.owners, former.updateThreshold)
    : firstOwnersOf(owners, thresholds.updateThreshold);
  const approvers = anyCluster === true ? undefined : (carried?.approvers ?? current);
  const builds = {
    ...(approvers && { approvers }),
    ...(carried?.checkpoint && { checkpoint: carried.checkpoint }),
    ...(carried?.checkpointEpoch !== undefined && { checkpointEpoch: carried.checkpointEpoch }),
  };
  const transform = (own: BindingSettings): TransformedDeployment =>
    input.transform({ ...own, ...builds });
  const chosen = await chooseCluster(context, options, { ...input, transform }, running);
  const settings = { ...chosen.settings, ...builds };
  if (former === undefined || current === undefined) return { ...chosen, settings };
  // Pods that had their builds measured in must not begin to accept earlier ones (I13).
  const isUnchanged = (): boolean =>
    carried?.approvers !== undefined || isRunning(transform(settings), former);
  if (!refuseRetired && isUnchanged()) return { ...chosen, settings };
  const cluster = await clusterWith(context, options, utf8(former.text), settings.clusterId);
  if (cluster !== undefined) {
    const { generation, transitionHash, epoch } = cluster.anchor ?? cluster.floor;
    const checkpoint = { generation, transitionHash };
    return {
      settings: {
        ...settings,
        ...pinOf(cluster),
        approvers: current,
        checkpoint,
        checkpointEpoch: epoch,
      },
      warnings: [],
    };
  }
  if (!refuseRetired) return { settings, warnings: [...chosen.warnings, RETIRED] };
  const expected = 'a manifest in --keep that witan verify has last seen active';
  throw wrongOption({ option: '--refuse-retired', expected, found: 'another manifest' });
}

/** The binding of the pods in the kept manifest, if their initdata is found. */
async function runningBinding(
  { keep }: BindingOptions,
  { text, workloads: own }: FormerManifest,
  out: string,
): Promise<BindingSettings | undefined> {
  const where = { manifest: keep, initdata: (await exists(out)) ? [out] : [] };
  // A new application may be about to adopt the workloads that have none.
  const isNew = Object.keys(own).length === 0;
  const running = [...parseStored(utf8(text)).workloads].filter(([name, { application }]) =>
    isNew ? application === undefined : Object.hasOwn(own, name),
  );
  const bindings = await bindingsOf({ workloads: new Map(running) }, where);
  return [...bindings.values()].find(({ kind }) => kind !== 'none')?.json;
}

/** Without their initdata, a digest in the manifest can still show that running pods have it. */
function isRunning({ workloads }: TransformedDeployment, { text }: FormerManifest): boolean {
  return workloads.some(({ hostData }) => text.includes(hostData));
}

async function chooseCluster(
  context: CommandContext,
  options: BindingOptions,
  input: BindingInput,
  running: BindingSettings | undefined,
): Promise<ChosenBinding> {
  const { pinCluster, newCluster, anyCluster } = options;
  if (anyCluster === true && pinCluster !== undefined) {
    throw wrongOption({ option: '--any-cluster', expected: 'no --pin-cluster', found: 'both' });
  }
  if (anyCluster === true) return { settings: {}, warnings: [`--any-cluster: ${UNBOUND}`] };
  if (pinCluster !== undefined) {
    const cluster = await verifiedCluster(storeOf(context, options), pinCluster);
    return { settings: pinOf(cluster), warnings: [] };
  }
  const { ownership, former } = input;
  const owners = firstOwnersOf(ownership.owners, ownership.thresholds.updateThreshold);
  if (newCluster !== undefined) {
    if (!/^[0-9a-f]{64}$/.test(newCluster)) {
      throw wrongOption({ option: '--new-cluster', expected: '64 hex digits', found: newCluster });
    }
    const { settings, warnings } = byOwners(owners);
    return { settings: { ...settings, clusterId: newCluster }, warnings };
  }
  if (former === undefined) return byOwners(owners);
  return await forUpdate(context, options, { ...input, former, carried: running }, owners);
}

async function forUpdate(
  context: CommandContext,
  options: BindingOptions,
  input: BindingInput & {
    readonly former: FormerManifest;
    readonly carried: BindingSettings | undefined;
  },
  owners: FirstOwnersJson | undefined,
): Promise<ChosenBinding> {
  const { former, carried, transform } = input;
  const isPinned = (carried?.clusterId ?? carried?.rootCertificatePem) !== undefined;
  if (carried !== undefined && isPinned) return { settings: carried, warnings: [] };
  const first = carried?.firstOwners ?? firstOwnersOf(former.owners, former.updateThreshold);
  const chosen = byOwners(first);
  const isCurrent = first !== undefined && owners !== undefined && hasNoMorePower(first, owners);
  if (isCurrent && carried !== undefined) return chosen;
  const cluster = await clusterWith(context, options, utf8(former.text));
  if (isCurrent && isRunning(transform(chosen.settings), former)) return chosen;
  // A pin that nobody asked for only adds to what the running pods demand.
  if (cluster !== undefined) return { settings: { ...carried, ...pinOf(cluster) }, warnings: [] };
  if (first === undefined) return chosen;
  const warning = isCurrent
    ? 'pods start only if the owners in --keep also approved the first manifest'
    : 'former owners can still bootstrap a cluster that these pods accept';
  return { ...chosen, warnings: [`${warning}; run witan verify, then give --pin-cluster`] };
}

function pinOf({ clusterId, rootCertificate }: PinnedDeployment): BindingSettings {
  return { clusterId, rootCertificatePem: certificatePem(rootCertificate) };
}

function byOwners(firstOwners: FirstOwnersJson | undefined): ChosenBinding {
  if (firstOwners !== undefined) return { settings: { firstOwners }, warnings: [] };
  return { settings: {}, warnings: [`no owner has the role update, so ${UNBOUND}`] };
}

/** Whether every group that satisfies `first` could also approve an update today. */
function hasNoMorePower(first: FirstOwnersJson, now: FirstOwnersJson): boolean {
  const keys = new Set(now.keys.map((key) => JSON.stringify(key)));
  const areOwners = first.keys.every((key) => keys.has(JSON.stringify(key)));
  return areOwners && first.threshold >= now.threshold;
}

/** The one verified cluster that has this very manifest. */
async function clusterWith(
  context: CommandContext,
  options: BindingOptions,
  manifest: Uint8Array,
  pinned?: string,
): Promise<PinnedDeployment | undefined> {
  try {
    const known = await storeOf(context, options).list();
    const [cluster, ...others] = known.filter(
      (one) => bytesEqual(one.manifest, manifest) && one.clusterId === (pinned ?? one.clusterId),
    );
    return others.length === 0 ? cluster : undefined;
  } catch (error) {
    // A build machine may have no configuration directory; the caller warns.
    if (error instanceof ClientError && error.code === 'CLIENT_STORE_FAILED') return undefined;
    throw error;
  }
}
