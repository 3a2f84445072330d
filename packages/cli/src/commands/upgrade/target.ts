/**
 * Determines the installation that `upgrade` or `scale` leads to. The reference values file records
 * it before anything else changes, so a rerun arrives at the same one.
 */
import { dirname } from 'node:path/posix';
import { isDeepStrictEqual } from 'node:util';
import type { MembersAnswer } from '@witan/client';
import { fieldsOf } from '@witan/core';
import { installation, isOnAzure, type Placement } from '@witan/kubernetes';
import type { ValidatedManifest } from '@witan/manifest';
import type { CommandContext } from '../../context.ts';
import { initdataOf } from '../../kubernetes/objects.ts';
import { refuseLoopbackImage } from '../../installation/guest-pull.ts';
import {
  resolveInstallation,
  type InstallOptions,
  type PreparedInstallation,
  type ResolvedInstallation,
} from '../../installation/resolve.ts';
import {
  coordinatorsIn,
  coordinatorsWith,
  digestIn,
  peersOf,
  type Installed,
  type MeasuredImages,
} from '../../installation/reference-values.ts';
import { configurationOf, type Documents, type Initdata } from '../../protections/documents.ts';
import type { ReferenceValuesFile } from '../../reference-values/reference-values-file.ts';
import { isLimited, limitedTo, trustedVoters } from './forget-peers.ts';
import { blocked, type Live } from '../../installation/live.ts';
import type { SimulatedTee } from '../../simulated-tee.ts';

/** Everything that is known about the installation before a change. */
export interface Before {
  readonly values: ReferenceValuesFile;
  readonly installed: Installed;
  readonly documents: Documents;
  readonly live: Live;
  readonly manifest: ValidatedManifest;
  readonly members: MembersAnswer;
}

/** The installation to arrive at. */
export interface Target extends PreparedInstallation {
  readonly resolved: ResolvedInstallation;
  /** Its entries for the manifest. */
  readonly coordinators: readonly unknown[];
  /** Whether the reference values file does not name it yet. */
  readonly isNew: boolean;
}

const PLACEMENT = {
  nodeSelector: 'nodeSelector',
  tolerations: 'toleration',
  imagePullSecrets: 'imagePullSecret',
} as const;

/** Whether the options change where the pods run. */
export function changesPlacement(options: InstallOptions): boolean {
  return Object.values(PLACEMENT).some((option) => options[option] !== undefined);
}

/** @throws CliError CLI_UPGRADE_BLOCKED, and those of `witan install` */
export async function chooseTarget(
  context: CommandContext,
  options: InstallOptions & { readonly forgetPeers?: boolean },
  simulatedTee: SimulatedTee | undefined,
  before: Before,
): Promise<Target> {
  const { installed, live } = before;
  const newest = newestInitdata(before);
  const { peers = [] } = newest.settings as { readonly peers?: readonly unknown[] };
  const kept = keptOptions(before, newest);
  const resolve = async (
    given: Partial<InstallOptions>,
    keepsBuild: boolean,
  ): Promise<ResolvedInstallation> => {
    const isSimulated = kept.simulated === true;
    // On Azure, only --azure-values changes the Coordinators' image.
    const keepsImages =
      keepsBuild ||
      isOnAzure(kept.tee) ||
      (!isSimulated && given.referenceValuesFrom === undefined && given.runtimeClass === undefined);
    const all = {
      ...kept,
      ...(keepsBuild && { image: imageOf(newest) }),
      ...given,
      referenceValues: options.referenceValues,
    };
    // Accepting a readable login does not extend to new settings.
    const isKept = given.settings === undefined && given.autoUnseal !== true;
    const risk = isKept && { allowHostReadableLogin: true };
    const images = keepsImages ? keptImages(before) : undefined;
    const resolved = await resolveInstallation(
      context,
      { ...all, ...risk },
      simulatedTee,
      installed,
      images,
    );
    const placement = placementOver(live.placement, resolved.settings.placement, given);
    return { ...resolved, settings: { ...resolved.settings, placement } };
  };
  const isSameBuild = options.replicas !== undefined || options.forgetPeers === true;
  const { simulatedKeys } = options;
  const slots = { replicas: String(slotCountOf(newest)), ...(simulatedKeys && { simulatedKeys }) };
  const unchanged = render(before, await resolve(slots, true), peers, installed.replaced);
  if (isSameBuild && unchanged.isNew) {
    throw blocked(
      'the Coordinators were installed by another version of witan',
      'run witan upgrade first',
    );
  }
  // An unfinished change keeps its build, which may have come from --image.
  const isResumed = installed.replaced.length > 0 && !unchanged.isNew;
  const namesBuild = [
    options.image,
    options.registry,
    options.referenceValuesFrom,
    options.azureValues,
  ].some((one) => one !== undefined);
  const replicas = isResumed ? slots.replicas : String(before.members.slots.length);
  const hasBuild = isSameBuild || (isResumed && !namesBuild);
  const resolved = await resolve({ replicas, ...options }, hasBuild);
  const again = render(before, resolved, peers, installed.replaced);
  const isForgetting = isResumed && !again.isNew && peers.some(isLimited);
  if (options.forgetPeers === true || isForgetting) return forgetting(before, again);
  return again.isNew ? replacing(before, resolved, (running) => running) : again;
}

