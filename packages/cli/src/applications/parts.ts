/**
 * Splits a manifest into the parts of its applications and the cluster's settings. It works on the
 * JSON document, so that fields pass through unchanged.
 */
import { createHash } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import { parseReferenceValues } from '@witan/attestation';
import { fromUtf8, inKeyOrder, sha256Hex, type Sha256Hex } from '@witan/core';
import type { ValidatedManifest } from '@witan/manifest';
import { configurationOf } from '../protections/documents.ts';

/** The members of a JSON object. */
export type Fields = Readonly<Record<string, unknown>>;

/** An entry of `workloads`. */
export interface WorkloadJson extends Fields {
  readonly application?: string;
  readonly referenceValues: readonly unknown[];
  readonly ipAddresses?: readonly string[];
  readonly secrets?: readonly (string | SecretJson)[];
}

/** A derived secret in its long form. */
export interface SecretJson extends Fields {
  readonly name: string;
  readonly version?: number;
}

/** An entry of `mesh.workloads`. */
export interface MeshWorkloadJson extends Fields {
  readonly applicationCalls?: string;
  readonly observed?: readonly string[];
  readonly address: number;
}

/** An entry of `mesh.services`. */
export interface ServiceJson extends Fields {
  readonly application?: string;
  readonly address: number;
  readonly ports?: readonly { readonly port: number }[];
  readonly members?: readonly { readonly name: string; readonly address: number }[];
}

/** Workloads and their entries in the mesh, by name. */
export interface Part {
  readonly workloads: ReadonlyMap<string, WorkloadJson>;
  readonly meshWorkloads: ReadonlyMap<string, MeshWorkloadJson>;
  readonly services: ReadonlyMap<string, ServiceJson>;
}

/** An entry of `applications`: the digests of an application's revision records. */
export interface RevisionList {
  /** The last revision that was rolled out successfully, or the first one. */
  readonly current: Sha256Hex;
  /** Other revisions whose pods may still run. */
  readonly accepted?: readonly Sha256Hex[];
  /** All retained revisions, starting with the one that was rolled out last. */
  readonly revisions: readonly Sha256Hex[];
  /** The revisions that owners approved, as opposed to deployers. Default: all. */
  readonly approved?: readonly Sha256Hex[];
}

/** The contents of a manifest. */
export interface Contents extends Part {
  readonly applications: ReadonlyMap<string, RevisionList>;
  /** Owners, Coordinators and all other fields that belong to no workload. */
  readonly settings: Fields;
  /** The fields of `mesh` that belong to no workload. */
  readonly meshSettings: Fields;
}

interface Document extends Fields {
  readonly applications?: Readonly<Record<string, RevisionList>>;
  readonly workloads: Readonly<Record<string, WorkloadJson>>;
  readonly mesh?: Fields & {
    readonly workloads: Readonly<Record<string, MeshWorkloadJson>>;
    readonly services?: Readonly<Record<string, ServiceJson>>;
  };
}

/** The part of an application that is not in the manifest. */
export const NO_PART: Part = {
  workloads: new Map(),
  meshWorkloads: new Map(),
  services: new Map(),
};

/** Fields that a merge takes from the active manifest, or that the initdata determines. */
const NOT_IN_REVISION: ReadonlySet<string> = new Set([
  'address',
  'ipAddresses',
  'secrets',
  'udpIn',
  'udpOut',
  'metrics',
  'evidence',
]);

/** A manifest that was validated now, or when it was set. */
export type ManifestBytes = Pick<ValidatedManifest, 'bytes'>;

const parsed = new WeakMap<ManifestBytes, Contents>();

export function contentsOf(manifest: ManifestBytes): Contents {
  const known = parsed.get(manifest);
  if (known !== undefined) return known;
  const document = JSON.parse(fromUtf8(manifest.bytes)) as Document;
  const { workloads, mesh, applications = {}, ...settings } = document;
  const { workloads: meshWorkloads = {}, services = {}, ...meshSettings } = mesh ?? {};
  const contents = {
    settings,
    meshSettings,
    applications: new Map<string, RevisionList>(Object.entries(applications)),
    workloads: new Map(Object.entries(workloads)),
    meshWorkloads: new Map<string, MeshWorkloadJson>(Object.entries(meshWorkloads)),
    services: new Map<string, ServiceJson>(Object.entries(services)),
  };
  parsed.set(manifest, contents);
  return contents;
}

/** The inverse of `contentsOf`, with the fields in the order of `witan generate`. */
export function documentOf(contents: Contents): Fields {
  const { apiVersion, coordinators, ...others } = contents.settings;
  const { meshSettings, meshWorkloads, services } = contents;
  const mesh = {
    ...meshSettings,
    workloads: Object.fromEntries(meshWorkloads),
    services: Object.fromEntries(services),
  };
  const hasMesh = meshWorkloads.size + services.size + Object.keys(meshSettings).length > 0;
  const workloads = Object.fromEntries(contents.workloads);
  const { applications } = contents;
  const lists = applications.size > 0 && { applications: Object.fromEntries(applications) };
  return { apiVersion, coordinators, workloads, ...(hasMesh && { mesh }), ...lists, ...others };
}

