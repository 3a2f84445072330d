/** Determines the manifest that an owner signs for a file, and checks it against the history. */
import type { Client, Deployment, SettledDeployment } from '@witan/client';
import {
  acceptedIn,
  applicationState,
  measurementsOf,
  type Attachments,
  type ValidatedManifest,
  type Workload,
  type Accepted,
} from '@witan/manifest';
import { nodeCrypto } from '@witan/keys';
import type { ClusterOptions, CommandContext } from '../context.ts';
import { CliError, wrongOption } from '../errors.ts';
import { readBase, type ManifestBase } from '../manifests/manifest-base.ts';
import { loosenedBy, refuseDowngrades, addedBy } from '../protections/downgrades.ts';
import type { Documents } from '../protections/documents.ts';
import { adviceOnCalls, refuseForbiddenCalls } from './calls.ts';
import { ADOPT, adviceOnOverlaps, clash } from './clashes.ts';
import type { ManifestFile } from '../manifests/manifest-file.ts';
import { bytesBefore, manifestsBefore, openHistory } from './history.ts';
import { isActive, withApplication, withNamedApplications } from './merge.ts';
import {
  applicationsOf,
  changedApplications,
  isSameIn,
  otherSettings,
  ownerText,
} from './parts.ts';
import { contentsOf, partOf, revisionOf, type ManifestBytes, type WorkloadJson } from './parts.ts';
import { removalsOf } from '../checks/removals.ts';
import { refuseOtherGrants } from './grants.ts';

/** A cluster, and the command that is about to change it. */
export interface Target<State extends Deployment = Deployment> {
  readonly context: CommandContext;
  readonly options: ClusterOptions & { readonly previous?: string };
  readonly client: Client;
  readonly deployment: State;
}

/** The next manifest. */
export interface Plan {
  readonly manifest: ValidatedManifest;
  /** Set if nothing but this application changes. */
  readonly application: string | undefined;
  /** Lines for signers. */
  readonly advice: readonly string[];
  /** The whole manifest that the owner gave, if applications were added to it. */
  readonly file?: ValidatedManifest;
  /** The records and values that the manifest adds. */
  readonly attachments?: Attachments | undefined;
  /** Initdata that may be in no file. */
  readonly documents?: Documents;
}

/** The options of `set` and `approve` that name a file. */
export interface FileOptions {
  readonly manifest: string;
  readonly application?: string | undefined;
}

/** A new workload with the name of one that another application has removed. */
interface Heir {
  readonly name: string;
  readonly former: string | undefined;
  /** The last one in which the former workload had secrets, keys or volumes. */
  readonly generation: number;
}

const STALE =
  'the application has changed since this file was generated; save the active manifest with ' +
  'witan manifest, and generate again with --keep';

/** @throws CliError CLI_USAGE unless the file is that of the application which the user named */
export function checkApplication(file: ManifestFile, { application }: FileOptions): void {
  if (application === undefined || application === file.application) return;
  const expected = `a file from witan generate --application ${application}`;
  const found = file.application === undefined ? 'a whole manifest' : file.application;
  throw wrongOption({ option: '--manifest', expected, found });
}

/**
 * @param path of the file, beside which `generate` has recorded its options
 * @throws CliError CLI_APPLICATION_CLASH, CLI_APPLICATION_DROPPED, CLI_TRANSITION_STALE,
 *   CLI_DOWNGRADE_REFUSED; ClientError
 */
export async function planFile(target: Target, file: ManifestFile, path: string): Promise<Plan> {
  const { deployment } = target;
  const { application, manifest: source } = file;
  if (deployment.kind === 'founded') return { ...file, advice: adviceOnCalls(undefined, source) };
  const settled = { ...target, deployment };
  if (application === undefined) return await planWhole(settled, source);
  const active = deployment.manifest;
  const recorded = await readBase(path);
  const base = recorded?.manifest === source.digest ? recorded : undefined;
  const part = partOf(source, application);
  const revision = revisionOf(partOf(active, application));
  const builtOn = base?.builtOn ?? [];
  const isCurrent =
    builtOn.length === 0 || builtOn.includes(revision) || isActive(active, application, part);
  if (!isCurrent && target.options.previous === undefined) {
    const fields = { application, latestTransition: deployment.transitionHash };
    throw new CliError('CLI_TRANSITION_STALE', STALE, { fields });
  }
  const manifest = withApplication(active, application, { part, source }, base);
  const plan = await checkedPlan(settled, { manifest, application }, base);
  return { ...plan, advice: [...plan.advice, ...adviceOnSettings(active, source)] };
}

/**
 * The checks of every change that adds something to an application.
 *
 * @throws CliError CLI_APPLICATION_CLASH, CLI_DOWNGRADE_REFUSED; ClientError
 */
