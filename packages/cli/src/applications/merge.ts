/** Replaces one application's part of a manifest. The result depends only on the arguments. */
import { isDeepStrictEqual } from 'node:util';
import { utf8 } from '@witan/core';
import { addressAllocator } from '@witan/kubernetes';
import { ManifestError, type ValidatedManifest } from '@witan/manifest';
import { CliError } from '../errors.ts';
import { withFormer } from '../manifests/former-manifest.ts';
import { formatManifest } from '../manifests/manifest-text.ts';
import { refuseTakenClaims, refuseTakenNames, type ClashOptions } from './clashes.ts';
import { applicationsOf, contentsOf, documentOf, partOf, rollingOutIn } from './parts.ts';
import type {
  Contents,
  Fields,
  MeshWorkloadJson,
  Part,
  RevisionList,
  WorkloadJson,
} from './parts.ts';
import { parseStored } from '../manifests/manifest-file.ts';

/** How an application's new part replaces the active one. */
export interface MergeOptions extends ClashOptions {
  /** Drops the reference values of earlier pods, unless the new ones are not active yet. */
  readonly upgradeDone?: boolean | undefined;
}

/** An application's new part. */
interface NewPart {
  readonly part: Part;
  /** The manifest that the part is from, which supplies a missing key broker. */
  readonly source?: ValidatedManifest | undefined;
}

/**
 * Merges an application into the active manifest, whose owners, Coordinators and other settings
 * stay. The reference values of running pods stay too, until `upgradeDone`.
 *
 * @returns `active` itself if nothing changes
 * @throws CliError CLI_APPLICATION_CLASH
 */
export function withApplication(
  active: ValidatedManifest,
  application: string,
  { part, source }: NewPart,
  options: MergeOptions = {},
): ValidatedManifest {
  const before = contentsOf(active);
  const workloads = [...part.workloads].map(([name, now]) => {
    const former = before.workloads.get(name)?.referenceValues;
    const referenceValues = withFormer(now.referenceValues, former, options.upgradeDone);
    return [name, { ...now, referenceValues }] as const;
  });
  const next = { ...part, workloads: new Map(workloads) };
  const list = before.applications.get(application);
  return withRevisions(active, application, { part: next, source, list }, options);
}

/**
 * As `withApplication`, but with exactly the reference values of the part, and with this list of
 * revisions, or none.
 */
export function withRevisions(
  active: ValidatedManifest,
  application: string,
  { part, source, list }: NewPart & { readonly list: RevisionList | undefined },
  options: ClashOptions = {},
): ValidatedManifest {
  const before = contentsOf(active);
  const own = new Map(list === undefined ? [] : [[application, list]]);
  const applications = replaced(before.applications, own, (name) => name === application);
  const needsBroker = [...part.workloads.values()].some((one) => 'brokerSecrets' in one);
  const keyBroker = active.keyBroker ?? (needsBroker ? source?.keyBroker : undefined);
  const settings = { ...before.settings, ...(keyBroker && { keyBroker }) };
  const carried = withCarried(withTightenedCalls(part, partOf(active, application)), before);
  return replace(active, application, { ...before, ...carried, settings, applications }, options);
}

/** Whether merging this part would change nothing. */
export function isActive(active: ValidatedManifest, application: string, part: Part): boolean {
  try {
    return withApplication(active, application, { part }) === active;
  } catch (error) {
    if (error instanceof CliError) return false;
    throw error;
  }
}

/**
 * Completes a whole manifest that names no application with the applications of the active one.
 *
 * @throws CliError CLI_APPLICATION_DROPPED if it has some of them and lacks others,
 *   CLI_APPLICATION_CLASH
 */
export function withNamedApplications(
  active: ValidatedManifest,
  next: ValidatedManifest,
  options: ClashOptions = {},
): ValidatedManifest {
  if (applicationsOf(next).length > 0 || applicationsOf(active).length === 0) {
    refuseDropping(active, next);
    return next;
  }
  const [before, given] = [contentsOf(active), contentsOf(next)];
  const keyBroker = next.keyBroker ?? active.keyBroker;
  const { deployers = before.settings['deployers'] } = given.settings;
  const grants = deployers !== undefined && { deployers };
  const settings = { ...given.settings, ...(keyBroker && { keyBroker }), ...grants };
  const meshSettings = { ...before.meshSettings, ...given.meshSettings };
  const { applications } = before;
  return replace(active, undefined, { ...given, settings, meshSettings, applications }, options);
}

/** @throws CliError CLI_APPLICATION_DROPPED if a whole manifest lacks an active application */
export function refuseDropping(active: ValidatedManifest, next: ValidatedManifest): void {
  const listed = new Set(applicationsOf(next));
  const missing = applicationsOf(active).filter((name) =>
    active.applications.has(name) ? !next.applications.has(name) : !listed.has(name),
  );
  if (missing.length === 0) return;
  throw new CliError('CLI_APPLICATION_DROPPED', { fields: { applications: missing.join(', ') } });
}

/** @param next the new settings, and the new part of the application alone */
function replace(
  active: ValidatedManifest,
  application: string | undefined,
  next: Contents,
  options: ClashOptions,
): ValidatedManifest {
  refuseTakenNames(active, application, next, options);
  const [before, own] = [contentsOf(active), partOf(active, application)];
  const { meshWorkloads, services } = withAddresses(next, active);
  const isReplaced = (name: string): boolean => own.workloads.has(name) || next.workloads.has(name);
  const after: Contents = {
    ...next,
    workloads: replaced(before.workloads, next.workloads, isReplaced),
    meshWorkloads: replaced(before.meshWorkloads, meshWorkloads, isReplaced),
    services: replaced(before.services, services, (name) => own.services.has(name)),
  };
  const text = formatManifest(documentOf(after));
  if (isDeepStrictEqual(JSON.parse(text), documentOf(before))) return active;
  const merged = parseMerged(text);
  refuseTakenClaims(active, merged, application, options);
  return merged;
}

