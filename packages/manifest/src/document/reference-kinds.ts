/** The kinds of reference values that older pods and Coordinators reject. */
import type { Workload } from './types.ts';

/** Whether any of the reference values requires GPUs. */
export function hasGpus({ referenceValues }: Pick<Workload, 'referenceValues'>): boolean {
  return referenceValues.some(({ gpus }) => gpus !== undefined);
}

/** Whether any of the reference values is for Azure. */
export function hasAzure({ referenceValues }: Pick<Workload, 'referenceValues'>): boolean {
  return referenceValues.some((values) => 'hardware' in values);
}

/** Whether any of the reference values lists PCR 2, which Witan 0.3.0 rejects. */
export function hasDriversPcr({ referenceValues }: Pick<Workload, 'referenceValues'>): boolean {
  return referenceValues.some((values) => 'pcrs' in values && '2' in values.pcrs);
}

/** Whether any GPU firmware names its signer, which Witan 0.3.0 rejects. */
export function hasGpuSigners({ referenceValues }: Pick<Workload, 'referenceValues'>): boolean {
  return referenceValues
    .flatMap(({ gpus }) => (gpus ? [...gpus.drivers, ...gpus.vbios] : []))
    .some(({ signerChain }) => signerChain !== undefined);
}
