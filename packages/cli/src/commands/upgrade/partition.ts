/**
 * The partition of the Coordinators' StatefulSet: Kubernetes updates no pod below that ordinal.
 * From version 1.37 it deletes every other outdated pod that is not ready, and no replica is ready
 * without a leader. So at most one outdated pod may be at or above the partition (I14).
 *
 * The generated objects leave the field out, so that kubectl, Helm and GitOps tools keep its value.
 */
import { kubectlFailed } from '../../kubectl/kubectl.ts';
import type { KubeObject } from '../../kubernetes/objects.ts';
import type { Steps } from '../../kubernetes/steps.ts';

/** The lowest ordinal that Kubernetes updates. */
export function partitionOf({ spec }: KubeObject): number {
  return spec?.updateStrategy?.rollingUpdate?.partition ?? 0;
}

/** @param flags more options for kubectl @throws CliError CLI_KUBECTL_FAILED */
export async function setPartition(
  steps: Steps,
  { metadata: { name, namespace }, spec }: KubeObject,
  partition: number,
  ...flags: readonly string[]
): Promise<void> {
  // With this strategy, the user deletes each pod.
  if (spec?.updateStrategy?.type === 'OnDelete') return;
  const patch = JSON.stringify({ spec: { updateStrategy: { rollingUpdate: { partition } } } });
  // Flux removes the fields that kubectl's own managers have set.
  const options = ['--type=merge', '--field-manager=witan', `--patch=${patch}`, ...flags];
  const argv = ['patch', `statefulset/${name}`, '--namespace', namespace, ...options];
  const { ok, errors } = await steps.query(argv);
  if (!ok) throw kubectlFailed(argv, errors);
}

/**
 * Keeps the existing pods when the template changes. Added pods get the new template, because the
 * old one does not list their slots.
 *
 * @throws CliError CLI_KUBECTL_FAILED
 */
export async function holdPods(
  steps: Steps,
  statefulSet: KubeObject,
  ...flags: readonly string[]
): Promise<void> {
  await setPartition(steps, statefulSet, statefulSet.spec?.replicas ?? 0, ...flags);
}