/** The first state version whose Coordinators read `incarnations` in `peers`. */
const INCARNATIONS_SINCE = 5;

/** The target of `--forget-peers`. @param current what the other options lead to */
function forgetting(before: Before, current: Target): Target {
  const { resolved, settings, replaced, isNew } = current;
  const { members, live } = before;
  const isResumed = replaced.length > 0;
  const isOld = members.members.some(({ version }) => version > 0 && version < INCARNATIONS_SINCE);
  if (isNew || isOld || (isResumed && !settings.peers.some(isLimited))) {
    throw blocked(
      '--forget-peers needs Coordinators of this version, and no other change',
      'finish witan upgrade without it first',
    );
  }
  const unlimited = settings.peers.filter((entry) => !isLimited(entry));
  const isSufficient = isResumed
    ? trustedVoters(current, members, live.pods).length > 0
    : isDeepStrictEqual(unlimited, peersOf(resolved.hardware, []));
  return isSufficient ? current : replacing(before, resolved, (all) => limitedTo(members, all));
}

/** @param trust turns the manifest's entries of the running Coordinators into those for `peers` */
function replacing(
  before: Before,
  resolved: ResolvedInstallation,
  trust: (running: readonly unknown[]) => readonly unknown[],
): Target {
  refuseLoopbackImage(resolved.settings);
  const known = new Set(before.values.coordinatorValues.map(configurationOf));
  const running = coordinatorsIn(before.manifest).filter((entry) => known.has(digestIn(entry)));
  if (running.length === 0) throw outdated('the active manifest lists none of their Coordinators');
  return render(before, resolved, peersOf(resolved.hardware, trust(running)), running);
}

/** @param peers the Coordinators that a new replica accepts before it has a manifest */
function render(
  before: Before,
  resolved: ResolvedInstallation,
  peers: readonly unknown[],
  replaced: readonly unknown[],
): Target {
  const settings = { ...resolved.settings, peers };
  const made = installation(settings);
  const coordinators = coordinatorsWith(resolved.hardware, made.hostData);
  const isNew = !isDeepStrictEqual(coordinators, newestEntries(before));
  return { resolved, settings, installation: made, replaced, coordinators, isNew };
}

/** @returns the error for reference values that do not describe this cluster */
export function outdated(reason: string): Error {
  return blocked(
    `the reference values are outdated: ${reason}`,
    'get the file from whoever last upgraded or scaled these Coordinators',
  );
}

/** The initdata of the file's newest Coordinators. Its digest makes a copy from Kubernetes safe. */
function newestInitdata({ installed, documents, live }: Before): Initdata {
  const digest = digestIn(installed.newest[0]);
  const running = [live.statefulSet, ...live.pods].map(initdataOf);
  const found = documents.get(digest) ?? running.find((one) => one?.digest === digest);
  if (found !== undefined) return found;
  throw outdated(`no pod and no file in coordinator-initdata has the digest ${digest}`);
}

/** The manifest comes first, because owners may have raised a firmware level only there. */
function newestEntries({ installed, manifest }: Before): readonly unknown[] {
  const digest = digestIn(installed.newest[0]);
  const listed = coordinatorsIn(manifest).filter((entry) => digestIn(entry) === digest);
  return listed.length > 0 ? listed : installed.newest;
}

function keptImages(before: Before): MeasuredImages {
  const { workloadValues = [], guests, runtimeClass } = before.installed;
  return {
    // `coordinatorsWith` replaces their digest.
    coordinatorValues: newestEntries(before).map(fieldsOf),
    workloadValues,
    ...(guests && { guests }),
    runtimeClass,
  };
}

/** The options of the installation that the reference values do not record. */
function keptOptions(
  { values, installed, live }: Before,
  newest: Initdata,
): Partial<InstallOptions> {
  const { env } = containerOf(newest);
  const allowsOldKernel = [env]
    .flat()
    .some((one) => fieldsOf(one)['name'] === 'WITAN_ALLOW_OLD_TDX_KERNEL');
  const tee = values.coordinatorValues[0]?.tee ?? '';
  return {
    ...(values.simulated === undefined ? { tee } : { simulated: true }),
    ...(allowsOldKernel && { allowOldTdxKernel: true }),
    ...(installed.options.registry === undefined && { registry: dirname(imageOf(newest)) }),
    // Kubernetes rejects any change to these.
    ...(!isOnAzure(tee) && { storage: live.storage, storageClass: live.storageClass }),
  };
}

/** A field that no option has ever set keeps its value in Kubernetes. */
function placementOver(
  live: Placement,
  recorded: Placement | undefined,
  given: Partial<InstallOptions>,
): Placement {
  const kept = Object.entries(live).filter(
    ([field]) => given[PLACEMENT[field as keyof Placement]] === undefined,
  );
  return { ...Object.fromEntries(kept), ...recorded };
}

function containerOf({ spec }: Initdata): Readonly<Record<string, unknown>> {
  return fieldsOf([spec['containers']].flat()[0]);
}

function imageOf(initdata: Initdata): string {
  return String(containerOf(initdata)['image']);
}

function slotCountOf({ settings }: Initdata): number {
  return [settings['slots']].flat().length;
}
