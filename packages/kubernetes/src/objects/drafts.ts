/** Mutable copies of a deployment's documents. Their differences become the text edits. */
import { isObject } from '@witan/core';
import type { Fields, Located } from '../fields.ts';
import type { KubernetesObject } from './objects.ts';
import { mapIn, type ConfidentialPod } from './pods.ts';
import type { YamlPath } from '../yaml/edit.ts';
import type { SourceDocument } from '../yaml/source.ts';

/** The copy of each document that may change. */
export type Drafts = Map<SourceDocument, Fields>;

/** The same pod in the copy of its document, which is made on first use. */
export function draftOf(pod: ConfidentialPod, drafts: Drafts): ConfidentialPod {
  const value = inCopy(pod.object.document, pod.templatePath, drafts);
  const template = { path: pod.template.path, value };
  const object = { ...pod.object, top: objectDraftOf(pod.object, drafts) };
  return { ...pod, object, template, spec: mapIn(template, 'spec') };
}

/** The same for any object. */
export function objectDraftOf(object: KubernetesObject, drafts: Drafts): Located<Fields> {
  return { path: object.top.path, value: inCopy(object.document, object.at, drafts) };
}

function inCopy(document: SourceDocument, path: YamlPath, drafts: Drafts): Fields {
  const root = drafts.get(document) ?? (copyOf(document.fields) as Fields);
  drafts.set(document, root);
  return path.reduce((parent, key) => parent[key] as Fields, root);
}

/** Unlike `structuredClone`, gives each use of a YAML anchor its own copy. */
function copyOf(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(copyOf);
  if (!isObject(value)) return value;
  const copy: Record<string, unknown> = { ...value };
  for (const key of Object.keys(copy)) copy[key] = copyOf(copy[key]);
  return copy;
}
