/** Decides whether a pod may use native sidecars: init containers with `restartPolicy: Always`. */
import { invalid } from '../fields.ts';
import { RENEWER_NAME } from '../objects/names.ts';
import type { PodDraft } from './injector.ts';

/** The first Kubernetes release that enables them by default. */
export const NATIVE_SIDECARS_MINOR = 29;

/**
 * An older cluster would wait forever for a sidecar to exit. So if the version is unknown, only a
 * pod that depends on native sidecars anyway gets one.
 *
 * @throws KubernetesError KUBERNETES_FIELD_INVALID if a feature needs a newer cluster
 */
export function hasNativeSidecars(pod: PodDraft): boolean {
  const minor = pod.settings.kubernetesMinor;
  if (minor !== undefined && minor >= NATIVE_SIDECARS_MINOR) return true;
  const feature = pod.nativeSidecarsFor;
  if (minor === undefined) {
    const containers = [...pod.applications, pod.previous.get(RENEWER_NAME)];
    return (
      feature !== undefined || containers.some((one) => one?.isInit === true && one.keepsRunning)
    );
  }
  if (feature === undefined) return false;
  const version = { path: pod.spec.path, value: `Kubernetes 1.${minor}` };
  throw invalid(
    version,
    `Kubernetes 1.${NATIVE_SIDECARS_MINOR} or later: ${feature} needs native sidecars`,
  );
}
