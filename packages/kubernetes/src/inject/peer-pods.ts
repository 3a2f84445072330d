/** Adapts a pod to a VM that has no devices from its node; see objects/peer-pods.ts. */
import { KubernetesError } from '../errors.ts';
import { asFields, field, optionalList } from '../fields.ts';
import { isPeerPodClass, PEER_POD_TEXTS } from '../objects/peer-pods.ts';
import { gpusOf } from '../policy/container/gpus.ts';
import type { Injector, PodDraft } from './injector.ts';
import { ENCRYPTED_VOLUMES } from './volumes/volume-claims.ts';

/** Runs first: other injectors read `measured.peerPod`, and copy the medium of volumes. */
export const peerPods: Injector = { inject };

function inject(pod: PodDraft): void {
  const { spec, settings } = pod;
  if (settings.simulated !== undefined || !isPeerPodClass(spec.value.runtimeClassName)) return;
  pod.measured.peerPod = true;
  Object.assign(pod.guestFiles, PEER_POD_TEXTS);
  refuseDevices(pod);
  for (const volume of optionalList(spec, 'volumes').map(asFields)) {
    const found = field(volume, 'emptyDir');
    const emptyDir = found && asFields(found).value;
    if (emptyDir === undefined || (emptyDir['medium'] ?? '') !== '') continue;
    Object.assign(volume.value, { emptyDir: { ...emptyDir, medium: 'Memory' } });
    const name = String(volume.value['name']);
    pod.warnings.push(`keeps the emptyDir ${name} in memory, because a peer pod has no disks`);
  }
}

function refuseDevices({ spec, requested, applications }: PodDraft): void {
  const refuse = (feature: string): never => {
    throw new KubernetesError('KUBERNETES_POLICY_IMPOSSIBLE', {
      path: spec.path,
      expected: `a bare-metal runtime class, or no ${feature} (docs/install/azure.md)`,
      found: `a peer pod with ${feature}`,
    });
  };
  if ((requested(ENCRYPTED_VOLUMES) ?? []).length > 0) refuse('encrypted volumes');
  if (applications.some((one) => optionalList(one, 'volumeDevices').length > 0))
    refuse('block devices');
  if (applications.some((one) => gpusOf(one) > 0)) refuse('GPUs');
}
