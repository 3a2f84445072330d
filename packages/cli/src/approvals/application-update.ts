/** The changes of one application, as typed functions. They print no result. */
import { isDeepStrictEqual } from 'node:util';
import { ClientError, type SettledDeployment } from '@witan/client';
import {
  DEPLOYERS_SCOPE,
  jsonOf,
  withScope,
  type ValidatedManifest,
  type JsonObject,
} from '@witan/manifest';
import { submit, type UpdateOptions, type Updated } from './submit.ts';
import type { CommandContext } from '../context.ts';
import { CliError } from '../errors.ts';
import { unknownName } from '../unknown-name.ts';
import { adviceOnCalls } from '../applications/calls.ts';
import type { Signer } from '../owner-keys/signer.ts';
import { readManifestFile, parseStored, type ManifestFile } from '../manifests/manifest-file.ts';
import {
  bytesAt,
  bytesBefore,
  generationIn,
  manifestAt,
  openHistory,
  type ManifestHistory,
} from '../applications/history.ts';
import { isActive, withApplication, withRevisions } from '../applications/merge.ts';
import {
  applicationsOf,
  contentsOf,
  newestPods,
  NO_PART,
  partOf,
  revisionOf,
  rollingOutIn,
  type Part,
  type RevisionList,
} from '../applications/parts.ts';
import { checkApplication, checkedPlan, planFile } from '../applications/plan.ts';
import type { FileOptions, Plan, Target } from '../applications/plan.ts';

export type { UpdateOptions, Updated };

/** Options of a rollback. */
export interface RollbackOptions extends UpdateOptions {
  /** Default: the latest generation in which the application was different. */
  readonly to?: string;
  /** Permits guest images and platform requirements that owners have retired since. */
  readonly allowDowngrade?: boolean;
  readonly adopt?: boolean;
  readonly shareSecret?: readonly string[];
}

/** Sets a whole manifest, or merges an application file into the active one. */
export async function setManifestFile(
  context: CommandContext,
  options: UpdateOptions & FileOptions,
): Promise<Updated> {
  const file = await readManifestFile(options.manifest);
  checkApplication(file, options);
  return await submit(context, options, file, (target) => planFile(target, file, options.manifest));
}

/**
 * Drops the reference values of all but the newest pods of an application.
 *
 * @param file if it is the application's, exactly its pods stay, and a later update is a conflict
 */
export function planRetirement(
  active: ValidatedManifest,
  application: string,
  file: ManifestFile | undefined,
): Plan {
  const now = existingPart(active, application);
  const part =
    file?.application === application ? partOf(file.manifest, application) : newestPods(now);
  if (!isActive(active, application, part)) {
    const message = 'the application was updated again, so its pods were not retired';
    throw new CliError('CLI_TRANSITION_STALE', message, { fields: { application } });
  }
  const list = settledList(active, application);
  return { manifest: withRevisions(active, application, { part, list }), application, advice: [] };
}

function settledList({ applications }: ValidatedManifest, name: string): RevisionList | undefined {
  const list = applications.get(name);
  if (list === undefined) return undefined;
  const { accepted: _retired, ...settled } = list;
  return settled;
}

/** Removes an application's workloads and Services. Its data stays. */
export function removeWorkloads(
  context: CommandContext,
  application: string,
  options: UpdateOptions & { readonly keepsRevisions?: boolean },
): Promise<Updated> {
  return change(context, options, ({ deployment: { manifest: active } }) => {
    if (!active.applications.has(application)) existingPart(active, application);
    const list = options.keepsRevisions === true ? settledList(active, application) : undefined;
    const removed = withRevisions(active, application, { part: NO_PART, list });
    const manifest = withoutDeployers(removed, application);
    return { manifest, application, advice: adviceOnCalls(active, manifest) };
  });
}

/** Otherwise the keys would release a later application of the same name. */
function withoutDeployers(manifest: ValidatedManifest, application: string): ValidatedManifest {
  if (!manifest.deployers.has(application)) return manifest;
  const document = jsonOf(manifest.bytes);
  const { [application]: _removed, ...deployers } = document['deployers'] as JsonObject;
  return parseStored(withScope(document, { deployers }, DEPLOYERS_SCOPE));
}

