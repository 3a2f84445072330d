/** Compares the pods in Kubernetes with the manifest. */
import { INITIALIZER_NAME, WORKLOAD_NAME } from '@witan/kubernetes';
import { hasOrdinal, INITDATA_ANNOTATION, POLICY_ENTRY } from '@witan/manifest';
import type { ValidatedManifest, Workload } from '@witan/manifest';
import { fieldsOf } from '@witan/core';
import { initdataOf, isActive, type KubeObject } from '../kubernetes/objects.ts';
import { REDEPLOY, scaleCommand } from '../kubernetes/blockers.ts';
import { isReady } from '../kubernetes/pod-status.ts';
import { configurationOf } from '../protections/documents.ts';
import type { Documents, Initdata } from '../protections/documents.ts';
import type { Finding } from './findings.ts';
import { installationAt } from '../installation/location.ts';
import { blockerIn, type LivePods } from './kubernetes.ts';
import { originOf, workloadWith, type KnownManifests } from './origins.ts';

/** A pod that has neither finished nor been deleted. */
export interface Pod {
  readonly object: KubeObject;
  readonly initdata: (Initdata & { readonly digest: string }) | undefined;
}

/** What pods are compared with. */
export interface Expected {
  readonly clusterId: string;
  /** The Coordinators, under their names in Kubernetes if they run there. */
  readonly endpoints: readonly string[];
  readonly active: ValidatedManifest;
  readonly manifests: KnownManifests;
  readonly documents: Documents;
  readonly live?: LivePods | undefined;
}

/** What is wrong with one pod. Pods with the same problem are reported together. */
interface Problem extends Omit<Finding, 'found' | 'application'> {
  readonly workload: Workload | undefined;
  readonly reason: string;
}

const PODS_NAMED_MAX = 5;

/** Parses each distinct initdata annotation once. */
export function activePods(objects: readonly KubeObject[]): readonly Pod[] {
  const annotationOf = ({ metadata }: KubeObject): unknown =>
    metadata.annotations?.[INITDATA_ANNOTATION];
  return [...Map.groupBy(objects.filter(isActive), annotationOf).values()].flatMap((same) => {
    const initdata = same[0] && initdataOf(same[0]);
    return same.map((object) => ({ object, initdata }));
  });
}

/** One finding for each problem, or one that says that there is none. */
export function podFindings(pods: readonly Pod[], expected: Expected): readonly Finding[] {
  const places = placesOf(expected);
  const problems = pods.flatMap((pod) => {
    const problem =
      isInjected(pod) && pod.initdata ? refused(pod, expected) : unprotected(pod, places);
    return problem === undefined ? [] : [{ ...problem, pod: pod.object.metadata }];
  });
  if (problems.length === 0) {
    const { length } = pods.filter(
      ({ initdata }) => initdata && workloadWith(expected.active, initdata.digest),
    );
    const found = `${length} ${length === 1 ? 'pod matches' : 'pods match'} the manifest`;
    return [{ check: 'pods', state: 'ok', found, next: '' }];
  }
  return grouped(problems);
}

/**
 * Without a quorum, reports only the pods that do not work.
 *
 * @param known may be outdated, so a pod that it does not list is not called refused
 */
export function unconfirmedPodFindings(
  live: LivePods,
  known: ValidatedManifest | undefined,
  endpoints: readonly string[],
): readonly Finding[] {
  const problems = activePods(live.pods)
    .filter(isInjected)
    .flatMap((pod) => {
      const { initdata, object } = pod;
      if (initdata === undefined) return [];
      const listed = known && workloadWith(known, initdata.digest);
      if (listed === undefined && callsUs(initdata, endpoints) !== true) return [];
      const workload = listed ?? known?.workloads.get(String(initdata.settings['workload']));
      const problem = blocked(pod, workload, live);
      return problem === undefined ? [] : [{ ...problem, pod: object.metadata }];
    });
  return grouped(problems);
}

