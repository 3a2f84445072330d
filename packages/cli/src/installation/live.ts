/** The Coordinators' objects in Kubernetes. The host controls them, so they prove nothing. */
import { pause } from '@witan/client';
import type { Placement } from '@witan/kubernetes';
import { diagnose, showLogs } from '../rollout/diagnose.ts';
import { conditionOf, initdataOf, isActive, type KubeObject } from '../kubernetes/objects.ts';
import type { Steps } from '../kubernetes/steps.ts';
import { waitForPods } from '../rollout/wait.ts';
import { CliError } from '../errors.ts';

/** The name and namespace of an installation. */
export interface Named {
  readonly name: string;
  readonly namespace: string;
}

/** A running installation. */
export interface Live {
  readonly statefulSet: KubeObject;
  readonly pods: readonly KubeObject[];
  readonly placement: Placement;
  readonly storage: string;
  readonly storageClass: string;
  /** The memory limit of each replica. */
  readonly memory: string | undefined;
  /** The Helm release that manages it, if any. */
  readonly release: string | undefined;
}

interface Sized {
  readonly containers?: readonly { resources?: { limits?: { memory?: string } } }[];
}

interface Claim {
  readonly spec?: {
    readonly storageClassName?: string;
    readonly resources?: { readonly requests?: { readonly storage?: string } };
  };
}

const POLL_INTERVAL_MS = 1_000;

/** @throws CliError CLI_NO_PODS, CLI_KUBECTL_FAILED */
export async function readLive(steps: Steps, { name, namespace }: Named): Promise<Live> {
  const [statefulSet] = await steps.get(namespace, [`statefulset/${name}`]);
  if (statefulSet === undefined) throw new CliError('CLI_NO_PODS', { fields: { namespace, name } });
  const { template, volumeClaimTemplates = [] } = statefulSet.spec ?? {};
  const { nodeSelector, tolerations, imagePullSecrets } = (template?.spec ?? {}) as Placement;
  const claim = (volumeClaimTemplates[0] as Claim | undefined)?.spec;
  return {
    statefulSet,
    pods: await podsOf(steps, { name, namespace }),
    placement: {
      ...(nodeSelector && { nodeSelector }),
      ...(tolerations && { tolerations }),
      ...(imagePullSecrets && { imagePullSecrets }),
    },
    storage: claim?.resources?.requests?.storage ?? '',
    storageClass: claim?.storageClassName ?? '',
    memory: (template?.spec as Sized | undefined)?.containers?.[0]?.resources?.limits?.memory,
    release: statefulSet.metadata.annotations?.['meta.helm.sh/release-name'],
  };
}

async function podsOf(steps: Steps, { name, namespace }: Named): Promise<readonly KubeObject[]> {
  const pods = await steps.pods([namespace]);
  return pods.filter(({ metadata: { ownerReferences = [] } }) =>
    ownerReferences.some((owner) => owner.kind === 'StatefulSet' && owner.name === name),
  );
}

/** Counts the ready pods with this initdata. */
export function countUpdated(pods: readonly KubeObject[], hostData: string): number {
  return pods.filter(
    (pod) => isActive(pod) && conditionOf(pod, 'Ready') && initdataOf(pod)?.digest === hostData,
  ).length;
}

/**
 * Waits until all replicas run the new configuration and no other pod is left. The timeout starts
 * again with each replica.
 *
 * @throws CliError CLI_UPGRADE_BLOCKED, CLI_STEP_FAILED, CLI_KUBECTL_FAILED
 */
export async function waitForRollout(
  steps: Steps,
  { statefulSet }: Live,
  { hostData, replicas }: { readonly hostData: string; readonly replicas: number },
  whileWaiting: (pods: readonly KubeObject[]) => Promise<void>,
): Promise<void> {
  let most = -1;
  let deadlineMs = 0;
  for (;;) {
    const pods = await podsOf(steps, statefulSet.metadata);
    const updated = countUpdated(pods, hostData);
    if (updated > 0) steps.noteOnce(`${updated} of ${replicas} replicas are updated and ready.`);
    // The StatefulSet's status also covers a change of placement, which is not in the initdata.
    if (updated === replicas && pods.length === replicas) break;
    if (updated > most) [most, deadlineMs] = [updated, performance.now() + steps.timeoutMs];
    if (performance.now() >= deadlineMs) {
      const findings = await diagnose(steps, [statefulSet], pods);
      steps.context.printer.note(findings.map((line) => `${line}\n`).join(''));
      await showLogs(steps, [statefulSet], pods);
      throw blocked(
        `timed out with ${updated} of ${replicas} replicas updated and ${pods.length} pods`,
        'fix the cause and rerun this command, or pass another --image or --settings',
      );
    }
    await whileWaiting(pods);
    await pause(POLL_INTERVAL_MS, steps.context.signal);
  }
  await waitForPods(steps, { objects: [statefulSet] });
}

/** The error for a condition that stops an upgrade. Nothing is left half done. */
export function blocked(reason: string, nextStep: string): CliError {
  return new CliError('CLI_UPGRADE_BLOCKED', `${reason}; ${nextStep}`);
}
