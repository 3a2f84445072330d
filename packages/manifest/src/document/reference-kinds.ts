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
