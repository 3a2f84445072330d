/** Finds the file and line of a field from the path in an error. */
import { fieldsOf } from '@witan/core';
import { isMap, isNode, isScalar, isSeq } from 'yaml';
import { helmTemplateOf } from '../objects/helm.ts';
import { keyPath, type Located } from '../fields.ts';
import { objectsOf } from '../objects/objects.ts';
import type { YamlPath } from '../yaml/edit.ts';
import { lineOf, type Source, type SourceDocument } from '../yaml/source.ts';
import type { Position } from '../report.ts';

/** @returns undefined for a path outside the files. A missing field has the line of its parent. */
export type Locate = (path: string) => Position | undefined;

/** Makes the lookup for a deployment's files. */
export function locatorOf(sources: readonly Source[]): Locate {
  const all = sources.flatMap((source) => source.documents.map((one) => ({ source, one })));
  const byPlace = new Map(all.map((entry) => [entry.one.place, entry]));
  return (path) => {
    // A file's name may itself contain the word.
    const places = [...path.matchAll(/document \d+/g)].map(({ index, 0: words }) =>
      byPlace.get(path.slice(0, index + words.length)),
    );
    const found = places.find((entry) => entry !== undefined);
    if (found === undefined) return undefined;
    const { source, one: document } = found;
    const objects = objectsOf([{ ...source, documents: [document] }], () => undefined);
    const object = objects.find(({ top }) => path.startsWith(top.path));
    const keys = object === undefined ? [] : [...object.at, ...keysTo(object.top, path)];
    const template = object && helmTemplateOf(object);
    return { file: source.file.name, line: lineAt(document, keys), ...(template && { template }) };
  };
}

/** The keys from `root` to the deepest existing value on a path. */
export function keysTo(root: Located, path: string): YamlPath {
  const { value } = root;
  const children: readonly (readonly [string | number, Located])[] = Array.isArray(value)
    ? value.map((item: unknown, index) => [index, { value: item, path: `${root.path}[${index}]` }])
    : Object.entries(fieldsOf(value)).map(([key, item]) => [
        key,
        { value: item, path: keyPath(root.path, key) },
      ]);
  const next = children.find(([, child]) => isWithin(path, child.path));
  return next === undefined ? [] : [next[0], ...keysTo(next[1], path)];
}

/** Whether a path is that of `parent` or of a field below it. */
export function isWithin(path: string, parent: string): boolean {
  return path.startsWith(parent) && /^(?:$|[.[ ])/.test(path.slice(parent.length));
}

/** Stops at an alias, and at a field that is not in the text. */
function lineAt({ tree, chunk }: SourceDocument, keys: YamlPath): number {
  let node: unknown = tree.contents;
  let marked: unknown = node;
  for (const key of keys) {
    const pair = isMap(node)
      ? node.items.findLast((item) => isScalar(item.key) && String(item.key.value) === key)
      : undefined;
    const item: unknown = isSeq(node) ? node.items[Number(key)] : undefined;
    if (pair === undefined && item === undefined) break;
    marked = pair?.key ?? item;
    node = pair?.value ?? item;
  }
  return isNode(marked) ? lineOf(chunk, marked) : chunk.line;
}