export async function checkedPlan(
  target: Target<SettledDeployment>,
  { manifest, application }: Omit<Plan, 'advice'>,
  allowed: Partial<Pick<ManifestBase, 'adopt' | 'allowDowngrade' | 'guestImages'>> = {},
): Promise<Plan> {
  const active = target.deployment.manifest;
  refuseForbiddenCalls(active, manifest);
  const heirs = await heirsIn(target, manifest);
  const [heir] = heirs;
  if (heir !== undefined && allowed.adopt !== true)
    throw clash(`workload ${heir.name} of generation ${heir.generation}`, heir.former, ADOPT);
  if (allowed.allowDowngrade !== true) {
    refuseDowngrades(loosenedBy(active, manifest));
    refuseDowngrades(await retiredImages(target, manifest, allowed.guestImages ?? []));
    refuseDowngrades(await retiredItems(target, manifest, 'gpu-firmware'));
  }
  return { manifest, application, advice: adviceOnChange(active, manifest, heirs) };
}

/** What the other signers of a proposal are told about it. */
export async function proposedPlan(
  { deployment, ...target }: Target,
  manifest: ValidatedManifest,
): Promise<Plan> {
  if (deployment.kind === 'founded') return { manifest, application: undefined, advice: [] };
  const active = deployment.manifest;
  const hasApplications = [active, manifest].some((one) => applicationsOf(one).length > 0);
  const heirs = hasApplications ? await heirsIn({ ...target, deployment }, manifest) : [];
  return { manifest, application: undefined, advice: adviceOnChange(active, manifest, heirs) };
}

function adviceOnChange(
  active: ValidatedManifest,
  manifest: ValidatedManifest,
  heirs: readonly Heir[],
): readonly string[] {
  const inherited = heirs.map(
    ({ name, former, generation }) =>
      `Workload ${name} takes over the secrets and volumes that it had in ${ownerText(former)}, ` +
      `until generation ${generation}.`,
  );
  const moved = [...manifest.workloads.values()].flatMap(({ name, application }) => {
    const before = active.workloads.get(name);
    if (before === undefined || before.application === application) return [];
    const [from, to] = [before.application, application].map(ownerText);
    return `Workload ${name} moves from ${from} to ${to}, with its secrets and volumes.`;
  });
  const overlaps = changedApplications(active, manifest).flatMap((name) =>
    adviceOnOverlaps(active, manifest, name),
  );
  return [...moved, ...inherited, ...overlaps, ...adviceOnCalls(active, manifest)];
}

async function planWhole(
  target: Target<SettledDeployment>,
  next: ValidatedManifest,
): Promise<Plan> {
  const active = target.deployment.manifest;
  const manifest = withNamedApplications(active, next);
  if (target.options.previous === undefined) {
    refuseOtherGrants(active, manifest, target.deployment.transitionHash);
    await refuseReverting(target, manifest);
  }
  const names = applicationsOf(active).join(', ');
  const kept = `The file names no application, so these stay: ${names}.`;
  const plan = await proposedPlan(target, manifest);
  return { ...plan, advice: [...(manifest === next ? [] : [kept]), ...plan.advice], file: next };
}

/** A copy of the manifest must not undo the updates of applications since it was saved (I15). */
async function refuseReverting(
  { context, options, client, deployment }: Target<SettledDeployment>,
  next: ValidatedManifest,
): Promise<void> {
  const isAsIn = (manifest: ManifestBytes, name: string): boolean => isSameIn(manifest, next, name);
  const changed = applicationsOf(next).filter((name) => !isAsIn(deployment.manifest, name));
  if (changed.length === 0) return;
  const stale = (application: string, generation: number): CliError => {
    const message =
      'the manifest would return an application to an earlier generation; save the active one ' +
      'with witan manifest and edit that, use witan rollback, or insist with --previous';
    const fields = { application, generation, latestTransition: deployment.transitionHash };
    return new CliError('CLI_TRANSITION_STALE', message, { fields });
  };
  const states = new Map(changed.map((name) => [applicationState(next, name), name]));
  const { found } = await removalsOf({ context, client, deployment }, 'application', [
    ...states.keys(),
  ]);
  for (const [state, application] of states) {
    const removal = found.get(state);
    if (removal !== undefined) throw stale(application, removal.generation - 1);
  }
  // The recorded states do not cover updates that changed only the mesh section.
  const history = await openHistory(context, options, client);
  let oldest: number = deployment.mark.generation;
  for await (const earlier of bytesBefore(history, oldest)) {
    const application = changed.find((name) => isAsIn(earlier.manifest, name));
    if (application !== undefined) throw stale(application, earlier.generation);
    oldest = earlier.generation;
  }
  // Any deployer can push those manifests out of the history (I17).
  const { manifest: active, transitionHash: latestTransition } = deployment;
  const application = changed.find((name) => states.has(applicationState(active, name)));
  if (oldest === 1 || active.deployers.size === 0 || application === undefined) return;
  const message =
    "the manifest may undo a change of an application's mesh rules, and the history no longer " +
    'shows that; compare it with the output of witan manifest, and insist with --previous';
  throw new CliError('CLI_TRANSITION_STALE', message, {
    fields: { application, latestTransition },
  });
}

