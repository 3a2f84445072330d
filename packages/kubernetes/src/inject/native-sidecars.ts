/** Decides whether a pod may use native sidecars: init containers with `restartPolicy: Always`. */
import { invalid } from '../fields.ts';
import { RENEWER_NAME } from '../objects/names.ts';
import type { PodDraft } from './injector.ts';

/** The first Kubernetes release that enables them by default. */
const FIRST_MINOR = 29;

/** Features that work only with native sidecars, and whether a pod uses each. */
const FEATURES: readonly (readonly [name: string, isUsed: (pod: PodDraft) => boolean])[] = [
  ['witan.dev/encrypted-volumes', (pod) => pod.requested.encryptedVolumes.length > 0],
  ['witan.dev/transit-keys', (pod) => pod.requested.transitKeys.length > 0],
  ['witan.dev/mesh', (pod) => pod.requested.mesh !== undefined],
];

/**
 * An older cluster would wait forever for a sidecar to exit. So if the version is unknown, only a
 * pod that depends on native sidecars anyway gets one.
 *
 * @throws KubernetesError KUBERNETES_FIELD_INVALID if a feature needs a newer cluster
 */
export function hasNativeSidecars(pod: PodDraft): boolean {
  const minor = pod.settings.kubernetesMinor;
  if (minor !== undefined && minor >= FIRST_MINOR) return true;
  const [feature] = FEATURES.find(([, isUsed]) => isUsed(pod)) ?? [];
  if (minor === undefined) {
    const containers = [...pod.applications, pod.previous.get(RENEWER_NAME)];
    return (
      feature !== undefined || containers.some((one) => one?.isInit === true && one.keepsRunning)
    );
  }
  if (feature === undefined) return false;
  const version = { path: pod.spec.path, value: `Kubernetes 1.${minor}` };
  throw invalid(version, `Kubernetes 1.${FIRST_MINOR} or later: ${feature} needs native sidecars`);
}
