/** Explains why a workload is not ready, from container states, events and logs. */
import { CliError } from '../errors.ts';
import { lastLine } from '../kubectl/kubectl.ts';
import {
  conditionOf,
  titleOf,
  type ContainerStatus,
  type KubeObject,
  type Termination,
} from '../kubernetes/objects.ts';
import { progressOf } from './progress.ts';
import type { Steps } from '../kubernetes/steps.ts';

interface Event {
  readonly involvedObject: {
    readonly kind: string;
    readonly name: string;
    readonly uid?: string;
    /** For example `spec.containers{app}`. */
    readonly fieldPath?: string;
  };
  readonly metadata: { readonly creationTimestamp?: string };
  readonly reason?: string;
  readonly message?: string;
  readonly lastTimestamp?: string | null;
  readonly series?: { readonly lastObservedTime?: string } | null;
}

/** The pods of one workload usually fail for the same reason. */
const PODS_MAX = 2;
const EVENTS_MAX = 3;
const LOG_LINES = '5';
/** Reasons of events that are resolved once a container has started. */
const BEFORE_START =
  /^(?:Failed(?:Mount|AttachVolume|MapVolume|CreatePodSandBox)|NetworkNotReady)$/;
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

/** @returns one line for each finding; of each workload, the most specific one first */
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
      const ordered = [
        ...events.filter((event) => pods.some((pod) => explains(event, pod))),
        ...events.filter(
          ({ involvedObject: one }) => one.kind !== 'Pod' && isPartOf(workload, one),
        ),
      ];
      const newest = [...Map.groupBy(ordered, ({ reason }) => reason).values()];
      const described = newest.slice(0, EVENTS_MAX).flatMap((one) => one.slice(0, 1));
      const exited = pods.filter((pod) => exitOf(blockingContainer(pod)) !== undefined);
      lines.push(
        ...exited.flatMap(describeContainer),
        ...described.map(describeEvent),
        ...pods.filter((pod) => !exited.includes(pod)).flatMap(describeContainer),
      );
    }
  }
  return lines;
}

/** Whether an event is about the step that the pod is stuck in, and not about an earlier one. */
function explains({ involvedObject, reason }: Event, pod: KubeObject): boolean {
  const { kind, name, uid, fieldPath = '' } = involvedObject;
  const container = blockingContainer(pod);
  const { initContainerStatuses = [], containerStatuses = [] } = pod.status ?? {};
  const hasStarted = [...initContainerStatuses, ...containerStatuses].some(hasRun);
  if (kind === 'PersistentVolumeClaim') {
    const claims = pod.spec?.volumes?.map((volume) => volume.persistentVolumeClaim?.claimName);
    return claims?.includes(name) === true && conditionOf(pod, 'PodScheduled') === undefined;
  }
  // A recreated pod may have the name of its predecessor, whose events are still stored.
  if (kind !== 'Pod' || uid !== pod.metadata.uid) return false;
  if (reason === 'FailedScheduling') return conditionOf(pod, 'PodScheduled') === undefined;
  if (BEFORE_START.test(reason ?? '')) return !hasStarted;
  if (fieldPath === '' || container === undefined) return true;
  if (!fieldPath.endsWith(`{${container.name}}`)) return false;
  // `Failed` is about pulling the image or creating the container.
  return reason !== 'Failed' || container.state?.running === undefined;
}

function hasRun({ state, restartCount = 0 }: ContainerStatus): boolean {
  return state?.waiting === undefined || restartCount > 0;
}

/** How a container ended, unless it has been restarted since. */
function exitOf(container: ContainerStatus | undefined): Termination | undefined {
  const isBackingOff = container?.state?.waiting?.reason === 'CrashLoopBackOff';
  return isBackingOff ? container.lastState?.terminated : container?.state?.terminated;
}

/** Newest first. A user without access to events still gets the container states. */
async function warningEvents(steps: Steps, namespace: string): Promise<readonly Event[]> {
  const timeOf = (event: Event): string =>
    event.series?.lastObservedTime ?? event.lastTimestamp ?? event.metadata.creationTimestamp ?? '';
  try {
    const events = await steps.get<Event>(namespace, ['events', '--field-selector=type=Warning']);
    return events.toSorted((left, right) => timeOf(right).localeCompare(timeOf(left)));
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
  const { waiting } = container.state ?? {};
  const exit = exitOf(container);
  const subject = `${titleOf(pod)}: container ${container.name}`;
  if (exit !== undefined) {
    const reason = exit.reason === 'Error' ? undefined : exit.reason;
    const details = [reason, lastLine(exit.message ?? '')].filter(Boolean);
    return [[`${subject} exited with code ${exit.exitCode}`, ...details].join(': ')];
  }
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
    if (container === undefined || !hasRun(container)) continue;
    const { name, namespace } = pod.metadata;
    const where = ['--namespace', namespace, '--container', container.name];
    const argv = ['logs', name, ...where, '--tail', LOG_LINES];
    steps.show('kubectl', argv);
    steps.context.printer.note((await steps.query(argv)).stdout);
  }
}
