/**
 * Rendered YAML as documents, objects and fields. A chart is rendered several times with mostly the
 * same result, so a document is parsed only when it is needed.
 */
import { clip, fieldsOf, isObject } from '@witan/core';
import { objectsOf, readSources, toYaml, type DeploymentFile } from '@witan/kubernetes';
import { heldName } from '@witan/manifest';
import { titleOf, type KubeObject } from '../../../kubernetes/objects.ts';
import { binaryOf, bytesOf, fromBase64 } from './encodings.ts';

/** The keys and list indexes that lead to a value. */
export type Path = readonly (string | number)[];

/** A scalar, an empty list or map, or all comments of a document. */
export interface Field {
  /** The same in every rendering of a chart, even if the object's name is random. */
  readonly id: string;
  readonly object: KubeObject;
  readonly path: Path;
  /** A binary string. The `data` of a Secret is decoded. */
  readonly text: string;
  /** `NAMESPACE/SECRET/KEY` for a key of a Secret, and otherwise empty. */
  readonly name: string;
}

interface Parsed {
  readonly root: unknown;
  readonly objects: readonly { readonly object: KubeObject; readonly at: Path }[];
  readonly comments: string;
}

const SEPARATOR = /^---[ \t]*(?:#.*)?\r?$\n?/m;
const SOURCE = /^# Source: (.*?)\r?\n/;
const CONTENT = /^[ \t]*[^#\s]/m;

/** One document of a YAML stream. */
export class Document {
  readonly file: string;
  readonly text: string;
  /** The file, and the position in it. */
  readonly id: string;
  readonly #namespace: string;
  #parsed: Parsed | undefined;
  #fields: readonly Field[] | undefined;

  /** @param namespace for objects that name none */
  constructor({ name, text }: DeploymentFile, id: string, namespace: string) {
    this.file = name;
    this.text = text.endsWith('\n') ? text : `${text}\n`;
    this.id = id;
    this.#namespace = namespace;
  }

  /** More than one only in a list. */
  get objects(): readonly KubeObject[] {
    return this.#parse().objects.map(({ object }) => object);
  }

  get fields(): readonly Field[] {
    const { objects, comments } = this.#parse();
    this.#fields ??= objects.flatMap(({ object }, index) => {
      const id = `${this.id}.${index}`;
      const own = fieldsIn(object, id);
      if (index > 0 || comments === '') return own;
      return [...own, { id, object, path: ['(comments)'], text: binaryOf(comments), name: '' }];
    });
    return this.#fields;
  }

  withText(text: string): Document {
    return new Document({ name: this.file, text }, this.id, this.#namespace);
  }

  /** A document that changes loses its comments. @param texts by the ID of the field */
  withFields(texts: ReadonlyMap<string, string>): Document {
    const changed = this.fields.filter(({ id, text }) => (texts.get(id) ?? text) !== text);
    if (changed.length === 0) return this;
    const { root, objects } = this.#parse();
    // Unlike structuredClone, this separates the aliases of an anchor.
    const copy: unknown = JSON.parse(JSON.stringify(root));
    for (const { id, object, path, name } of changed) {
      const at = objects.find((one) => one.object === object)?.at ?? [];
      const parent = valueAt(copy, [...at, ...path.slice(0, -1)]) as Record<string, unknown>;
      const [key = '', bytes] = [path.at(-1), bytesOf(texts.get(id) ?? '')];
      if (Object.hasOwn(parent, key))
        parent[key] = bytes.toString(name !== '' && path[0] === 'data' ? 'base64' : 'utf8');
    }
    return this.withText(toYaml(copy));
  }

  #parse(): Parsed {
    if (this.#parsed !== undefined) return this.#parsed;
    // `generate` reports malformed documents, with their positions.
    const ignore = (): undefined => undefined;
    const sources = readSources([{ name: this.file, text: this.text }], ignore);
    const objects = objectsOf(sources, ignore).map(({ apiVersion, kind, top, at }) => {
      const own = fieldsOf(top.value['metadata']);
      const metadata = { ...own, namespace: own['namespace'] || this.#namespace };
      return { at, object: { ...top.value, apiVersion, kind, metadata } as KubeObject };
    });
    const [first] = sources[0]?.documents ?? [];
    const comments = this.text.includes('#') ? commentsIn(first?.tree).join('\n') : '';
    this.#parsed = { root: first?.fields, objects, comments };
    return this.#parsed;
  }
}

function commentsIn(node: unknown): readonly string[] {
  if (typeof node !== 'object' || node === null) return [];
  const { comment, commentBefore, contents, items, key, value } = node as Record<string, unknown>;
  return [
    ...[commentBefore, comment].filter((one) => typeof one === 'string'),
    ...[contents, items, key, value].flat().flatMap(commentsIn),
  ];
}

/** Splits YAML streams. `# Source` comments only name files, as a post-renderer can drop them. */
export function documentsIn(
  files: readonly DeploymentFile[],
  namespace: string,
): readonly Document[] {
  const counts = new Map<string, number>();
  return files.flatMap((file) => {
    let { name } = file;
    return file.text.split(SEPARATOR).flatMap((part) => {
      name = SOURCE.exec(part)?.[1] ?? name;
      if (!CONTENT.test(part)) return [];
      const position = counts.get(name) ?? 0;
      counts.set(name, position + 1);
      const text = part.replace(SOURCE, '');
      return new Document({ name, text }, `${name}#${position}`, namespace);
    });
  });
}

/** One file for each template. */
export function filesOf(documents: readonly Document[]): readonly DeploymentFile[] {
  return [...Map.groupBy(documents, ({ file }) => file)].map(([name, own]) => ({
    name,
    text: own.map(({ text }) => text).join('---\n'),
  }));
}

/** @param texts by the ID of the field */
export function withFields(
  documents: readonly Document[],
  texts: ReadonlyMap<string, string>,
): readonly Document[] {
  const affected = new Set([...texts.keys()].map(documentOf));
  return documents.map((one) => (affected.has(one.id) ? one.withFields(texts) : one));
}

/** The ID of the document that has the field with this ID. */
export function documentOf(id: string): string {
  return id.split('\0', 1)[0]?.replace(/\.\d+$/, '') ?? '';
}

/** The documents that have an object of this kind. */
export function ofKind(documents: readonly Document[], kind: string): readonly Document[] {
  const word = new RegExp(`\\b${kind.replaceAll(/\W/g, '.')}(?:List)?\\b`);
  return documents.filter(
    (one) => word.test(one.text) && one.objects.some((object) => object.kind === kind),
  );
}

/** The objects with the same kind, namespace and name. */
export function objectsLike(
  documents: readonly Document[],
  object: KubeObject,
): readonly KubeObject[] {
  const all = ofKind(documents, object.kind).flatMap(({ objects }) => objects);
  return all.filter((one) => titleOf(one) === titleOf(object));
}

/** What another version of its object has in a field; empty if it lacks the field. */
export function textIn(objects: readonly KubeObject[], field: Field): string {
  const keyOf = ({ name, path }: Field): string => name || path.join('\0');
  const all = objects.flatMap((one) => fieldsIn(one));
  return all.find((one) => keyOf(one) === keyOf(field))?.text ?? '';
}

/** The keys of all Secrets, by name. As in Kubernetes, `stringData` overrides `data`. */
export function keysIn(documents: readonly Document[]): ReadonlyMap<string, Field> {
  const all = ofKind(documents, 'Secret').flatMap(({ fields }) => fields);
  const inMap = (map: string): readonly Field[] =>
    all.filter(({ name, path }) => name !== '' && path[0] === map);
  return new Map([...inMap('data'), ...inMap('stringData')].map((one) => [one.name, one]));
}

/** @param prefix for the IDs of the fields */
export function fieldsIn(object: KubeObject, prefix = ''): readonly Field[] {
  const { namespace, name: secret } = object.metadata;
  return scalarsIn(object).map(([path, value]) => {
    const [map, key] = path;
    const isKey = isSecret(object) && path.length === 2 && (map === 'data' || map === 'stringData');
    const plain = typeof value === 'string' ? value : value === null ? '' : JSON.stringify(value);
    return {
      id: [prefix, ...path].join('\0'),
      object,
      path,
      text: isKey && map === 'data' ? fromBase64(plain) : binaryOf(plain),
      name: isKey ? heldName(namespace, secret, String(key)) : '',
    };
  });
}

/** The leaves of a tree. */
export function scalarsIn(value: unknown, path: Path = []): readonly (readonly [Path, unknown])[] {
  const entries = Array.isArray(value) ? [...value.entries()] : Object.entries(fieldsOf(value));
  if (entries.length === 0) return [[path, value]];
  return entries.flatMap(([key, one]) => scalarsIn(one, [...path, key]));
}

/** Undefined if the tree has no such path. */
export function valueAt(tree: unknown, path: Path): unknown {
  return path.reduce<unknown>(
    (node, key) => (isObject(node) || Array.isArray(node) ? Reflect.get(node, key) : undefined),
    tree,
  );
}

/** A custom resource may have the same kind. */
export function isSecret({ apiVersion, kind }: Pick<KubeObject, 'apiVersion' | 'kind'>): boolean {
  return apiVersion === 'v1' && kind === 'Secret';
}

/** Whether it is a Secret or a ConfigMap. The API server adds nothing to their contents. */
export function isData(type: Pick<KubeObject, 'apiVersion' | 'kind'>): boolean {
  return isSecret(type) || (type.apiVersion === 'v1' && type.kind === 'ConfigMap');
}

/** For messages. It has no value, unless the chart puts one into a name. */
export function placeOf({ object, path }: Field): string {
  return `${object.kind} ${clip(String(object.metadata.name))}: ${path.join('.')}`;
}
