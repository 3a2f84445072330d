/** The steps `boot` and `pull`, and the same diagnosis for the pods of later steps. */
import { lastLine } from '../../../kubectl/kubectl.ts';
import { conditionOf, type ContainerStatus } from '../../../kubernetes/objects.ts';
import { blockingContainer, type Event } from '../../../kubernetes/pod-status.ts';
import { blocked, type ProbePod, type Probes, type Seen } from '../probes.ts';
import { Failure } from '../report.ts';
import { diagnoseRegistry } from './registry.ts';

/** Kata's default `create_container_timeout` is 60 s. */
const SLOW_PULL_SECONDS = 40;
const FASTER = 'use a closer --registry-mirror, or raise create_container_timeout in Kata';

/** The kubelet can report the sandbox as late as the first container. */
export function hasSandbox({ live }: Seen): boolean {
  const { state } = live.status?.containerStatuses?.[0] ?? {};
  const reason = (state?.waiting ?? state?.terminated)?.reason ?? '';
  if (conditionOf(live, 'PodReadyToStartContainers') !== undefined) return true;
  return state !== undefined && !/^Container(?:Creating|StatusUnknown)$/.test(reason);
}

export async function checkBoot(probes: Probes, pods: readonly ProbePod[]): Promise<void> {
  await probes.start(pods);
  await probes.wait('the sandbox', pods, ({ node }, seen) => {
    if (hasSandbox(seen)) probes.report.pass(node.name, 'the sandbox started');
    return hasSandbox(seen);
  });
}

/** The guest pulls between the kubelet's event `Created` and the container's start. */
export async function checkPull(probes: Probes, pods: readonly ProbePod[]): Promise<void> {
  const { steps, report, namespace, plan } = probes;
  await probes.wait('the image', pods, async (pod, seen) => {
    await requireStartable(probes, pod, seen, plan.images.initializer);
    const { running, terminated } = seen.live.status?.containerStatuses?.[0]?.state ?? {};
    const started = running ?? terminated;
    if (started === undefined) return false;
    const selector = `--field-selector=reason=Created,involvedObject.name=${pod.name}`;
    const [created] = await steps.get<Event>(namespace, ['events', selector]);
    const seconds =
      (Date.parse(started.startedAt ?? '') - Date.parse(created?.lastTimestamp ?? '')) / 1000;
    const text = `the guest pulled the image${seconds >= 0 ? ` in ${seconds} s` : ''}`;
    if (seconds > SLOW_PULL_SECONDS)
      report.warn(pod.node.name, `${text}, and Kata allows 60 s by default; ${FASTER}`);
    else report.pass(pod.node.name, text);
    return true;
  });
}

/** Why the runtime could not start a container, if so. */
export function startErrorOf(container: ContainerStatus | undefined): string | undefined {
  const { waiting, terminated } = container?.state ?? {};
  const { reason = '', message = '' } = waiting ?? terminated ?? {};
  return /^(?:Start|RunContainer|CreateContainer)Error$/.test(reason) ? message : undefined;
}

/** @throws Failure if the node or the guest cannot start the pod's next container */
export async function requireStartable(
  probes: Probes,
  pod: ProbePod,
  seen: Seen,
  image: string,
): Promise<void> {
  const container = blockingContainer(seen.live);
  if (
    /Err|BackOff|Invalid/.test(container?.state?.waiting?.reason ?? '') &&
    startErrorOf(container) === undefined
  )
    throw blocked(pod, seen);
  const error = startErrorOf(container);
  if (error === undefined) return;
  if (/blocked by policy/.test(error)) throw blocked(pod, seen);
  const { name } = pod.node;
  const [message] = error.split('Stack backtrace');
  const text = `the guest cannot start ${image.split('@')[0]}: ${message}`;
  if (/No space left|unpack layer/i.test(error))
    throw new Failure(
      name,
      text,
      'give the guest more memory for its images (docs/install/reference-values.md#memory)',
    );
  if (/sys\/kernel\/config/.test(error))
    throw new Failure(
      name,
      text,
      'mount configfs at /sys/kernel/config on the node and in the guest',
    );
  const found = await diagnoseRegistry(probes, pod.node, image);
  const usual = /deadline exceeded|timed? ?out/i.test(error)
    ? FASTER
    : 'check that the class pulls images in the guest, and run journalctl -t kata on the node';
  throw new Failure(name, `${found.text}; ${text}`, found.fix ?? usual);
}

/** The name and last message of a container that ran and failed. */
export async function crashOf(
  probes: Probes,
  pod: ProbePod,
  { live }: Seen,
): Promise<{ readonly container: string; readonly text: string } | undefined> {
  const container = blockingContainer(live);
  const exit = container?.state?.terminated;
  if (container === undefined || exit === undefined) return undefined;
  const log = await probes.log(pod, container.name);
  const lines = log.split('\n').filter((line) => !line.startsWith('witan-probe '));
  const text =
    lines.findLast((line) => /^witan-initializer: [A-Z]/.test(line)) ?? lastLine(lines.join('\n'));
  return {
    container: container.name,
    text: text || `the probe exited with code ${exit.exitCode}: ${exit.reason}`,
  };
}
