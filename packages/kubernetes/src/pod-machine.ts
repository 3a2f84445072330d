/** What a prepared pod needs of its virtual machine. */
import { asFields, field, optionalList, type Fields, type Located } from './fields.ts';
import { HYPERVISOR_ANNOTATION, podDemand, type PodDemand } from './objects/machine-size.ts';
import { isOwnContainer } from './inject/index.ts';
import { mapIn, type ConfidentialPod } from './objects/pods.ts';
import { asMillis } from './objects/quantity.ts';

/** The limits, volumes and annotations of a pod that concern its virtual machine. */
export interface PodMachine {
  readonly demand: PodDemand;
  /** The same without Witan's containers. */
  readonly applicationDemand: PodDemand;
  /** Sum of the size limits of its `emptyDir` volumes in memory. */
  readonly volumeBytes: number;
  /** Its annotations that change the guest's kernel command line. */
  readonly kernelAnnotations: readonly string[];
}

const KERNEL_SETTINGS = ['kernel_params', 'kernel_verity_params', 'enable_iommu'];

/**
 * @param pod with Witan's additions
 * @throws KubernetesError KUBERNETES_FIELD_INVALID for a size that is not a quantity
 */
export function podMachine({ spec, annotations }: ConfidentialPod): PodMachine {
  const others = (list: string): readonly Fields[] =>
    optionalList(spec, list)
      .map((item) => asFields(item).value)
      .filter((container) => !isOwnContainer(container));
  const lists = { initContainers: others('initContainers'), containers: others('containers') };
  return {
    applicationDemand: podDemand({ ...spec, value: { ...spec.value, ...lists } }, annotations),
    demand: podDemand(spec, annotations),
    volumeBytes: optionalList(spec, 'volumes').reduce((sum, one) => sum + memoryOf(one), 0),
    kernelAnnotations: KERNEL_SETTINGS.map((name) => HYPERVISOR_ANNOTATION + name).filter((key) => {
      const value = field(annotations, key)?.value ?? '';
      return value !== '' && value !== 'false';
    }),
  };
}

function memoryOf(volume: Located): number {
  const emptyDir = mapIn(asFields(volume), 'emptyDir');
  const limit = field(emptyDir, 'sizeLimit');
  return emptyDir.value['medium'] === 'Memory' && limit !== undefined ? asMillis(limit) / 1000 : 0;
}