/** Returns an application to an earlier generation. Running pods stay valid until retired. */
export async function planRollback(
  target: Target<SettledDeployment>,
  application: string,
  options: RollbackOptions,
): Promise<Plan> {
  const { context, client, deployment } = target;
  const history = await openHistory(context, options, client);
  const generation =
    options.to === undefined
      ? await previousGeneration(history, deployment, application)
      : generationIn(history, '--to', options.to);
  const earlier = await partAt(history, generation, application);
  const manifest = withApplication(deployment.manifest, application, earlier, options);
  context.printer.note(`Application ${application} returns to generation ${generation}.\n`);
  return await checkedPlan(target, { manifest, application }, options);
}

/** The newest pods that an application had in a generation, and that generation's manifest. */
export async function partAt(
  history: ManifestHistory,
  generation: number,
  application: string,
): Promise<{ readonly part: Part; readonly source: ValidatedManifest }> {
  const source = await manifestAt(history, generation);
  const pods = newestPods(existingPart(source, application, `generation ${generation}`));
  return { part: await withoutRetired(history, generation, pods), source };
}

/** Plans, signs and sends a change of the active manifest. */
export function change(
  context: CommandContext,
  options: UpdateOptions,
  plan: (
    target: Target<SettledDeployment> & { readonly signers: readonly Signer[] },
  ) => Plan | Promise<Plan>,
): Promise<Updated> {
  return submit(context, options, undefined, async ({ deployment, ...target }) => {
    if (deployment.kind === 'founded') throw new ClientError('CLIENT_NO_MANIFEST');
    return await plan({ ...target, deployment });
  });
}

/** Skips the updates of other applications, and those that only retired pods or tightened calls. */
export async function previousGeneration(
  history: ManifestHistory,
  { manifest: active, mark }: SettledDeployment,
  application: string,
): Promise<number> {
  const now = partOf(active, application);
  const revision = revisionOf(now);
  for (let generation = mark.generation - 1; generation >= 1; generation -= 1) {
    // Other teams' releases must not end the search once their manifests are pruned (I17).
    if (!(await history.mayChange(generation + 1, application))) continue;
    const part = partOf(await bytesAt(history, generation), application);
    const isOther = part.workloads.size > 0 && revisionOf(part) !== revision;
    if (isOther && !isActive(active, application, newestPods(part))) return generation;
    if (part.workloads.size === 0 && now.workloads.size > 0) break;
  }
  existingPart(active, application);
  const message = 'the application has not changed since it was installed; see witan history';
  throw new CliError('CLI_USAGE', message, { fields: { application } });
}

/**
 * The generation that introduces a guest image or minimum TCB also lists the previous one. If
 * owners have retired that since, a rollback to the generation leaves it out (I15).
 */
async function withoutRetired(
  history: ManifestHistory,
  generation: number,
  part: Part,
): Promise<Part> {
  const names = rollingOutIn(part);
  if (names.length === 0) return part;
  const workloads = new Map(part.workloads);
  for await (const later of bytesBefore(history, history.hashes.length + 1)) {
    if (later.generation <= generation) break;
    for (const name of names) {
      const one = workloads.get(name);
      const kept = contentsOf(later.manifest).workloads.get(name)?.referenceValues;
      if (one && kept && isDeepStrictEqual(one.referenceValues.slice(0, kept.length), kept))
        workloads.set(name, { ...one, referenceValues: kept });
    }
  }
  return { ...part, workloads };
}

/** @throws CliError CLI_APPLICATION_UNKNOWN */
function existingPart(
  manifest: ValidatedManifest,
  application: string,
  where: string = 'the active manifest',
): Part {
  const part = partOf(manifest, application);
  if (part.workloads.size > 0) return part;
  const names = { found: application, known: applicationsOf(manifest) };
  throw unknownName('CLI_APPLICATION_UNKNOWN', `${where} has no such application`, names);
}
