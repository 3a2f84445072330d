/**
 * Container start order, as in the kubelet: init containers run in sequence, sidecars keep running
 * alongside later ones, and then all other containers start.
 */
import {
  asFields,
  asText,
  field,
  optionalList,
  requiredField,
  type Fields,
  type Located,
} from '../../fields.ts';
import { SANDBOX, type ContainerPolicy } from '../document.ts';

/** A container with its place in the order. */
export interface Ordered {
  readonly name: string;
  readonly container: Located<Fields>;
  readonly place: StartOrder;
}

type StartOrder = Pick<ContainerPolicy, 'ended' | 'running' | 'before' | 'neededBy'>;

/**
 * All containers of a pod, without its sandbox.
 *
 * @param injected Witan's containers. Its sidecars may be restarted while the application runs,
 *   because the application fails closed without them.
 */
export function inOrder(
  spec: Located<Fields>,
  injected: ReadonlySet<string> = new Set(),
): readonly Ordered[] {
  const read = (list: string) =>
    optionalList(spec, list).map((item) => {
      const container = asFields(item);
      const stays = field(container, 'restartPolicy')?.value === 'Always';
      return { name: asText(requiredField(container, 'name')), container, stays };
    });
  const [first, others] = [read('initContainers'), read('containers')];
  const workload = others.map(({ name }) => name);
  const namesOf = (list: typeof first, stays: boolean): readonly string[] =>
    list.filter((one) => one.stays === stays).map(({ name }) => name);
  const after = (list: typeof first): Pick<StartOrder, 'ended' | 'running'> => ({
    ended: namesOf(list, false),
    running: [SANDBOX, ...namesOf(list, true)],
  });
  return [
    ...first.map(({ name, container, stays }, index) => {
      const later = [...first.slice(index + 1).map((one) => one.name), ...workload];
      const neededBy = stays && !injected.has(name) ? workload : [];
      const place = { before: stays ? [] : later, neededBy };
      return { name, container, place: { ...after(first.slice(0, index)), ...place } };
    }),
    ...others.map(({ name, container }) => {
      return { name, container, place: { ...after(first), before: [], neededBy: [] } };
    }),
  ];
}
