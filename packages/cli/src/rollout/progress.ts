/** Derives the progress of a workload from its status, by the rules of `kubectl rollout status`. */
import { conditionOf, type KubeObject } from '../kubernetes/objects.ts';

/** The state of a workload, with a short description. */
export interface Progress {
  readonly state: 'pending' | 'ready' | 'completed' | 'failed';
  readonly detail: string;
}

/** Kinds whose status shows whether their pods have started. */
export const WORKLOAD_KINDS: readonly string[] = [
  'Deployment',
  'StatefulSet',
  'DaemonSet',
  'ReplicaSet',
  'ReplicationController',
  'Job',
  'Pod',
];

/** @param object a live object of one of `WORKLOAD_KINDS` */
export function progressOf(object: KubeObject): Progress {
  if (object.kind === 'Pod') return ofPod(object);
  if (object.kind === 'Job') return ofJob(object);
  const { kind, metadata, spec = {}, status = {} } = object;
  if ((status.observedGeneration ?? 0) < (metadata.generation ?? 0)) {
    return pending('its controller has not seen the update yet');
  }
  const isDaemonSet = kind === 'DaemonSet';
  const wanted = (isDaemonSet ? status.desiredNumberScheduled : spec.replicas) ?? 0;
  const updated = (isDaemonSet ? status.updatedNumberScheduled : status.updatedReplicas) ?? 0;
  const available = isDaemonSet ? status.numberAvailable : status.availableReplicas;
  // A StatefulSet has no count of available pods before Kubernetes 1.22.
  const ready = (kind === 'StatefulSet' ? status.readyReplicas : available) ?? 0;
  const { type, rollingUpdate } = spec.updateStrategy ?? {};
  const rolls = type !== 'OnDelete' && !kind.startsWith('Replica');
  if (rolls && updated < wanted - (rollingUpdate?.partition ?? 0)) {
    return pending(`${updated} of ${wanted} pods are updated`);
  }
  if (kind === 'Deployment' && (status.replicas ?? 0) > updated) {
    return pending('old pods are waiting for their replacements');
  }
  if (ready < wanted) return pending(`${ready} of ${wanted} pods are ready`);
  const isOutdated = type !== undefined && updated < wanted;
  const detail = isOutdated ? `ready, but ${wanted - updated} pods run the old template` : 'ready';
  return { state: 'ready', detail };
}

function ofPod(pod: KubeObject): Progress {
  const phase = pod.status?.phase;
  if (phase === 'Succeeded') return { state: 'completed', detail: 'completed' };
  if (phase === 'Failed') return { state: 'failed', detail: 'failed' };
  return conditionOf(pod, 'Ready') ? { state: 'ready', detail: 'ready' } : pending('not ready');
}

/** A Job may run for hours, so it is enough that its pods have started. */
function ofJob(job: KubeObject): Progress {
  const failure = conditionOf(job, 'Failed') ?? conditionOf(job, 'FailureTarget');
  if (failure !== undefined) return { state: 'failed', detail: `failed: ${failure.message ?? ''}` };
  if (conditionOf(job, 'Complete')) return { state: 'completed', detail: 'completed' };
  if (job.spec?.suspend === true) return { state: 'ready', detail: 'suspended' };
  const isRunning = (job.status?.ready ?? 0) > 0;
  return isRunning ? { state: 'ready', detail: 'running' } : pending('no pod is running');
}

function pending(detail: string): Progress {
  return { state: 'pending', detail };
}
