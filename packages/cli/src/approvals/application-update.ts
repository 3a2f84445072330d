/** The changes of one application, as typed functions. They print no result. */
import { isDeepStrictEqual } from 'node:util';
import { ClientError, type SettledDeployment } from '@witan/client';
import type { ValidatedManifest } from '@witan/manifest';
import { submit, type UpdateOptions, type Updated } from './submit.ts';
import type { CommandContext } from '../context.ts';
import { CliError } from '../errors.ts';
import { unknownName } from '../unknown-name.ts';
import { adviceOnCalls } from '../applications/calls.ts';
import { readManifestFile } from '../manifests/manifest-file.ts';
import {
  bytesAt,
  bytesBefore,
  generationIn,
  manifestAt,
  openHistory,
  type ManifestHistory,
} from '../applications/history.ts';
import { isActive, withApplication } from '../applications/merge.ts';
import {
  applicationsOf,
  contentsOf,
  initdataIn,
  NO_PART,
  partOf,
  revisionOf,
  rollingOutIn,
  type Part,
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
 * Drops the reference values of all but the newest pods of an application. If `options.manifest` is
 * its application file, exactly those stay, and a later update of the application is a conflict.
 *
 * @param except workloads that keep all their reference values
 */
export async function retireApplication(
  context: CommandContext,
  application: string,
  options: UpdateOptions,
  except: readonly string[] = [],
): Promise<Updated> {
  const file =
    options.manifest === undefined ? undefined : await readManifestFile(options.manifest);
  return await change(context, options, ({ deployment: { manifest: active } }) => {
    const now = existingPart(active, application);
    const isOwn = file?.application === application;
    const newest = isOwn ? partOf(file.manifest, application) : newestPods(now);
    const kept = [...now.workloads].filter(([name]) => except.includes(name));
    const part = { ...newest, workloads: new Map([...newest.workloads, ...kept]) };
    if (!isActive(active, application, part)) {
      const message = 'the application was updated again, so its pods were not retired';
      throw new CliError('CLI_TRANSITION_STALE', message, { fields: { application } });
    }
    const manifest = withApplication(active, application, { part }, { upgradeDone: true });
    return { manifest, application, advice: [] };
  });
}

/** Removes an application's workloads and Services. Its secrets and volumes stay in the cluster. */
export function removeApplication(
  context: CommandContext,
  application: string,
  options: UpdateOptions,
): Promise<Updated> {
  return change(context, options, ({ deployment: { manifest: active } }) => {
    existingPart(active, application);
    const manifest = withApplication(active, application, { part: NO_PART });
    return { manifest, application, advice: adviceOnCalls(active, manifest) };
  });
}

/** Returns an application to an earlier generation. Running pods stay valid until retired. */
export function rollBackApplication(
  context: CommandContext,
  application: string,
  options: RollbackOptions,
): Promise<Updated> {
  return change(context, options, async (target) => {
    const { client, deployment } = target;
    const history = await openHistory(context, options, client);
    const generation =
      options.to === undefined
        ? await previousGeneration(history, deployment, application)
        : generationIn(history, '--to', options.to);
    const source = await manifestAt(history, generation);
    const pods = newestPods(existingPart(source, application, `generation ${generation}`));
    const part = await withoutRetired(history, generation, pods);
    const manifest = withApplication(deployment.manifest, application, { part, source }, options);
    context.printer.note(`Application ${application} returns to generation ${generation}.\n`);
    return await checkedPlan(target, { manifest, application }, options);
  });
}

function change(
  context: CommandContext,
  options: UpdateOptions,
  plan: (target: Target<SettledDeployment>) => Plan | Promise<Plan>,
): Promise<Updated> {
  return submit(context, options, undefined, async ({ deployment, ...target }) => {
    if (deployment.kind === 'founded') throw new ClientError('CLIENT_NO_MANIFEST');
    return await plan({ ...target, deployment });
  });
}

/** Skips the updates of other applications, and those that only retired pods or tightened calls. */
async function previousGeneration(
  history: ManifestHistory,
  { manifest: active, mark }: SettledDeployment,
  application: string,
): Promise<number> {
  const now = partOf(active, application);
  const revision = revisionOf(now);
  for (let generation = mark.generation - 1; generation >= 1; generation -= 1) {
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

/** A workload's first entry of reference values is that of its newest pods. */
function newestPods(part: Part): Part {
  const workloads = [...part.workloads].map(([name, one]) => {
    const newest = initdataIn(one.referenceValues[0]);
    const end = one.referenceValues.findIndex((entry) => initdataIn(entry) !== newest);
    const referenceValues = end === -1 ? one.referenceValues : one.referenceValues.slice(0, end);
    return [name, { ...one, referenceValues }] as const;
  });
  return { ...part, workloads: new Map(workloads) };
}
