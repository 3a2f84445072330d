/** Parses the annotations that set the CPU and memory of Witan's containers. */
import { textList } from '@witan/core';
import { asText, invalid, type Located } from '../fields.ts';
import { asMillis } from './quantity.ts';

/** Kubernetes quantities for one container. */
export interface Amounts {
  readonly cpu: string;
  readonly memory: string;
}

/**
 * Reads an annotation such as `cpu=500m,memory=384Mi`.
 *
 * @throws KubernetesError KUBERNETES_FIELD_INVALID
 */
export function readAmounts(located: Located): Partial<Amounts> {
  const expected = 'cpu=QUANTITY, memory=QUANTITY or both, above 0 and separated by a comma';
  const pairs = textList(asText(located)).map((pair) => {
    const [, name, value = ''] = /^(cpu|memory)=(.+)$/.exec(pair) ?? [];
    if (name !== undefined && asMillis({ ...located, value }) > 0) return [name, value] as const;
    throw invalid(located, expected);
  });
  const amounts = Object.fromEntries(pairs);
  if (pairs.length > 0 && Object.keys(amounts).length === pairs.length) return amounts;
  throw invalid(located, expected);
}
