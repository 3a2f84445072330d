/** Explains why a workload is not ready, from container states, events and logs. */
import { CliError } from '../errors.ts';
import { titleOf, type ContainerStatus, type KubeObject } from './objects.ts';
import { progressOf } from './progress.ts';
import type { Steps } from './steps.ts';

interface Event {
  readonly involvedObject: { readonly kind: string; readonly name: string; readonly uid?: string };
  readonly metadata: { readonly creationTimestamp?: string };
  readonly reason?: string;
  readonly message?: string;
  readonly lastTimestamp?: string | null;
}

/** The pods of one workload usually fail for the same reason. */
const PODS_MAX = 2;
const EVENTS_MAX = 3;
const LOG_LINES = '5';
/** A Deployment names its ReplicaSets by appending a hash. */
const REPLICA_SET_SUFFIX = /-[a-z0-9]+$/;

/** The pods of a workload that are neither ready, completed nor terminating. */
function unreadyPods(workload: KubeObject, pods: readonly KubeObject[]): readonly KubeObject[] {
  const candidates =
    workload.kind === 'Pod'
      ? [workload]
      : pods.filter(
          ({ metadata }) =>
            metadata.namespace === workload.metadata.namespace &&
            metadata.deletionTimestamp === undefined &&
            metadata.ownerReferences?.some((owner) => isPartOf(workload, owner)) === true,
        );
  return candidates
    .filter((pod) => ['pending', 'failed'].includes(progressOf(pod).state))
    .slice(0, PODS_MAX);
}

/** Whether a reference names the workload or one of its ReplicaSets. */
function isPartOf(
  { kind, metadata }: KubeObject,
  other: { readonly kind: string; readonly name: string },
): boolean {
  if (other.kind === kind) return other.name === metadata.name;
  const isReplicaSet = kind === 'Deployment' && other.kind === 'ReplicaSet';
  return isReplicaSet && other.name.replace(REPLICA_SET_SUFFIX, '') === metadata.name;
}

/** @returns one line for each finding, events first */
export async function diagnose(
  steps: Steps,
  workloads: readonly KubeObject[],
  allPods: readonly KubeObject[],
): Promise<readonly string[]> {
  const lines: string[] = [];
  for (const [namespace, group] of Map.groupBy(workloads, ({ metadata }) => metadata.namespace)) {
    const events = await warningEvents(steps, namespace);
    for (const workload of group) {
      const pods = unreadyPods(workload, allPods);
      const claims = pods
        .flatMap(({ spec }) => spec?.volumes ?? [])
        .map((volume) => volume.persistentVolumeClaim?.claimName);
      // A recreated pod may have the name of its predecessor, whose events are still stored.
      const related = events.filter(({ involvedObject: { kind, name, uid } }) => {
        if (kind === 'Pod') return pods.some(({ metadata }) => metadata.uid === uid);
        if (kind === 'PersistentVolumeClaim') return claims.includes(name);
        return isPartOf(workload, { kind, name });
      });
      const newest = new Map(related.map((event) => [event.reason, event]));
      const described = [...newest.values()].slice(-EVENTS_MAX).map(describeEvent);
      lines.push(...described, ...pods.flatMap(describeContainer));
    }
  }
  return lines;
}

/** Oldest first. A user without access to events still gets the container states. */
async function warningEvents(steps: Steps, namespace: string): Promise<readonly Event[]> {
  const timeOf = (event: Event): string =>
    event.lastTimestamp ?? event.metadata.creationTimestamp ?? '';
  try {
    const events = await steps.get<Event>(namespace, ['events', '--field-selector=type=Warning']);
    return events.toSorted((left, right) => timeOf(left).localeCompare(timeOf(right)));
  } catch (error) {
    if (!(error instanceof CliError)) throw error;
    steps.noteOnce(`Warning: cannot list events: ${String(error.fields['found'])}`);
    return [];
  }
}

function describeEvent({ involvedObject: { kind, name }, reason, message }: Event): string {
  return `${kind} ${name}: ${reason ?? 'Warning'}: ${(message ?? '').replaceAll(/\s+/g, ' ')}`;
}

/** The first container that keeps the pod from being ready. */
function blockingContainer({ status = {} }: KubeObject): ContainerStatus | undefined {
  const { initContainerStatuses = [], containerStatuses = [] } = status;
  return [...initContainerStatuses, ...containerStatuses].find(
    ({ ready, state }) => ready !== true && state?.terminated?.exitCode !== 0,
  );
}

function describeContainer(pod: KubeObject): readonly string[] {
  const container = blockingContainer(pod);
  if (container === undefined) return [];
  const { waiting, terminated } = container.state ?? {};
  const subject = `${titleOf(pod)}: container ${container.name}`;
  if (terminated !== undefined) return [`${subject} exited with code ${terminated.exitCode}`];
  if (waiting === undefined) return [`${subject} is running, but is not ready`];
  return [`${subject} is waiting: ${[waiting.reason, waiting.message].filter(Boolean).join(': ')}`];
}

/** Prints the last log lines of a blocking container of each workload, if it has ever run. */
export async function showLogs(
  steps: Steps,
  workloads: readonly KubeObject[],
  allPods: readonly KubeObject[],
): Promise<void> {
  for (const pod of workloads.flatMap((workload) => unreadyPods(workload, allPods).slice(0, 1))) {
    const container = blockingContainer(pod);
    if (container === undefined) continue;
    if (container.state?.waiting !== undefined && (container.restartCount ?? 0) === 0) continue;
    const { name, namespace } = pod.metadata;
    const where = ['--namespace', namespace, '--container', container.name];
    const argv = ['logs', name, ...where, '--tail', LOG_LINES];
    steps.show('kubectl', argv);
    steps.context.printer.note((await steps.query(argv)).stdout);
  }
}