/** Entries keep their position, and new ones come last. */
function replaced<Entry>(
  all: ReadonlyMap<string, Entry>,
  next: ReadonlyMap<string, Entry>,
  isReplaced: (name: string) => boolean,
): ReadonlyMap<string, Entry> {
  return new Map([...[...all].filter(([name]) => next.has(name) || !isReplaced(name)), ...next]);
}

/** Both sides are valid, so an error is about a rule of one that names something of the other. */
function parseMerged(text: string): ValidatedManifest {
  try {
    return parseStored(utf8(text));
  } catch (cause) {
    if (!(cause instanceof ManifestError) || cause.code !== 'MANIFEST_BAD_VALUE') throw cause;
    const message = 'a mesh rule would no longer be valid; change that rule first';
    throw new CliError('CLI_APPLICATION_CLASH', message, { fields: cause.fields, cause });
  }
}

/** Programs cache addresses, so a name keeps its own. A new one gets an address that is free. */
function withAddresses(part: Part, active: ValidatedManifest): Omit<Part, 'workloads'> {
  const addressOf = addressAllocator(active.mesh);
  const services = [...part.services].map(([name, one]) => {
    const members = one.members?.map((member) => ({
      ...member,
      address: addressOf(`${member.name}.${name}`),
    }));
    return [name, { ...one, address: addressOf(name), ...(members && { members }) }] as const;
  });
  const workloads = [...part.meshWorkloads].map(
    ([name, one]) => [name, { ...one, address: addressOf(name) }] as const,
  );
  return { meshWorkloads: new Map(workloads), services: new Map(services) };
}

/** Adds what running pods still need, and what owners decided in the active manifest (I15). */
function withCarried(part: Part, active: Part): Part {
  const rollingOut = new Set(rollingOutIn(part));
  const workloads = [...part.workloads].map(([name, now]) => {
    const before = active.workloads.get(name);
    if (before === undefined) return [name, now] as const;
    return [name, { ...now, ...ownersEdits(now, before) }] as const;
  });
  const meshWorkloads = [...part.meshWorkloads].map(([name, now]) => {
    const before = active.meshWorkloads.get(name);
    const exceptions = before && rollingOut.has(name) && firewallOfBoth(now, before);
    return [name, { ...now, ...exceptions }] as const;
  });
  return { ...part, workloads: new Map(workloads), meshWorkloads: new Map(meshWorkloads) };
}

/** Once owners have tightened an application's calls, only `witan calls open` undoes it (I15). */
function withTightenedCalls(part: Part, active: Part): Part {
  const formers = [...active.meshWorkloads.values()];
  const isTightened = formers.some(({ applicationCalls }) => applicationCalls === 'listed');
  const isServed = (call: string): boolean => {
    const [name = '', port] = call.split(':');
    return part.services.get(name)?.ports?.some((one) => String(one.port) === port) === true;
  };
  const meshWorkloads = [...part.meshWorkloads].map(([name, now]) => {
    const observed = active.meshWorkloads.get(name)?.observed ?? [];
    const calls = observed.filter(isServed);
    const callsPods = observed.filter((call) => part.meshWorkloads.has(call.split(':')[0] ?? ''));
    const kept = unions(now, { calls, callsPods, observed: [...calls, ...callsPods] });
    return [name, { ...now, ...kept, ...(isTightened && { applicationCalls: 'listed' }) }] as const;
  });
  return { ...part, meshWorkloads: new Map(meshWorkloads) };
}

/** Each of these lists after the entry's list of that name, unless both are empty. */
function unions(entry: Fields, lists: Fields): Fields {
  const joined = Object.entries(lists).map(
    ([key, more]) => [key, [...new Set([entry[key] ?? [], more ?? []].flat())]] as const,
  );
  return Object.fromEntries(joined.filter(([, list]) => list.length > 0));
}

/** Addresses, and the kinds and versions of secrets, which a deployment cannot express. */
function ownersEdits(now: WorkloadJson, before: WorkloadJson): Partial<WorkloadJson> {
  const secrets = now.secrets?.map((grant) => {
    const given = typeof grant === 'string' ? { name: grant } : grant;
    const former = before.secrets?.find(
      (one) => typeof one !== 'string' && one.name === given.name,
    );
    if (typeof former !== 'object') return grant;
    const version = Math.max(former.version ?? 0, given.version ?? 0);
    return { ...former, ...given, ...(version > 0 && { version }) };
  });
  const ipAddresses = (now.ipAddresses ?? []).length > 0 ? now.ipAddresses : before.ipAddresses;
  return { ...(secrets && { secrets }), ...(ipAddresses && { ipAddresses }) };
}

/** Old pods keep their firewall, and get no rules if the manifest hides its exceptions. */
function firewallOfBoth(now: MeshWorkloadJson, before: MeshWorkloadJson): Fields {
  const ports = unions(now, { udpIn: before['udpIn'], udpOut: before['udpOut'] });
  const flags = ['metrics', 'evidence'].filter((key) => before[key] === true);
  return { ...ports, ...Object.fromEntries(flags.map((key) => [key, true])) };
}
