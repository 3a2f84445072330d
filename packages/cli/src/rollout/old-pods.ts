/** The pods of earlier revisions, and the entries that the manifest keeps for them. */
import { parseReferenceValues } from '@witan/attestation';
import { pause } from '@witan/client';
import { acceptsAll } from '@witan/manifest';
import { initdataIn, type Part } from '../applications/parts.ts';
import { conditionOf, hasFinished, initdataOf, isActive, isKind } from '../kubernetes/objects.ts';
import type { KubeObject } from '../kubernetes/objects.ts';
import type { Steps } from '../kubernetes/steps.ts';
import { withFormer } from '../manifests/former-manifest.ts';

const POLL_INTERVAL_MS = 1_000;

/** The digests of the initdata that a part accepts. */
export function podsIn({ workloads }: Part): ReadonlySet<string> {
  return new Set([...workloads.values()].flatMap((one) => one.referenceValues.map(initdataIn)));
}

/** The digest of a pod's initdata; empty if it has none. */
export function digestOf(object: KubeObject): string {
  return initdataOf(object)?.digest ?? '';
}

/** Waits for terminating pods with these initdata digests. @returns those that stay */
export async function remainingPods(
  steps: Steps,
  namespaces: readonly string[],
  digests: ReadonlySet<string>,
): Promise<readonly KubeObject[]> {
  const deadlineMs = performance.now() + steps.timeoutMs;
  while (digests.size > 0) {
    const all = await steps.pods(namespaces);
    const pods = all.filter((pod) => !hasFinished(pod) && digests.has(digestOf(pod)));
    if (pods.every(isActive) || performance.now() >= deadlineMs) return pods;
    steps.noteOnce('Waiting for the old pods to stop.');
    await pause(POLL_INTERVAL_MS, steps.context.signal);
  }
  return [];
}

/**
 * A StatefulSet waits for a pod that is not ready before it replaces any, even that pod itself. So
 * the pod of a failed revision would block the rollback or the fix.
 *
 * @param failed the initdata digests of the revisions whose rollout did not finish
 */
export async function deleteStuckPods(
  steps: Steps,
  objects: readonly KubeObject[],
  failed: ReadonlySet<string>,
): Promise<void> {
  const sets = objects.filter(
    (one) => isKind(one, 'StatefulSet') && one.spec?.updateStrategy?.type !== 'OnDelete',
  );
  if (failed.size === 0) return;
  for (const pod of await steps.pods(sets.map(({ metadata }) => metadata.namespace))) {
    const { name, namespace, ownerReferences = [] } = pod.metadata;
    const owner = ownerReferences.find(({ kind }) => kind === 'StatefulSet')?.name;
    const isOwn = sets.some(
      ({ metadata }) => metadata.name === owner && metadata.namespace === namespace,
    );
    if (!isOwn || !isActive(pod) || conditionOf(pod, 'Ready') || !failed.has(digestOf(pod)))
      continue;
    const flags = ['--namespace', namespace, '--wait=false', '--ignore-not-found'];
    await steps.kubectl(['delete', `pod/${name}`, ...flags]);
  }
}

/**
 * A revision's part after its rollout, with the active reference values that are still needed.
 * Kubernetes does not restart a pod whose initdata is unchanged, and even a restarted one meets
 * stricter values only on an updated node. So its previous values stay until `upgradeDone`.
 *
 * @param running the initdata digests of earlier pods
 * @returns also the workloads that wait for `upgradeDone`
 */
export function settledPart(
  wanted: Part,
  active: Part,
  running: ReadonlySet<string>,
  upgradeDone: boolean,
): { readonly part: Part; readonly unreplaced: readonly string[] } {
  const unreplaced: string[] = [];
  const parse = (entry: unknown) => parseReferenceValues(entry, 'referenceValues');
  const workloads = [...wanted.workloads].map(([name, one]) => {
    const own = one.referenceValues;
    const former = withFormer(own, active.workloads.get(name)?.referenceValues).slice(own.length);
    const ofSamePods = former.filter((entry) => initdataIn(entry) === initdataIn(own[0]));
    const waits = !upgradeDone && !acceptsAll(own.map(parse), ofSamePods.map(parse));
    if (waits) unreplaced.push(name);
    const kept = former.filter((entry) =>
      ofSamePods.includes(entry) ? waits : running.has(initdataIn(entry)),
    );
    return [name, { ...one, referenceValues: [...own, ...kept] }] as const;
  });
  return { part: { ...wanted, workloads: new Map(workloads) }, unreplaced };
}
