/** Waits until the pods of a deployment have started, and reports what blocks them. */
import { pause } from '@witan/client';
import { CliError } from '../errors.ts';
import { EXIT } from '../exit-codes.ts';
import { diagnose, showLogs } from './diagnose.ts';
import { initdataOf, isActive, isKind, titleOf, type KubeObject } from '../kubernetes/objects.ts';
import { progressOf, WORKLOAD_KINDS, type Progress } from './progress.ts';
import type { Steps } from '../kubernetes/steps.ts';

/** The workloads to wait for. */
export interface Awaited {
  /** Applied objects of any kind. */
  readonly objects: readonly KubeObject[];
  /**
   * The namespace of each initdata digest. This finds the pods of CronJobs and custom resources,
   * which have no status that shows them.
   */
  readonly digests?: ReadonlyMap<string, string>;
}

interface Observed extends Progress {
  readonly object: KubeObject;
}

const POLL_INTERVAL_MS = 1_000;
const REPORT_INTERVAL_MS = 10_000;

/** @throws CliError CLI_STEP_FAILED if a workload fails or is not ready in time */
export async function waitForPods(steps: Steps, { objects, digests }: Awaited): Promise<void> {
  const workloads = objects.filter((object) => isKind(object, ...WORKLOAD_KINDS));
  const namespaces = [
    ...workloads.map((one) => one.metadata.namespace),
    ...(digests?.values() ?? []),
  ];
  const deadline = performance.now() + steps.timeoutMs;
  let nextReport = performance.now() + REPORT_INTERVAL_MS;
  let wasReady = true;
  for (;;) {
    const observed = await observe(steps, workloads);
    const hasFailed = observed.some(({ state }) => state === 'failed');
    const isLast = hasFailed || performance.now() >= deadline;
    const isReportDue = performance.now() >= nextReport;
    let blocked = observed.filter(isBlocked);
    const needsPods = blocked.length === 0 ? digests !== undefined : isLast || isReportDue;
    const pods = needsPods ? await steps.pods(namespaces) : [];
    if (blocked.length === 0) blocked = unreadyPods(pods, digests);
    // A container that exits right after its start is ready for a moment, so look twice.
    if (blocked.length === 0 && (wasReady || isLast)) {
      if (observed.length > 0) steps.noteOnce(observed.map(describe).join(', '));
      return;
    }
    wasReady = blocked.length === 0;
    if (isLast) await fail(steps, blocked, pods);
    if (isReportDue) {
      const findings = await diagnose(steps, objectsIn(blocked), pods);
      for (const line of [...blocked.map(describe), ...findings]) steps.noteOnce(line);
      nextReport = performance.now() + REPORT_INTERVAL_MS;
    }
    await pause(POLL_INTERVAL_MS, steps.context.signal);
  }
}

async function observe(steps: Steps, workloads: readonly KubeObject[]): Promise<Observed[]> {
  const live = new Map((await steps.live(workloads)).map((one) => [titleOf(one), one]));
  return workloads.map((wanted) => {
    const object = live.get(titleOf(wanted));
    if (object !== undefined) return { object, ...progressOf(object) };
    return wanted.spec?.ttlSecondsAfterFinished === undefined
      ? { object: wanted, state: 'failed', detail: 'not found' }
      : { object: wanted, state: 'completed', detail: 'finished and deleted; result unknown' };
  });
}

function unreadyPods(pods: readonly KubeObject[], digests: Awaited['digests']): Observed[] {
  return pods
    .filter(isActive)
    .map((object) => ({ object, ...progressOf(object) }))
    .filter((pod) => isBlocked(pod) && digests?.has(initdataOf(pod.object)?.digest ?? '') === true);
}

async function fail(
  steps: Steps,
  blocked: readonly Observed[],
  pods: readonly KubeObject[],
): Promise<never> {
  const failed = blocked.filter(({ state }) => state === 'failed');
  const culprits = failed.length > 0 ? failed : blocked;
  const objects = objectsIn(culprits);
  const findings = await diagnose(steps, objects, pods);
  const lines = [...culprits.map(describe), ...findings];
  steps.context.printer.note(lines.map((line) => `${line}\n`).join(''));
  await showLogs(steps, objects, pods);
  const fields = {
    command: 'kubectl get',
    exitCode: EXIT.failed,
    objects: objects.map(titleOf).join(', '),
    found: findings[0] ?? lines[0] ?? '',
  };
  throw new CliError('CLI_STEP_FAILED', 'pods did not become ready', { fields });
}

function isBlocked({ state }: Observed): boolean {
  return state === 'pending' || state === 'failed';
}

function objectsIn(observed: readonly Observed[]): readonly KubeObject[] {
  return observed.map(({ object }) => object);
}

function describe({ object, detail }: Observed): string {
  return `${titleOf(object)} (${detail})`;
}
