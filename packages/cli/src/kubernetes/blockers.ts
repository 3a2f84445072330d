/**
 * Finds why a pod is not ready, and the remedy, for rollouts, `doctor` and the dashboard. The host
 * writes statuses, events and logs, and so chooses among the remedies. None of them may lose data.
 */
import { refusalText } from '@witan/client';
import { splitErrorText } from '@witan/core';
import { INITIALIZER_NAME } from '@witan/kubernetes';
import { shellWord } from '../output/shell-word.ts';
import { logSettingsIn } from '../protections/log-readers.ts';
import { initdataOf, type ContainerStatus, type KubeObject } from './objects.ts';
import {
  blockingContainer,
  containerText,
  eventText,
  exitOf,
  explains,
  hasRun,
  isReady,
  type Event,
} from './pod-status.ts';

/** What keeps a pod from working. */
export interface Blocker {
  /** `refused` by Witan, `pending` before its containers start, or else `unready`. */
  readonly stage: 'refused' | 'pending' | 'unready';
  /** False if a healthy pod can be in this state, as during a rollout. */
  readonly isFailure: boolean;
  readonly text: string;
  readonly next: string;
}

/** What is known about a pod besides its status. */
export interface Clues {
  /** Newest first. They may include those of other objects. */
  readonly events?: readonly Event[] | undefined;
  /** The end of the blocking container's log, if that is one of Witan's. */
  readonly log?: string | undefined;
}

/** How to replace a workload's pods. */
export const REDEPLOY: string = 'install it again with witan helm upgrade or witan deploy';

const START_MINUTES_MAX = 5;
/** Binding a new claim delays scheduling for a moment. */
const SCHEDULING_MS_MAX = 20_000;
/** An election, or the restart of a Coordinator, is over well within this time. */
const UNSERVED_MS_MAX = 15_000;
/** An error that has occurred this often is not taken for a transient one. */
const REPEATS = 3;
/** The exit code of a container that the runtime could not start. */
const START_ERROR = 128;
const RECENT_RESTART_MS = 10 * 60_000;
/** A restart changes the condition `Ready` at about the time when the container starts. */
const STATUS_DELAY_MS = 5_000;
/** How Kata's agent refuses a request. */
const BLOCKED = /is blocked by policy/;
/** The reasons for which a container of a healthy pod waits. */
const STARTING = /^(?:ContainerCreating|PodInitializing|)$/;
/** Errors of a Coordinator that is restarting or electing a leader. */
const TRANSIENT = /CLIENT_(?:UNREACHABLE|NOT_SERVED|ABORTED)/;

/** The refusals whose next step is harmless if the log is forged. */
const SAFE_CODES = /^(?:ORDINAL_NOT_LISTED|SECRET_NOT_SET|ISSUED_FULL|WORKLOAD_NOT_YOURS)$/;
const QUOTE_CHARS_MAX = 400;

/** By a pattern for the reason or the message. The first match applies. */
const REMEDIES: readonly (readonly [RegExp, string])[] = [
  [BLOCKED, `the pod differs from what was signed: ${REDEPLOY}; see also witan policy explain`],
  [
    /Get resource failed/,
    'the key broker gave the guest no registry login or image key: search the Coordinators’ logs ' +
      'for "key broker refused a request"',
  ],
  [
    /no space left on device/i,
    'expand the volume, or raise the memory limit if the guest has no room for its images',
  ],
  [
    /ErrImage|ImagePull|InvalidImageName|pull image|Image Pull error/i,
    'check that the image exists, and that both the node and the guest can reach the registry ' +
      'and log in (docs/deploy/registry-access.md)',
  ],
  [
    /exec: "|executable file not found/,
    'correct the container’s command or image in your files, and deploy them again',
  ],
  [/OOMKilled/, 'raise the container’s memory limit in your files, and deploy them again'],
  [
    /(?:secret|configmap) "[^"]*" not found|couldn't find key/,
    'create the missing Secret, ConfigMap or key',
  ],
  [
    /ProvisioningFailed|FailedBinding|PersistentVolumeClaim/i,
    'check that the claim and its StorageClass exist, and that the provisioner runs',
  ],
  [
    /Unschedulable|FailedScheduling/,
    'add or uncordon a node that has the runtime class and room for the pod',
  ],
  [
    /Failed(?:Mount|AttachVolume|MapVolume)/,
    'check the storage driver, and that no other node has the volume attached',
  ],
  [
    /FailedCreatePodSandBox|NetworkNotReady/,
    'check the Kata runtime and the network plugin on the pod’s node',
  ],
  [/NodeNotReady/, 'restart the pod’s node, or remove it from Kubernetes if it is lost'],
];

