/** Declares annotations of a pod template, and reads the forms of values that several share. */
import { textList } from '@witan/core';
import { isLabel } from '@witan/manifest';
import { asFields, asText, field, invalid, optionalList, type Located } from './fields.ts';
import type { ConfidentialPod } from './objects/pods.ts';

/** An annotation under `witan.dev/`, and its parsed value. */
export interface Annotation<Value, Input = { readonly pod: ConfidentialPod }> {
  readonly key: string;
  /** Further annotations that `read` takes into account. */
  readonly otherKeys?: readonly string[];
  /** Whether a pod for which it has a value works only with native sidecars. */
  readonly needsNativeSidecars?: boolean;
  /**
   * @returns undefined if it is not set
   * @throws KubernetesError KUBERNETES_FIELD_INVALID, KUBERNETES_FIELD_WRONG_TYPE
   */
  readonly read: (input: Input) => Value | undefined;
}

/** An empty value counts as absent, because a template writes one for a value that is not set. */
export function annotation<Value>(
  key: string,
  parse: (value: Located, pod: ConfidentialPod) => Value,
): Annotation<Value> {
  return {
    key,
    read({ pod }) {
      const found = field(pod.annotations, key);
      return found === undefined || found.value === '' ? undefined : parse(found, pod);
    },
  };
}

/** Reads a comma-separated set that is not empty. */
export function readNames(
  located: Located,
  accept: (text: string) => boolean,
  what: string,
): readonly string[] {
  const names = textList(asText(located));
  const isSet = names.length > 0 && new Set(names).size === names.length;
  if (isSet && names.every(accept)) return names;
  throw invalid(located, `different ${what}, separated by commas`);
}

/** Reads a set of DNS labels. */
export function readLabels(located: Located, what: string, most: number): readonly string[] {
  const names = readNames(located, isLabel, `${what} names`);
  if (names.length <= most) return names;
  throw invalid(located, `at most ${most} ${what}s`);
}

/** Reads names of the pod's containers or volumes; an unknown name is rejected. */
export function readParts(
  found: Located,
  { spec }: ConfidentialPod,
  lists: readonly string[],
  others: readonly string[] = [],
): ReadonlySet<string> {
  const known = lists.flatMap((list) =>
    optionalList(spec, list).map((item) => String(asFields(item).value['name'])),
  );
  const names = textList(asText(found));
  if (names.length === 1 && names[0] === '*') return new Set(known);
  if (names.length > 0 && names.every((name) => [...known, ...others].includes(name)))
    return new Set(names);
  throw invalid(found, `names out of ${known.join(', ')}, separated by commas, or *`);
}
