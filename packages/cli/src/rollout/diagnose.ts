/** Explains why a workload is not ready, from container states, events and logs. */
import { CliError } from '../errors.ts';
import { blockerOf } from '../kubernetes/blockers.ts';
import { initdataOf, titleOf, type KubeObject } from '../kubernetes/objects.ts';
import {
  blockingContainer,
  containerText,
  eventText,
  exitOf,
  explains,
  hasRun,
  isPartOf,
  newestFirst,
  WARNINGS,
  type Event,
} from '../kubernetes/pod-status.ts';
import { logSettingsIn } from '../protections/log-readers.ts';
import { progressOf } from './progress.ts';
import type { Steps } from '../kubernetes/steps.ts';

/** The pods of one workload usually fail for the same reason. */
const PODS_MAX = 2;
const EVENTS_MAX = 3;
const LOG_LINES = '5';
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

/** @returns one line for each finding; each workload's most specific one first, then hints */
export async function diagnose(
  steps: Steps,
  workloads: readonly KubeObject[],
  allPods: readonly KubeObject[],
): Promise<readonly string[]> {
  const lines: string[] = [];
  const remedies = new Set<string>();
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
      const blocker = pods[0] && blockerOf(pods[0], { events });
      if (blocker?.isFailure === true) remedies.add(`Hint: ${blocker.next}`);
    }
  }
  return lines.length === 0 ? [] : [...lines, ...remedies];
}

/** Newest first. A user without access to events still gets the container states. */
async function warningEvents(steps: Steps, namespace: string): Promise<readonly Event[]> {
  try {
    return newestFirst(await steps.get<Event>(namespace, WARNINGS));
  } catch (error) {
    if (!(error instanceof CliError)) throw error;
    steps.noteOnce(`Warning: cannot list events: ${String(error.fields['found'])}`);
    return [];
  }
}

function describeEvent(event: Event): string {
  return `${event.involvedObject.kind} ${event.involvedObject.name}: ${eventText(event)}`;
}

function describeContainer(pod: KubeObject): readonly string[] {
  const container = blockingContainer(pod);
  return container === undefined ? [] : [`${titleOf(pod)}: ${containerText(container)}`];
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
    if (logSettingsIn(initdataOf(pod)).containers.includes(container.name)) continue;
    const { name, namespace } = pod.metadata;
    const where = ['--namespace', namespace, '--container', container.name];
    const argv = ['logs', name, ...where, '--tail', LOG_LINES];
    steps.show('kubectl', argv);
    steps.context.printer.note((await steps.query(argv)).stdout);
  }
}