function grouped(
  problems: readonly (Problem & { readonly pod: KubeObject['metadata'] })[],
): readonly Finding[] {
  const groups = Map.groupBy(
    problems,
    ({ pod, state, reason }) => `${pod.namespace} ${state} ${reason}`,
  );
  return [...groups.values()].flatMap((same) =>
    same.slice(0, 1).map(({ check, state, workload, reason, next, pod }): Finding => {
      const who = podList(same.map((one) => one.pod.name));
      const { application } = workload ?? {};
      const found = `${who} in ${pod.namespace}: ${reason}`;
      return { check, state, found, next, ...(application && { application }) };
    }),
  );
}

/**
 * Lists the other pods in the workloads' namespaces, such as those that an operator creates. This
 * catches mistakes only, because the host can hide a pod.
 */
export function ordinaryPodFindings(pods: readonly Pod[], expected: Expected): readonly Finding[] {
  const places = placesOf(expected);
  const namespaces = new Set(places.map(({ namespace }) => namespace));
  const ordinary = pods
    .filter(({ object, initdata }) => namespaces.has(object.metadata.namespace) && !initdata)
    .filter((pod) => unprotected(pod, places) === undefined)
    .map(({ object }) => object.metadata);
  const groups = Map.groupBy(ordinary, ({ namespace, ownerReferences }) => {
    const kind = ownerReferences?.[0]?.kind;
    return `in ${namespace}, ${kind === undefined ? 'without an owner' : `owned by kind ${kind}`}`;
  });
  return [...groups].map(([where, same]) => ({
    check: 'ordinary',
    state: 'warning',
    found: `${podList(same.map(({ name }) => name))} ${where}: not confidential`,
    next: 'if they handle confidential data, see docs/deploy/operators.md',
  }));
}

function podList(all: readonly string[]): string {
  const names = all.slice(0, PODS_NAMED_MAX);
  const more = all.length > names.length ? ` and ${all.length - names.length} more` : '';
  return `${all.length === 1 ? 'pod' : 'pods'} ${names.join(', ')}${more}`;
}

/** The same conditions as in the admission policy. */
function isInjected({ object }: Pod): boolean {
  const { runtimeClassName, initContainers } = fieldsOf(object.spec);
  const initdata = object.metadata.annotations?.[INITDATA_ANNOTATION];
  const hasInitializer = [initContainers]
    .flat()
    .some((one) => fieldsOf(one)['name'] === INITIALIZER_NAME);
  return initdata !== undefined && hasInitializer && runtimeClassName !== undefined;
}

function refused(pod: Pod, expected: Expected): Problem | undefined {
  const { initdata } = pod;
  if (initdata === undefined) return undefined;
  const failed = { check: 'refused', state: 'failed' } as const;
  const { clusterId = expected.clusterId } = initdata.binding ?? {};
  const isPinnedElsewhere = clusterId !== expected.clusterId;
  const workload = workloadWith(expected.active, initdata.digest);
  if (workload !== undefined) {
    if (!isPinnedElsewhere)
      return beyondOrdinals(pod, workload) ?? blocked(pod, workload, expected.live);
    const reason = `${workload.name} accepts only cluster ${clusterId}`;
    return { ...failed, workload, reason, next: `generate it for this cluster: ${REDEPLOY}` };
  }
  const origin = originOf(expected.manifests, initdata.digest);
  const isOurs = callsUs(initdata, expected.endpoints) ?? !isPinnedElsewhere;
  if (origin.workload === undefined && !isOurs) return undefined;
  const named = expected.active.workloads.get(String(initdata.settings['workload']));
  return { ...failed, ...origin, workload: origin.workload ?? named };
}

/**
 * A Kubernetes cluster can have several installations.
 *
 * @returns undefined if the installation's name is unknown
 */
function callsUs({ settings }: Initdata, endpoints: readonly string[]): boolean | undefined {
  const { name, namespace } = installationAt(endpoints) ?? {};
  if (name === undefined) return undefined;
  const services = [name, `${name}-peers`, `${name}-all`].map((one) => `.${one}.${namespace}.`);
  return [fieldsOf(settings['coordinator'])['endpoints']]
    .flat()
    .some((one) => services.some((part) => `.${String(one).replace(':', '.')}`.includes(part)));
}

function blocked(
  { object, initdata }: Pod,
  workload: Workload | undefined,
  live: Partial<LivePods> = {},
): Problem | undefined {
  const blocker = blockerIn(live, object);
  if (blocker === undefined) return undefined;
  const { stage: check, isFailure, text, next } = blocker;
  const reason = `${workload?.name ?? String(initdata?.settings['workload'])}: ${text}`;
  return { check, state: isFailure ? 'failed' : 'warning', workload, reason, next };
}

