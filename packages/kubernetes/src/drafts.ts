/** Mutable copies of a deployment's documents. Their differences become the text edits. */
import { isObject } from '@witan/core';
import type { Fields, Located } from './fields.ts';
import { mapIn, type ConfidentialPod } from './pods.ts';
import type { YamlPath } from './yaml-edit.ts';
import type { SourceDocument } from './yaml-source.ts';

/** The copy of each document that has a confidential pod. */
export type Drafts = Map<SourceDocument, Fields>;

/** The same pod in the copy of its document, which is made on first use. */
export function draftOf(pod: ConfidentialPod, drafts: Drafts): ConfidentialPod {
  const { document, top, at } = pod.object;
  const root = drafts.get(document) ?? (copyOf(document.fields) as Fields);
  drafts.set(document, root);
  const inCopy = (located: Located, path: YamlPath): Located<Fields> => ({
    path: located.path,
    value: path.reduce((parent, key) => parent[key] as Fields, root),
  });
  const template = inCopy(pod.template, pod.templatePath);
  const object = { ...pod.object, top: inCopy(top, at) };
  return { ...pod, object, template, spec: mapIn(template, 'spec') };
}

/** Unlike `structuredClone`, gives each use of a YAML anchor its own copy. */
function copyOf(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(copyOf);
  if (!isObject(value)) return value;
  return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, copyOf(item)]));
}