/** @returns undefined if the pod is ready and stable, or has done its work */
export function blockerOf(pod: KubeObject, { events = [], log }: Clues = {}): Blocker | undefined {
  if (isFinishing(pod)) return undefined;
  if (isReady(pod)) return restarting(pod);
  const container = blockingContainer(pod);
  const found =
    (container && (logged(pod, container, log) ?? stopped(pod, container))) ??
    waiting(
      pod,
      container,
      events.filter((event) => explains(event, pod)),
    );
  const isOverdue = ageOf(unreadySince(pod)) > START_MINUTES_MAX * 60_000;
  if (found.isFailure || !isOverdue) return found;
  const text = `not ready for over ${START_MINUTES_MAX} minutes: ${found.text}`;
  return { ...found, isFailure: true, text };
}

/** The pod of a Job stops being ready when its first container has completed. */
function isFinishing({ spec, status }: KubeObject): boolean {
  const containers = status?.containerStatuses ?? [];
  const isDone = ({ state }: ContainerStatus): boolean => state?.terminated?.exitCode === 0;
  return (
    (spec?.restartPolicy ?? 'Always') !== 'Always' &&
    containers.some(isDone) &&
    containers.every((one) => one.ready === true || isDone(one))
  );
}

/** Without a probe, a container in a crash loop is ready whenever it runs. */
function restarting(pod: KubeObject): Blocker | undefined {
  const { initContainerStatuses = [], containerStatuses = [] } = pod.status ?? {};
  const container = [...initContainerStatuses, ...containerStatuses].find(isLooping);
  const found = container && stopped(pod, container);
  return found && { ...found, isFailure: false };
}

/** Kubernetes never resets the count, so the previous run must also have begun recently. */
function isLooping({ state, lastState, restartCount = 0 }: ContainerStatus): boolean {
  const isRecent = ageOf(lastState?.terminated?.startedAt) < RECENT_RESTART_MS;
  return state?.running !== undefined && restartCount >= REPEATS && isRecent;
}

/** Witan's containers retry after a refusal, so only their log shows it. */
function logged(pod: KubeObject, { name, state }: ContainerStatus, log = ''): Blocker | undefined {
  const last = log
    .split('\n')
    .findLast((line) => line !== '' && !/: (?:trying again|attested|SIMULATED TEE) /.test(line));
  const [error] = /\b[A-Z][A-Z0-9]*_[A-Z0-9_]+: [^;]*/.exec(last ?? '') ?? [];
  if (error === undefined) return undefined;
  const [, code = ''] = /\b(?:remoteCode|reason)=(\w+)/.exec(error) ?? [];
  const isTransient = TRANSIENT.test(error) && code !== 'ISSUED_FULL';
  const [, step] = splitErrorText((SAFE_CODES.test(code) && refusalText(code)) || '');
  const read = code.startsWith('VOLUME_')
    ? 'compare with witan volume list before you approve anything ' +
      '(docs/operate/volume-operations.md#when-a-disk-is-refused)'
    : `see docs/operate/troubleshooting.md#pods, and ${logsCommand(pod, name)}`;
  const reach =
    'check that the Coordinators serve, that their Services exist, and that DNS and network ' +
    'policies let the pod call them';
  return {
    stage: isTransient ? 'pending' : 'refused',
    isFailure:
      !isTransient ||
      state?.running === undefined ||
      ageOf(state.running.startedAt) > UNSERVED_MS_MAX,
    text: `container ${name} logs "${error.slice(0, QUOTE_CHARS_MAX)}"`,
    next: step ?? (isTransient ? reach : read),
  };
}

