/** Finds the pod that the argument of `witan logs` names. */
import { CliError, wrongOption } from '../../errors.ts';
import { currentNamespace } from '../../kubectl/kubeconfig.ts';
import { initdataOf, titleOf, type KubeObject } from '../../kubernetes/objects.ts';
import { isPartOf } from '../../kubernetes/pod-status.ts';
import type { Steps } from '../../kubernetes/steps.ts';
import { logSettingsIn } from '../../protections/log-readers.ts';

const SOURCE = /^(?:[a-zA-Z][\w.]*\/)?[a-z0-9][a-z0-9.-]*$/;

/** @throws CliError CLI_USAGE, CLI_LOGS_NOT_ENCRYPTED, CLI_KUBECTL_FAILED */
export async function findPod(
  steps: Steps,
  source: string,
  options: { readonly namespace?: string; readonly container?: string },
): Promise<KubeObject> {
  if (!SOURCE.test(source))
    throw wrongOption({ option: '<source>', expected: 'POD, TYPE/NAME or -', found: source });
  const {
    env,
    signal,
    kubernetes: { kubeContext },
  } = steps.context;
  const namespace = options.namespace ?? (await currentNamespace(env, { signal, kubeContext }));
  const [object] = await steps.get(namespace, [source.includes('/') ? source : `pod/${source}`]);
  const pod = object && object.kind !== 'Pod' ? await newestPod(steps, object) : object;
  if (pod === undefined) {
    const expected = `a pod, or a workload with pods, in the namespace ${namespace}`;
    throw wrongOption({ option: '<source>', expected, found: source });
  }
  const { containers } = logSettingsIn(initdataOf(pod));
  const { container = containers[0] ?? '' } = options;
  if (containers.includes(container)) return pod;
  const others = containers.length > 0 && { expected: containers.join(', '), found: container };
  throw new CliError('CLI_LOGS_NOT_ENCRYPTED', { fields: { pod: titleOf(pod), ...others } });
}

async function newestPod(steps: Steps, workload: KubeObject): Promise<KubeObject | undefined> {
  const createdAt = ({ metadata }: KubeObject): string => metadata.creationTimestamp ?? '';
  return (await steps.pods([workload.metadata.namespace]))
    .filter(({ metadata }) => metadata.ownerReferences?.some((one) => isPartOf(workload, one)))
    .toSorted((one, other) => createdAt(one).localeCompare(createdAt(other)))
    .at(-1);
}
