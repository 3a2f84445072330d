/** Gets a pod's encrypted log from Kubernetes. */
import { once } from 'node:events';
import { fieldsOf } from '@witan/core';
import { LOGS_NAME } from '@witan/kubernetes';
import type { CommandContext } from '../context.ts';
import { errorsIn } from '../kubectl/kubectl-messages.ts';
import { contextFlag, kubectlFailed, startKubectl } from '../kubectl/kubectl.ts';
import type { ContainerStatus, KubeObject } from '../kubernetes/objects.ts';
import type { Steps } from '../kubernetes/steps.ts';
import { withBackpressure } from '../stdio/streams.ts';
import type { LogDecoder } from './decoder.ts';
import type { Emit } from './stream.ts';

const ERROR_CHARS_MAX = 8192;

/** The status of a container or an init container. */
export function statusOf({ status = {} }: KubeObject, name: string): ContainerStatus | undefined {
  const { initContainerStatuses = [], containerStatuses = [] } = status;
  return [...initContainerStatuses, ...containerStatuses].find((one) => one.name === name);
}

/** The name under which the pod writes its log. */
export function hostnameOf({ metadata, spec }: KubeObject): string {
  const { hostname } = fieldsOf(spec);
  return typeof hostname === 'string' ? hostname : metadata.name.slice(0, 63).replace(/[-.]+$/, '');
}

/** Reads all that the kubelet serves. @throws CliError CLI_KUBECTL_FAILED */
export async function readPodLog(
  steps: Steps,
  pod: KubeObject,
  { decoder, emit, follows }: { decoder: LogDecoder; emit: Emit; follows: boolean },
): Promise<void> {
  const { name, namespace } = pod.metadata;
  const argv = ['logs', `pod/${name}`, `--namespace=${namespace}`, `--container=${LOGS_NAME}`];
  const { restartCount = 0, state } = statusOf(pod, LOGS_NAME) ?? {};
  if (restartCount > 0) {
    const text = `${LOGS_NAME} has restarted, so output may be missing; restarts: ${restartCount}`;
    emit({ kind: 'warning', text });
    // While it waits for a restart, both requests would return the same log.
    const earlier = state?.waiting ? undefined : await steps.query([...argv, '--previous']);
    if (earlier?.ok === true) await decoder.read([Buffer.from(earlier.stdout)]);
  }
  if (follows) await follow(steps.context, [...argv, '--follow'], decoder);
  else {
    const { ok, stdout, errors } = await steps.query(argv);
    if (!ok) throw kubectlFailed(argv, errors);
    await decoder.read([Buffer.from(stdout)]);
  }
  const isLive = follows ? steps.context.signal.aborted : state?.running !== undefined;
  decoder.finish(isLive ? Date.now() : undefined);
}

async function follow(
  { env, signal, kubernetes }: CommandContext,
  argv: readonly string[],
  decoder: LogDecoder,
): Promise<void> {
  const child = startKubectl(env, [...argv, ...contextFlag(kubernetes.kubeContext)]);
  let stderr = '';
  child.stderr?.on('data', (text) => (stderr = (stderr + String(text)).slice(-ERROR_CHARS_MAX)));
  const closed = once(child, 'close').catch(() => undefined);
  try {
    if (child.stdout) await decoder.read(withBackpressure(child.stdout, signal));
    await closed;
    if (child.exitCode !== 0) throw kubectlFailed(argv, errorsIn(stderr));
  } catch (error) {
    if (!signal.aborted) throw error;
  } finally {
    child.stdin?.destroy();
    child.kill();
  }
}
