/** Starts from the manifest's workloads, and finds those that lack pods. */
import { INITDATA_ANNOTATION, type ValidatedManifest, type Workload } from '@witan/manifest';
import { describeCommand, REDEPLOY } from '../kubernetes/blockers.ts';
import {
  conditionOf,
  initdataOf,
  isActive,
  podOf,
  titleOf,
  type KubeObject,
} from '../kubernetes/objects.ts';
import { isPartOf, isReady } from '../kubernetes/pod-status.ts';
import { configurationOf } from '../protections/documents.ts';
import type { Finding } from './findings.ts';
import { blockerIn, wantedBy, type LivePods } from './kubernetes.ts';
import { namespaceOf, ownersOf } from './pods.ts';

/** A workload of the manifest, with its objects in Kubernetes. */
export interface Deployed {
  readonly workload: Workload;
  readonly namespace: string | undefined;
  readonly controllers: readonly KubeObject[];
  /** Includes finished pods. */
  readonly pods: readonly KubeObject[];
}

/** Matches objects by their initdata, or else by name, as for a retired version. */
export function deployedOf(
  manifest: ValidatedManifest,
  live: LivePods | undefined,
): readonly Deployed[] {
  const workloads = [...manifest.workloads.values()];
  const byDigest = new Map<string | undefined, Workload>(
    workloads.flatMap((one) =>
      one.referenceValues.map((values) => [configurationOf(values), one] as const),
    ),
  );
  const named = (object: KubeObject): Workload | undefined =>
    ownersOf(object)
      .flatMap((name) => manifest.workloads.get(name) ?? [])
      .find((one) => namespaceOf(one, manifest) === object.metadata.namespace);
  const alike = Map.groupBy(
    [...(live?.pods ?? []), ...(live?.controllers ?? [])],
    (one) => podOf(one)?.metadata?.annotations?.[INITDATA_ANNOTATION],
  );
  const matched = [...alike.values()].flatMap((same) => {
    const listed = byDigest.get(same[0] && initdataOf(same[0])?.digest);
    return same.map((object) => ({ object, workload: listed ?? named(object) }));
  });
  const groups = Map.groupBy(matched, ({ workload }) => workload);
  return workloads.map((workload) => {
    const objects = groups.get(workload)?.map(({ object }) => object) ?? [];
    return {
      workload,
      namespace: namespaceOf(workload, manifest) ?? objects[0]?.metadata.namespace,
      controllers: objects.filter(({ kind }) => kind !== 'Pod'),
      pods: objects.filter(({ kind }) => kind === 'Pod'),
    };
  });
}

/** For example `2 of 3 pods ready`. It counts the pods that a controller has yet to create. */
export function readyPodsOf(deployed: readonly Deployed[]): string {
  let [ready, total] = [0, 0];
  for (const { pods, controllers } of deployed) {
    const active = pods.filter(isActive);
    ready += active.filter(isReady).length;
    total += Math.max(
      active.length,
      controllers.reduce((sum, one) => sum + wantedBy(one), 0),
    );
  }
  return `${ready} of ${total} pod${total === 1 ? '' : 's'} ready`;
}

/** Pods that exist and have not finished are checked by `podFindings`. */
export function workloadFindings(
  deployed: readonly Deployed[],
  live: LivePods,
): readonly Finding[] {
  const groups = Map.groupBy(deployed, ({ workload }) => workload.application);
  return [...groups].flatMap(([application, own]) =>
    [
      ...own.flatMap(({ controllers, pods }) =>
        controllers.flatMap((one) => uncreated(one, pods, live)),
      ),
      ...own.flatMap((one) => failedRun(one, live)),
      ...(live.controllers === undefined ? [] : absent(own)),
    ].map((finding) => ({ ...finding, ...(application && { application }) })),
  );
}

/** Reports a controller that cannot create its pods, as under a quota or Pod Security. */
export function uncreated(
  controller: KubeObject,
  pods: readonly KubeObject[],
  { events }: LivePods,
): readonly Finding[] {
  const [wanted, active] = [wantedBy(controller), pods.filter(isActive)];
  const failure = conditionOf(controller, 'ReplicaFailure');
  // A StatefulSet waits for each pod before it creates the next, and that pod is reported.
  if (failure === undefined && (active.length >= wanted || !active.every(isReady))) return [];
  // An event outlives its cause, which is gone if a pod was created or is being replaced since.
  const event = events
    ?.get(controller.metadata.namespace)
    ?.find(
      ({ reason, involvedObject, lastTimestamp }) =>
        reason === 'FailedCreate' &&
        isPartOf(controller, involvedObject) &&
        pods.every(
          ({ metadata }) =>
            (metadata.deletionTimestamp ?? metadata.creationTimestamp ?? '') <=
            (lastTimestamp ?? ''),
        ),
    );
  const cause = failure ?? event;
  const found = `${titleOf(controller)} has ${active.length} of ${wanted} pods`;
  const check = 'workloads';
  if (cause === undefined)
    return [{ check, state: 'warning', found, next: describeCommand(controller) }];
  const next = 'fix the quota, policy or missing object that the message names; Kubernetes retries';
  return [
    {
      check,
      state: 'failed',
      found: `${found}, and cannot create new ones: ${cause.message ?? ''}`,
      next,
    },
  ];
}

/** Failed pods stay listed, so they count only until the workload has a newer one. */
function failedRun({ pods, controllers }: Deployed, live: LivePods): readonly Finding[] {
  if (pods.some(isActive) || controllers.some(({ kind }) => kind !== 'CronJob')) return [];
  const timeOf = ({ metadata }: KubeObject): string => metadata.creationTimestamp ?? '';
  const last = pods.toSorted((one, other) => timeOf(one).localeCompare(timeOf(other))).at(-1);
  if (last?.status?.phase !== 'Failed' || last.metadata.deletionTimestamp !== undefined) return [];
  const blocker = blockerIn(live, last);
  const why = last.status.message ?? blocker?.text ?? 'no reason given';
  const found = `${titleOf(last)} has failed: ${why}`;
  return [
    { check: 'workloads', state: 'warning', found, next: blocker?.next ?? describeCommand(last) },
  ];
}

/**
 * Jobs and hooks disappear when done, and the manifest does not record kinds. So a workload
 * is expected only if it is behind a Service, or if nothing of its application is left.
 */
function absent(application: readonly Deployed[]): readonly Finding[] {
  const gone = application.filter(
    ({ pods, controllers }) => pods.length + controllers.length === 0,
  );
  const names = gone
    .filter(
      ({ workload }) =>
        gone.length === application.length ||
        workload.dnsNames.some((name) => name.endsWith('.svc')),
    )
    .map(({ workload }) => workload.name);
  if (names.length === 0) return [];
  const found = `Kubernetes has no pod or controller of ${names.join(', ')}`;
  const next = `unless it has finished or runs elsewhere, ${REDEPLOY}`;
  return [{ check: 'workloads', state: 'warning', found, next }];
}
