/** Compares the pods in Kubernetes with the manifest. */
import { INITIALIZER_NAME, WORKLOAD_NAME } from '@witan/kubernetes';
import { INITDATA_ANNOTATION, POLICY_ENTRY } from '@witan/manifest';
import type { ValidatedManifest, Workload } from '@witan/manifest';
import { fieldsOf } from '@witan/core';
import { initdataOf, isActive, type KubeObject } from '../../kubernetes/objects.ts';
import { lastLine } from '../../kubectl/kubectl.ts';
import { shellWord } from '../../output/shell-word.ts';
import { configurationOf } from '../../protections/documents.ts';
import type { Documents, Initdata } from '../../protections/documents.ts';
import type { Finding } from './findings.ts';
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
}

/** What is wrong with one pod. Pods with the same problem are reported together. */
interface Problem extends Omit<Finding, 'found' | 'application'> {
  readonly workload: Workload | undefined;
  readonly reason: string;
}

const PODS_NAMED_MAX = 5;
const PENDING_MINUTES_MAX = 5;
const REDEPLOY = 'install it again with witan helm upgrade or witan deploy';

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
    const problem = isInjected(pod) ? refused(pod, expected) : unprotected(pod, places);
    return problem === undefined ? [] : [{ ...problem, pod: pod.object.metadata }];
  });
  if (problems.length === 0) {
    const { length } = pods.filter(
      ({ initdata }) => initdata && workloadWith(expected.active, initdata.digest),
    );
    const found = `${length} ${length === 1 ? 'pod matches' : 'pods match'} the manifest`;
    return [{ check: 'pods', state: 'ok', found, next: '' }];
  }
  const groups = Map.groupBy(problems, ({ pod, reason }) => `${pod.namespace} ${reason}`);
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
function isInjected({ object, initdata }: Pod): boolean {
  const { runtimeClassName, initContainers } = fieldsOf(object.spec);
  const hasInitializer = [initContainers]
    .flat()
    .some((one) => fieldsOf(one)['name'] === INITIALIZER_NAME);
  return initdata !== undefined && hasInitializer && runtimeClassName !== undefined;
}

function refused({ object, initdata }: Pod, expected: Expected): Problem | undefined {
  if (initdata === undefined) return undefined;
  const failed = { check: 'refused', state: 'failed' } as const;
  const { clusterId = expected.clusterId } = initdata.binding ?? {};
  const isPinnedElsewhere = clusterId !== expected.clusterId;
  const workload = workloadWith(expected.active, initdata.digest);
  if (workload !== undefined) {
    if (!isPinnedElsewhere) return notStarted(object, workload) ?? stuck(object, workload);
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
  const [, name, namespace] = /^[^.]+\.([^.]+)-peers\.([^.]+)\.svc:/.exec(endpoints[0] ?? '') ?? [];
  if (name === undefined) return undefined;
  const services = [name, `${name}-peers`, `${name}-all`].map((one) => `.${one}.${namespace}.`);
  return [fieldsOf(settings['coordinator'])['endpoints']]
    .flat()
    .some((one) => services.some((part) => `.${String(one).replace(':', '.')}`.includes(part)));
}

/** The manifest lists the pod, but its guest policy or its initializer stops it. */
function notStarted({ status, metadata }: KubeObject, workload: Workload): Problem | undefined {
  const { initContainerStatuses = [], containerStatuses = [] } = status ?? {};
  const problem = { check: 'refused', state: 'failed', workload } as const;
  for (const { name, state, lastState } of [...initContainerStatuses, ...containerStatuses]) {
    const exit = state?.waiting === undefined ? state?.terminated : lastState?.terminated;
    if ([state?.waiting?.message, exit?.message].some((one) => one?.includes(BLOCKED))) {
      const reason = `the guest policy of ${workload.name} refuses container ${name}`;
      const next =
        `the pod differs from what was signed: ${REDEPLOY}; ` + 'see also witan policy explain';
      return { ...problem, reason, next };
    }
    if (name !== INITIALIZER_NAME || exit === undefined || exit.exitCode === 0) continue;
    const why = lastLine(exit.message ?? '') || `exit code ${exit.exitCode}`;
    const next = `kubectl logs ${targetOf(metadata)} --container ${name}`;
    return { ...problem, reason: `the initializer of ${workload.name} fails: ${why}`, next };
  }
  return undefined;
}

/** The host chooses both names. Neither may become shell syntax or an option of kubectl. */
function targetOf({ namespace, name }: KubeObject['metadata']): string {
  return `--namespace ${shellWord(namespace)} ${shellWord(name.replace(/^-+/, ''))}`;
}

/** A pod that cannot be scheduled, mount a volume or pull an image never asks a Coordinator. */
function stuck({ status, metadata }: KubeObject, workload: Workload): Problem | undefined {
  const { creationTimestamp = '' } = metadata;
  const isOld = Date.now() - Date.parse(creationTimestamp) > PENDING_MINUTES_MAX * 60_000;
  if (status?.phase !== 'Pending' || !isOld) return undefined;
  return {
    check: 'pending',
    state: 'warning',
    workload,
    reason: `${workload.name} has not started within ${PENDING_MINUTES_MAX} minutes`,
    next: `kubectl describe pod ${targetOf(metadata)}`,
  };
}

/** How Kata's agent refuses a request. */
const BLOCKED = 'is blocked by policy';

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

function unprotected({ object }: Pod, places: readonly PodLocation[]): Problem | undefined {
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
  return {
    check: 'unprotected',
    state: isCertain ? 'failed' : 'warning',
    workload,
    reason: `${who} runs without Witan, so the host can read its memory and traffic`,
    next: `${REDEPLOY}; if it left Witan on purpose, remove it from the manifest`,
  };
}

/** The names that the workload object of a pod can have. */
function ownersOf({ metadata: { name, ownerReferences = [] } }: KubeObject): readonly string[] {
  if (ownerReferences.length === 0) return [name];
  // Deployments append a hash to the names of their ReplicaSets, and CronJobs a time to Jobs.
  const suffixes: Readonly<Record<string, RegExp>> = { ReplicaSet: /-[a-z0-9]+$/, Job: /-\d{8,}$/ };
  return ownerReferences.flatMap(({ kind, name: owner }) => [
    owner,
    owner.replace(suffixes[kind] ?? /$/, ''),
  ]);
}
