/** The Coordinators' objects in Kubernetes. The host controls them, so they prove nothing. */
import type { Placement } from '@witan/kubernetes';
import { conditionOf, isActive, type KubeObject } from '../kubernetes/objects.ts';
import type { Steps } from '../kubernetes/steps.ts';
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

/** Whether a pod is ready, and not terminating. */
export function isReady(pod: KubeObject): boolean {
  return isActive(pod) && conditionOf(pod, 'Ready') !== undefined;
}

/** The error for a condition that stops an upgrade. Nothing is left half done. */
export function blocked(reason: string, nextStep: string): CliError {
  return new CliError('CLI_UPGRADE_BLOCKED', `${reason}; ${nextStep}`);
}
