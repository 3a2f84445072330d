/** GPUs that the host passes through to a guest. The policy counts them. */
import { field, invalid, type Fields, type Located } from '../../fields.ts';
import { mapIn } from '../../objects/pods.ts';

/** The resource that NVIDIA's device plugin offers for Kata pods. */
export const GPU_RESOURCE: string = 'nvidia.com/pgpu';

/**
 * How many GPUs a container asks for.
 *
 * @throws KubernetesError KUBERNETES_FIELD_INVALID
 */
export function gpusOf(container: Located<Fields>): number {
  const limit = field(mapIn(mapIn(container, 'resources'), 'limits'), GPU_RESOURCE);
  if (limit === undefined) return 0;
  const { value } = limit;
  const isCount =
    (typeof value === 'number' || typeof value === 'string') && /^\d{1,3}$/.test(`${value}`);
  if (isCount) return Number(value);
  throw invalid(limit, 'a whole number of GPUs, below 1000');
}
