/** Changes the values of documents before they are transformed. The text is edited at the end. */
import type { Fields } from '../fields.ts';
import type { YamlPath } from './edit.ts';
import type { Source, SourceDocument } from './source.ts';

/** A new value for a field. Missing maps on its path are created. */
export interface Change {
  readonly document: SourceDocument;
  readonly path: YamlPath;
  readonly value: unknown;
}

/** The same files with changed values. */
export function withChanges(
  sources: readonly Source[],
  changes: readonly Change[],
): readonly Source[] {
  const byDocument = Map.groupBy(changes, ({ document }) => document);
  return mapFields(sources, (document) =>
    (byDocument.get(document) ?? []).reduce(
      (root, { path, value }) => setAt(root, path, value) as Fields,
      document.fields,
    ),
  );
}

/** Replaces the value of each document, and remembers the value of its text. */
export function mapFields(
  sources: readonly Source[],
  fieldsOf: (document: SourceDocument) => Fields,
): readonly Source[] {
  return sources.map(({ file, documents }) => ({
    file,
    documents: documents.map((document) => {
      const fields = fieldsOf(document);
      const { parsed = document.fields } = document;
      return fields === document.fields ? document : { ...document, fields, parsed };
    }),
  }));
}

function setAt(root: unknown, [key, ...rest]: YamlPath, value: unknown): unknown {
  if (key === undefined) return value;
  if (Array.isArray(root)) return root.with(Number(key), setAt(root[Number(key)], rest, value));
  const fields = (root ?? {}) as Fields;
  return { ...fields, [key]: setAt(fields[key], rest, value) };
}
