/** The objects of a deployment: documents, with lists flattened as kubectl does. */
import { isObject } from '@witan/core';
import { clip } from '../errors.ts';
import { asFields, asList, field, type Fields, type Located } from '../fields.ts';
import { attempt, stopAtFirst, type Report } from '../report.ts';
import type { YamlPath } from '../yaml/edit.ts';
import type { Source, SourceDocument } from '../yaml/source.ts';

/** One object that kubectl would create. */
export interface KubernetesObject {
  readonly document: SourceDocument;
  /** Its path in the document; empty unless it is in a list. */
  readonly at: YamlPath;
  readonly apiVersion: string;
  /** Empty where there is none. */
  readonly kind: string;
  /** The object's root, whose path prefixes all others, such as `document 2 (Deployment api):`. */
  readonly top: Located<Fields>;
}

/** @param report receives KUBERNETES_FIELD_WRONG_TYPE for a list with items that are not objects */
export function objectsOf(
  sources: readonly Source[],
  report: Report = stopAtFirst,
): readonly KubernetesObject[] {
  const none = { apiVersion: '', kind: '' };
  return sources.flatMap(({ documents }) =>
    documents.flatMap((one) => attempt(report, () => flatten(one, one.fields, [], none)) ?? []),
  );
}

interface Type {
  readonly apiVersion: string;
  readonly kind: string;
}

/** kubectl treats an object as a list exactly if it has `items`, regardless of its kind. */
function flatten(
  document: SourceDocument,
  fields: Fields,
  at: YamlPath,
  inherited: Type,
): readonly KubernetesObject[] {
  const own = { apiVersion: textOr(fields['apiVersion']), kind: textOr(fields['kind']) };
  const type = own.apiVersion === '' && own.kind === '' ? inherited : own;
  const top = { value: fields, path: pathOf(document, fields, at, type) };
  if (!Object.hasOwn(fields, 'items')) return [{ document, at, ...type, top }];
  const items = field(top, 'items');
  const itemType = { apiVersion: type.apiVersion, kind: type.kind.replace(/List$/, '') };
  return (items === undefined ? [] : asList(items)).flatMap((item, index) =>
    flatten(document, asFields(item).value, [...at, 'items', index], itemType),
  );
}

function textOr(value: unknown): string {
  return typeof value === 'string' ? value : '';
}

function pathOf({ place }: SourceDocument, fields: Fields, at: YamlPath, { kind }: Type): string {
  const { metadata } = fields;
  const name = isObject(metadata) ? metadata['name'] : undefined;
  const words = [kind, name].filter((word) => typeof word === 'string' && word !== '');
  const title = words.length === 0 ? '' : ` (${words.map((word) => clip(String(word))).join(' ')})`;
  const item = at.map((part) => (typeof part === 'number' ? `[${part}]` : ` ${part}`)).join('');
  return `${place}${item}${title}:`;
}
