/** Reads the states of a pod's containers, and the events that belong to them. */
import { lastLine } from '../kubectl/kubectl.ts';
import { conditionOf, type ContainerStatus, type KubeObject, type Termination } from './objects.ts';

/** An event of the type `Warning`. */
export interface Event {
  readonly involvedObject: {
    readonly kind: string;
    readonly name: string;
    readonly namespace?: string;
    readonly uid?: string;
    /** For example `spec.containers{app}`. */
    readonly fieldPath?: string;
  };
  readonly metadata: { readonly creationTimestamp?: string };
  readonly reason?: string;
  readonly message?: string;
  readonly lastTimestamp?: string | null;
  readonly count?: number;
  readonly series?: { readonly count?: number; readonly lastObservedTime?: string } | null;
}

/** The arguments of `kubectl get` that list them. */
export const WARNINGS: readonly string[] = ['events', '--field-selector=type=Warning'];
/** Reasons of events that are resolved once a container has started. */
const BEFORE_START =
  /^(?:Failed(?:Mount|AttachVolume|MapVolume|CreatePodSandBox)|NetworkNotReady)$/;
/** A Deployment names its ReplicaSets by appending a hash. */
const REPLICA_SET_SUFFIX = /-[a-z0-9]+$/;

/** Whether a reference names the workload or one of its ReplicaSets. */
export function isPartOf(
  { kind, metadata }: KubeObject,
  other: { readonly kind: string; readonly name: string },
): boolean {
  if (other.kind === kind) return other.name === metadata.name;
  const isReplicaSet = kind === 'Deployment' && other.kind === 'ReplicaSet';
  return isReplicaSet && other.name.replace(REPLICA_SET_SUFFIX, '') === metadata.name;
}

/** Whether an event is about the step that the pod is stuck in, and not about an earlier one. */
export function explains({ involvedObject, reason }: Event, pod: KubeObject): boolean {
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

/** Whether a container has ever started. */
export function hasRun({ state, restartCount = 0 }: ContainerStatus): boolean {
  return state?.waiting === undefined || restartCount > 0;
}

/** How a container ended, unless it has been restarted since. */
export function exitOf(container: ContainerStatus | undefined): Termination | undefined {
  const isBackingOff = container?.state?.waiting?.reason === 'CrashLoopBackOff';
  return isBackingOff ? container.lastState?.terminated : container?.state?.terminated;
}

/** The first container that keeps the pod from being ready. */
export function blockingContainer({ status = {} }: KubeObject): ContainerStatus | undefined {
  const { initContainerStatuses = [], containerStatuses = [] } = status;
  return [...initContainerStatuses, ...containerStatuses].find(
    ({ ready, state }) => ready !== true && state?.terminated?.exitCode !== 0,
  );
}

/** Sorts events by their last occurrence. */
export function newestFirst(events: readonly Event[]): readonly Event[] {
  const timeOf = (event: Event): string =>
    event.series?.lastObservedTime ?? event.lastTimestamp ?? event.metadata.creationTimestamp ?? '';
  return events.toSorted((left, right) => timeOf(right).localeCompare(timeOf(left)));
}

/** An event's reason and message, on one line. */
export function eventText({ reason, message }: Event): string {
  return `${reason ?? 'Warning'}: ${(message ?? '').replaceAll(/\s+/g, ' ')}`;
}

/** The state of a container that is not ready. */
export function containerText(
  container: ContainerStatus,
  exit: Termination | undefined = exitOf(container),
): string {
  const { waiting } = container.state ?? {};
  const subject = `container ${container.name}`;
  if (exit !== undefined) {
    const reason = exit.reason === 'Error' ? undefined : exit.reason;
    const details = [reason, lastLine(exit.message ?? '')].filter(Boolean);
    return [`${subject} exited with code ${exit.exitCode}`, ...details].join(': ');
  }
  if (waiting === undefined) return `${subject} is running, but is not ready`;
  return `${subject} is waiting: ${[waiting.reason, waiting.message].filter(Boolean).join(': ')}`;
}

/** Whether a pod is ready. Its containers decide until the kubelet has set the condition. */
export function isReady(pod: KubeObject): boolean {
  const ready = pod.status?.conditions?.find(({ type }) => type === 'Ready');
  if (ready !== undefined) return ready.status === 'True';
  return pod.status?.phase === 'Running' && blockingContainer(pod) === undefined;
}