/** @param application undefined for the workloads that belong to none */
export function partOf(manifest: ManifestBytes, application: string | undefined): Part {
  const all = contentsOf(manifest);
  const workloads = new Map(
    [...all.workloads].filter(([, one]) => one.application === application),
  );
  return {
    workloads,
    meshWorkloads: new Map([...all.meshWorkloads].filter(([name]) => workloads.has(name))),
    services: new Map([...all.services].filter(([, one]) => one.application === application)),
  };
}

/** The names of a manifest's applications, sorted. */
export function applicationsOf({ workloads, applications }: ValidatedManifest): string[] {
  const names = [...workloads.values()].flatMap(({ application }) => application ?? []);
  return [...new Set([...names, ...applications.keys()])].toSorted();
}

/** The digest of the initdata that an entry of reference values expects. */
export function initdataIn(entry: unknown): string {
  return configurationOf(parseReferenceValues(entry, 'referenceValues'));
}

/**
 * The workloads that still accept earlier pods: those with other initdata, or with another guest
 * image or minimum TCB, which takes a second entry for the same kind of processor.
 */
export function rollingOutIn({ workloads }: Part): readonly string[] {
  return [...workloads].flatMap(([name, { referenceValues }]) => {
    const platforms = (referenceValues as readonly Fields[]).flatMap(({ tee, products }) =>
      [products].flat().map((product) => JSON.stringify([tee, product])),
    );
    const hasOtherPods = new Set(referenceValues.map(initdataIn)).size > 1;
    return hasOtherPods || new Set(platforms).size < platforms.length ? [name] : [];
  });
}

/**
 * Identifies a version of an application: its newest pods, their GPUs, names and rules. It is the
 * same for an application file and for the active manifest, before and after old pods are retired.
 */
export function revisionOf({ workloads, meshWorkloads, services }: Part): Sha256Hex {
  const newest = [...workloads].map(([name, one]) => {
    const values = parseReferenceValues(one.referenceValues[0], 'referenceValues');
    const gpus = values.gpus && { gpus: values.gpus };
    return [name, { ...one, referenceValues: configurationOf(values), ...gpus }] as const;
  });
  const maps = [newest, meshWorkloads, services].map((entries) =>
    Object.fromEntries([...entries].map(([name, one]) => [name, inRevision(one)])),
  );
  return sha256Hex(createHash('sha256').update(JSON.stringify(maps, inKeyOrder)).digest('hex'));
}

function inRevision(entry: Fields): Fields {
  const { members, ...fields } = entry;
  const kept = Object.entries(fields).filter(([key]) => !NOT_IN_REVISION.has(key));
  const ofMembers = Array.isArray(members) && { members: (members as Fields[]).map(inRevision) };
  return { ...Object.fromEntries(kept), ...ofMembers };
}

/** `application shop`, for messages. */
export function ownerText(application: string | undefined): string {
  return application === undefined ? 'no application' : `application ${application}`;
}

/** The cluster settings in which an application file differs from the active manifest. */
export function otherSettings(active: ValidatedManifest, file: ValidatedManifest): string[] {
  const [before, given] = [contentsOf(active).settings, contentsOf(file).settings];
  const names = Object.keys(given).filter((key) => !isDeepStrictEqual(given[key], before[key]));
  const isOtherDomain =
    active.mesh && file.mesh && active.mesh.clusterDomain !== file.mesh.clusterDomain;
  return isOtherDomain ? [...names, 'mesh.clusterDomain'] : names;
}

/** For reports: a manifest without the workloads of other applications. Undefined keeps all. */
export function onlyApplication(
  manifest: ValidatedManifest,
  application: string | undefined,
): ValidatedManifest {
  if (application === undefined) return manifest;
  const own = [...manifest.workloads].filter(([, one]) => one.application === application);
  return { ...manifest, workloads: new Map(own) };
}

/** The applications whose parts differ; undefined stands for the workloads that have none. */
export function changedApplications(
  before: ValidatedManifest,
  after: ValidatedManifest,
): readonly (string | undefined)[] {
  const names = new Set([undefined, ...applicationsOf(before), ...applicationsOf(after)]);
  return [...names].filter((name) => !isSameIn(before, after, name));
}

/** Whether two manifests have the same part and the same revisions for an application. */
export function isSameIn(
  one: ManifestBytes,
  other: ManifestBytes,
  application: string | undefined,
): boolean {
  const [left, right] = [one, other].map((manifest) => [
    partOf(manifest, application),
    contentsOf(manifest).applications.get(application ?? ''),
  ]);
  return isDeepStrictEqual(left, right);
}

/** A workload's first entry of reference values is that of its newest pods. */
export function newestPods(part: Part): Part {
  const workloads = [...part.workloads].map(([name, one]) => {
    const newest = initdataIn(one.referenceValues[0]);
    const end = one.referenceValues.findIndex((entry) => initdataIn(entry) !== newest);
    const referenceValues = end === -1 ? one.referenceValues : one.referenceValues.slice(0, end);
    return [name, { ...one, referenceValues }] as const;
  });
  return { ...part, workloads: new Map(workloads) };
}