/** Secrets and volumes outlive a workload, and go to the next one that has its name. */
async function heirsIn(
  { context, options, client, deployment }: Target<SettledDeployment>,
  next: ValidatedManifest,
): Promise<readonly Heir[]> {
  const active = contentsOf(deployment.manifest).workloads;
  const open = new Map(
    [...contentsOf(next).workloads].filter(
      ([name, now]) => hasKeys(now) && !hasKeys(active.get(name)),
    ),
  );
  if (open.size === 0) return [];
  const heirs: Heir[] = [];
  const recorded = await removalsOf({ context, client, deployment }, 'workload', [...open.keys()]);
  for (const [name, { application: former, generation }] of recorded.found) {
    if (former !== open.get(name)?.application)
      heirs.push({ name, former, generation: generation - 1 });
    open.delete(name);
  }
  if (recorded.searchFrom === undefined) return heirs;
  const history = await openHistory(context, options, client);
  for await (const { generation, manifest } of bytesBefore(history, recorded.searchFrom + 1)) {
    for (const [name, { application }] of open) {
      const former = contentsOf(manifest).workloads.get(name);
      if (!hasKeys(former)) continue;
      open.delete(name);
      if (former?.application !== application)
        heirs.push({ name, former: former?.application, generation });
    }
    if (open.size === 0) break;
  }
  return heirs;
}

function hasKeys(workload: WorkloadJson | undefined): boolean {
  const lists = ['secrets', 'encryptedVolumes', 'transitKeys'].map((key) => workload?.[key] ?? []);
  return lists.flat().length > 0;
}

/**
 * @param listed the guest images of the reference values file. If one is still accepted, the file
 *   is current, and only a pod's size has changed back, which is measured too
 */
async function retiredImages(
  target: Target<SettledDeployment>,
  next: ValidatedManifest,
  listed: readonly string[],
): Promise<readonly string[]> {
  const isCurrent = [...target.deployment.manifest.workloads.values()]
    .flatMap(({ referenceValues }) => referenceValues)
    .some((entry) => measurementsOf(entry).every((one) => listed.includes(one)));
  if (isCurrent) return [];
  return await retiredItems(target, next, 'guest-image');
}

/**
 * The guest images or the GPU firmware that return although owners have replaced them. What left
 * the manifest with its last workload was not retired.
 */
async function retiredItems(
  { context, options, client, deployment }: Target<SettledDeployment>,
  next: ValidatedManifest,
  kind: Accepted['kind'],
): Promise<readonly string[]> {
  const open = new Map(
    [...addedBy(deployment.manifest, next)].filter(([, one]) => one.kind === kind),
  );
  if (open.size === 0) return [];
  const retired: string[] = [];
  const report = (id: string, generation: number): void => {
    retired.push(`${open.get(id)?.name} was retired in generation ${generation}`);
    open.delete(id);
  };
  const recorded = await removalsOf({ context, client, deployment }, 'retired', [...open.keys()]);
  for (const [id, { generation }] of recorded.found) report(id, generation);
  if (recorded.searchFrom === undefined) return retired;
  const itemsOf = (workloads: readonly Workload[]) =>
    acceptedIn({ coordinators: [], workloads }, nodeCrypto);
  const history = await openHistory(context, options, client);
  let later: ValidatedManifest | undefined;
  for await (const { generation, manifest } of manifestsBefore(history, recorded.searchFrom + 1)) {
    const all = [...manifest.workloads.values()];
    const staying = all.filter(({ name }) => later?.workloads.has(name) === true);
    for (const id of itemsOf(staying).keys()) if (open.has(id)) report(id, generation + 1);
    for (const id of itemsOf(all).keys()) open.delete(id);
    if (open.size === 0) break;
    later = manifest;
  }
  return retired;
}

/** Names the settings of an application file that do not take effect. */
export function adviceOnSettings(
  active: ValidatedManifest,
  file: ValidatedManifest,
): readonly string[] {
  const names = otherSettings(active, file).filter(
    (key) => key !== 'keyBroker' || active.keyBroker,
  );
  if (names.length === 0) return [];
  return [
    `The file has other ${names.join(', ')} than the active manifest. An application cannot ` +
      'change them, so they stay; to change them, edit the output of witan manifest and set it.',
  ];
}