/** A container that has exited, or that the runtime cannot start. */
function stopped(pod: KubeObject, container: ContainerStatus): Blocker | undefined {
  const { name, state, lastState, restartCount } = container;
  const hasRestarted = isLooping(container);
  const exit = hasRestarted ? lastState?.terminated : exitOf(container);
  if (exit === undefined && STARTING.test(state?.waiting?.reason ?? '')) return undefined;
  const text = containerText(container, exit);
  const logs = `${logsCommand(pod, name)}${hasRestarted ? ' --previous' : ''}`;
  const hasOutput =
    exit !== undefined && exit.reason !== 'StartError' && exit.exitCode !== START_ERROR;
  // The message of a program that has run is its own, and may mention anything.
  const all = hasOutput ? (exit.reason ?? '') : `${text} ${exit?.message ?? ''}`;
  const next = remedyOf(all) ?? (hasOutput ? logs : describeCommand(pod));
  if (BLOCKED.test(all)) {
    return {
      stage: 'refused',
      isFailure: true,
      text: `the guest policy refuses container ${name}`,
      next,
    };
  }
  const stage = name === INITIALIZER_NAME && hasOutput ? 'refused' : 'unready';
  return {
    stage,
    isFailure: true,
    text: hasRestarted ? `${text} (${restartCount} restarts)` : text,
    next,
  };
}

/** A pod that waits for a node, a volume, its VM or a probe. */
function waiting(
  pod: KubeObject,
  container: ContainerStatus | undefined,
  events: readonly Event[],
): Blocker {
  const { phase = 'Pending', conditions = [], message } = pod.status ?? {};
  const unscheduled = conditions.find(({ reason }) => reason === 'Unschedulable');
  // The scheduler's event only repeats the condition.
  const event = events.find(({ reason }) => !unscheduled || reason !== 'FailedScheduling');
  const parts = [
    message,
    unscheduled && `Unschedulable: ${unscheduled.message ?? ''}`,
    // A pod without its volumes or its VM has no container to blame.
    container && (event === undefined || hasRun(container)) && containerText(container),
    event && eventText(event),
  ];
  const text = parts.filter(Boolean).join('; ') || `the pod is ${phase}, and not ready`;
  const remedy = remedyOf(text);
  const wasReady =
    phase === 'Running' &&
    ageOf(container?.state?.running?.startedAt) - ageOf(unreadySince(pod)) > STATUS_DELAY_MS;
  const repeats = remedy !== undefined && (event?.series?.count ?? event?.count ?? 1) >= REPEATS;
  const isNodeLost = container === undefined && event?.reason === 'NodeNotReady';
  return {
    stage: phase === 'Pending' ? 'pending' : 'unready',
    isFailure: unscheduled
      ? ageOf(pod.metadata.creationTimestamp) > SCHEDULING_MS_MAX
      : wasReady || repeats || isNodeLost,
    text,
    next: remedy ?? describeCommand(pod),
  };
}

function remedyOf(text: string): string | undefined {
  return REMEDIES.find(([pattern]) => pattern.test(text))?.[1];
}

function unreadySince({ metadata, status }: KubeObject): string | undefined {
  const ready = status?.conditions?.find(({ type }) => type === 'Ready');
  return ready?.lastTransitionTime ?? metadata.creationTimestamp;
}

/** In milliseconds. NaN without a time, so that every comparison is false. */
function ageOf(time: string | undefined): number {
  return Date.now() - Date.parse(time ?? '');
}

function logsCommand(pod: KubeObject, container: string): string {
  const isEncrypted = logSettingsIn(initdataOf(pod)).containers.includes(container);
  const program = isEncrypted ? 'witan' : 'kubectl';
  return `${program} logs ${targetOf(pod)} --container ${shellWord(container)}`;
}

/** The command that shows an object's status and events. */
export function describeCommand(object: KubeObject): string {
  const kind = object.kind.toLowerCase().replaceAll(/[^a-z]/g, '');
  return `kubectl describe ${kind} ${targetOf(object)}`;
}

/** The command that sets the number of a StatefulSet's pods. */
export function scaleCommand(set: Pick<KubeObject, 'metadata'>, replicas: number | string): string {
  return `kubectl scale statefulset ${targetOf(set)} --replicas ${replicas}`;
}

/** The host chooses both names. Neither may become shell syntax or an option of kubectl. */
function targetOf({ metadata: { namespace, name } }: Pick<KubeObject, 'metadata'>): string {
  return `--namespace ${shellWord(namespace)} ${shellWord(name.replace(/^-+/, ''))}`;
}