/** `kubectl scale` adds members that the owners have not approved. */
function beyondOrdinals({ object, initdata }: Pod, workload: Workload): Problem | undefined {
  const { ordinals, volumes } = initdata?.settings ?? {};
  const [, name = '', ordinal] = /^(.*)-(\d+)$/.exec(object.metadata.name) ?? [];
  const statesOrdinal = ordinals === true || fieldsOf(volumes)['ordinals'] === true;
  if (!statesOrdinal || ordinal === undefined || hasOrdinal(workload, Number(ordinal)))
    return undefined;
  const { start, count } = workload.ordinals;
  const last = start + count - 1;
  const scale = scaleCommand({ metadata: { ...object.metadata, name } }, count);
  return {
    check: 'refused',
    // A StatefulSet that is scaled down removes its pods one at a time.
    state: isReady(object) ? 'warning' : 'failed',
    workload,
    reason: `the manifest lists only the ordinals ${start} to ${last} of ${workload.name}`,
    next: `run ${scale}, or set replicas in your files and ${REDEPLOY}`,
  };
}

/** Where the pods of a workload are expected. */
interface PodLocation {
  readonly workload: Workload;
  /** Of the object that owns the pods. */
  readonly name: string;
  /** Undefined if neither initdata nor the manifest tells. */
  readonly namespace: string | undefined;
}

function placesOf({ active, documents }: Expected): readonly PodLocation[] {
  return [...active.workloads.values()].map((workload) => {
    const [document] = workload.referenceValues.flatMap(
      (values) => documents.get(configurationOf(values)) ?? [],
    );
    const { name, namespace } = fieldsOf(JSON.parse(document?.texts.get(POLICY_ENTRY) ?? '{}'));
    return typeof name === 'string' && typeof namespace === 'string'
      ? { workload, name, namespace }
      : { workload, name: workload.name, namespace: namespaceOf(workload, active) };
  });
}

/** The namespace of a workload, if the manifest shows it. */
export function namespaceOf(
  { name, dnsNames }: Workload,
  { mesh }: ValidatedManifest,
): string | undefined {
  const ofNames = dnsNames.flatMap((one) => /\.([^.]+)\.svc(?:\.|$)/.exec(one)?.[1] ?? []);
  return mesh?.workloads.get(name)?.namespace ?? ofNames[0];
}

function unprotected(pod: Pod, places: readonly PodLocation[]): Problem | undefined {
  const { object } = pod;
  const { namespace, annotations } = object.metadata;
  const owners = ownersOf(object);
  const place = places.find(
    (one) =>
      (one.namespace ?? namespace) === namespace &&
      (owners.includes(one.name) || annotations?.[WORKLOAD_NAME.key] === one.workload.name),
  );
  if (place === undefined) return undefined;
  const isCertain = place.namespace !== undefined;
  const { workload } = place;
  const who = isCertain ? workload.name : `it has the name of workload ${workload.name}, but`;
  const state = isCertain ? 'failed' : 'warning';
  if (isInjected(pod)) {
    const reason = `${who} has initdata that cannot be read, so it may have been edited`;
    return { check: 'refused', state, workload, reason, next: REDEPLOY };
  }
  return {
    check: 'unprotected',
    state,
    workload,
    reason: `${who} runs without Witan, so the host can read its memory and traffic`,
    next: `${REDEPLOY}; if it left Witan on purpose, remove it from the manifest`,
  };
}

/** The names that the workload object of a pod can have. */
export function ownersOf({
  metadata: { name, ownerReferences = [] },
}: KubeObject): readonly string[] {
  if (ownerReferences.length === 0) return [name];
  // Deployments append a hash to the names of their ReplicaSets, and CronJobs a time to Jobs.
  const suffixes: Readonly<Record<string, RegExp>> = { ReplicaSet: /-[a-z0-9]+$/, Job: /-\d{8,}$/ };
  return ownerReferences.flatMap(({ kind, name: owner }) => [
    owner,
    owner.replace(suffixes[kind] ?? /$/, ''),
  ]);
}
