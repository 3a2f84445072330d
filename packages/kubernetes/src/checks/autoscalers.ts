/** Finds autoscalers that would create pods which cannot start. */
import type { Warning } from '../report.ts';
import { keyPath } from '../fields.ts';
import { mapIn, textIn } from '../objects/pods.ts';
import { numberIn } from '../policy/container/security.ts';
import { fromEach, mapsAt } from '../objects/named.ts';
import type { CheckedDeployment, CheckedPod } from './deployment.ts';

/** The field with the most replicas, and its default, by the type of the autoscaler. */
const LIMITS: ReadonlyMap<string, readonly [key: string, fallback: number]> = new Map([
  ['HorizontalPodAutoscaler', ['maxReplicas', 0]],
  ['ScaledObject.keda.sh', ['maxReplicaCount', 100]],
]);

/** Autoscalers override `replicas`, from which volumes, DNS names and ordinals are derived. */
export function exceededReplicas({ objects, pods }: CheckedDeployment): readonly Warning[] {
  return fromEach(objects, (scaler) => {
    const limit = LIMITS.get(scaler.type);
    if (limit === undefined) return [];
    const [key, fallback] = limit;
    const spec = mapIn(scaler.top, 'spec');
    const most = numberIn(spec, key) ?? fallback;
    const reference = mapIn(spec, 'scaleTargetRef').value;
    return fromEach(targetsOf(pods, scaler.namespace, reference), (target) => {
      const problem = problemOf(target, most, key);
      const start = `${target.title} can scale to ${most} pods with the autoscaler ${scaler.name}`;
      const path = keyPath(spec.path, key);
      return problem === undefined ? [] : [{ path, text: `${start}, but ${problem}` }];
    });
  });
}

function problemOf({ pod, workload }: CheckedPod, most: number, key: string): string | undefined {
  const spec = mapIn(pod.object.top, 'spec');
  const isStatefulSet = pod.object.kind === 'StatefulSet';
  const templates = mapsAt(spec, 'volumeClaimTemplates[].metadata').map((one) =>
    textIn(one, 'name'),
  );
  const shared = workload.encryptedVolumes.find((name) => !templates.includes(name));
  if (shared !== undefined && most > 1) {
    return (
      `only one can use the encrypted volume ${shared}; set ${key} to 1, or give each pod its ` +
      "own volume with a StatefulSet's volumeClaimTemplates"
    );
  }
  const replicas = Math.max(numberIn(spec, 'replicas') ?? 1, 1);
  if (!isStatefulSet || most <= replicas) return undefined;
  return (
    `per-pod DNS names, mesh identities and encrypted volumes cover only ${replicas}; ` +
    `set replicas to ${most}, or ${key} to ${replicas}`
  );
}

/** Kata sizes the VM from the pod's limits, and on SEV-SNP its vCPUs are measured. */
export function resizedPods({ find, pods }: CheckedDeployment): readonly Warning[] {
  return fromEach(find('VerticalPodAutoscaler'), (scaler) => {
    const spec = mapIn(scaler.top, 'spec');
    const policies = mapsAt(spec, 'resourcePolicy.containerPolicies[]');
    const keepsLimits = policies.some(
      ({ value }) => value['containerName'] === '*' && value['controlledValues'] === 'RequestsOnly',
    );
    if (keepsLimits || mapIn(spec, 'updatePolicy').value['updateMode'] === 'Off') return [];
    return targetsOf(pods, scaler.namespace, mapIn(spec, 'targetRef').value).map(({ title }) => ({
      path: spec.path,
      text:
        `the autoscaler ${scaler.title} can change the limits of ${title}, which changes its VM ` +
        'and can fail its attestation; set controlledValues to RequestsOnly for the container *',
    }));
  });
}

function targetsOf(
  pods: readonly CheckedPod[],
  namespace: string,
  { kind, name }: Readonly<Record<string, unknown>>,
): readonly CheckedPod[] {
  return pods.filter(
    ({ pod }) =>
      pod.namespace === namespace &&
      pod.name === name &&
      pod.object.kind === (kind ?? 'Deployment'),
  );
}
