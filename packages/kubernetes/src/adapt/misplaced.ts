/** Finds Witan's annotations where they have no effect, and keys that look like misspelt ones. */
import { isObject } from '@witan/core';
import { clip } from '../errors.ts';
import { keyPath } from '../fields.ts';
import { annotationKeys } from '../inject/index.ts';
import { RULE_ANNOTATIONS } from '../mesh/annotations.ts';
import type { KubernetesObject } from '../objects/objects.ts';
import type { ConfidentialPod } from '../objects/pods.ts';
import type { Warning } from './warnings.ts';

const PREFIX = 'witan.dev/';
/** "witan" with letters exchanged, or with one wrong, missing or added. */
const NAME = '(?=[a-z]*w)(?:[witan]{4,6}|[a-z]?witan[a-z]?|w[a-z]tan|wit[a-z]n|wita[a-z])';
/** A key with a prefix like Witan's, in any domain. The group is the rest of the key. */
const LIKE_WITAN = new RegExp(`^(?:[\\w-]+\\.)?${NAME}(?:[._-]?[a-z]{2,4})?[/._:-]+(.+)$`, 'i');
/** Kubernetes' limit for a prefix and a name. */
const KEY_CHARACTERS_MAX = 317;
/** Maps whose keys are file names or variables. */
const DATA: ReadonlySet<string> = new Set(['data', 'binaryData', 'stringData']);

/** Warnings for a deployment's objects. */
export function misplacedAnnotations(
  objects: readonly KubernetesObject[],
  pods: readonly ConfidentialPod[],
): readonly Warning[] {
  const known = new Map(annotationKeys().map((key) => [plain(key.slice(PREFIX.length)), key]));
  const effective = new Set(pods.map(({ annotations }) => annotations.path));
  const podsOf = Map.groupBy(pods, ({ object }) => object.top.path);
  const warnings: Warning[] = [];
  const check = (key: string, value: unknown, parent: string, object: KubernetesObject): void => {
    const own = podsOf.get(object.top.path);
    const isOnPod = effective.has(parent);
    const isAnnotation = own !== undefined && parent.endsWith('annotations');
    // The first candidate is for a prefix without a domain, such as witan.dns-names.
    const names = [key.replace(/^witan[/._:-]/i, ''), LIKE_WITAN.exec(key)?.[1] ?? key];
    const candidates = names.filter((name) => isOnPod || name !== key);
    const meant = candidates.map((name) => known.get(plain(name))).find((one) => one !== undefined);
    if (meant === undefined && !(isAnnotation && /^witan\b[^/]*\//i.test(key))) return;
    // A wrong key with the right prefix on a pod is an error elsewhere.
    if (isOnPod && key.startsWith(PREFIX)) return;
    const isOnObject = isAnnotation && parent === `${object.top.path} metadata.annotations`;
    if (isOnObject && Object.values(RULE_ANNOTATIONS).includes(key)) return;
    // Charts copy common annotations to every object.
    const isCopy = (own ?? pods).some(({ annotations }) => annotations.value[key] === value);
    if (isCopy && key === meant) return;
    const spelling = meant === undefined || meant === key ? '' : `write ${meant}; `;
    const text =
      `${clip(key)} has no effect here: ${spelling}Witan reads only ${PREFIX} annotations in ` +
      'metadata.annotations of the template of a confidential pod';
    warnings.push({ path: keyPath(parent, key), text });
  };
  const walk = (value: unknown, path: () => string, object: KubernetesObject): void => {
    if (Array.isArray(value)) {
      for (const [index, item] of value.entries()) walk(item, () => `${path()}[${index}]`, object);
    }
    if (!isObject(value)) return;
    for (const key of Object.keys(value)) {
      const item = value[key];
      if (typeof item !== 'object') {
        if (key.length <= KEY_CHARACTERS_MAX && /[/._:-]/.test(key))
          check(key, item, path(), object);
      } else if (!DATA.has(key)) walk(item, () => keyPath(path(), key), object);
    }
  };
  for (const object of objects) walk(object.top.value, () => object.top.path, object);
  return warnings;
}

/** Ignores case, separators and a plural. */
function plain(name: string): string {
  return name.toLowerCase().replaceAll(/[_-]|s$/g, '');
}
