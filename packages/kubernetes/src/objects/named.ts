/** Reads objects and their fields leniently, for the steps before and after the transformation. */
import { asFields, optionalList, type Fields, type Located } from '../fields.ts';
import { attempt } from '../report.ts';
import { withoutEmptyFields } from '../yaml/empty-fields.ts';
import type { Source } from '../yaml/source.ts';
import { objectsOf, type KubernetesObject } from './objects.ts';
import { isBuiltIn, mapIn, textIn } from './pods.ts';

/** An object with its metadata. */
export interface NamedObject extends KubernetesObject {
  /** The kind of a built-in object, or `Kind.group` of a custom resource. */
  readonly type: string;
  readonly name: string;
  readonly namespace: string;
  readonly labels: Fields;
  readonly annotations: Located<Fields>;
  /** Kind and name, for messages. */
  readonly title: string;
}

/** Like `flatMap`, but skips malformed items. Kubernetes or the transformation reports those. */
export function fromEach<Item, Result>(
  items: readonly Item[],
  read: (item: Item) => readonly Result[],
): readonly Result[] {
  const ignore = (): undefined => undefined;
  return items.flatMap((item) => attempt(ignore, () => read(item)) ?? []);
}

/** The maps at a dotted path. A segment that ends in `[]` is a list. */
export function mapsAt(root: Located<Fields>, path: string): readonly Located<Fields>[] {
  const step = (parent: Located<Fields>, key: string): readonly Located<Fields>[] => {
    if (key.endsWith('[]')) return optionalList(parent, key.slice(0, -2)).map(asFields);
    return (parent.value[key] ?? undefined) === undefined ? [] : [mapIn(parent, key)];
  };
  return path.split('.').reduce((maps, key) => maps.flatMap((one) => step(one, key)), [root]);
}

/** The well-formed objects of a deployment. */
export function namedObjects(
  sources: readonly Source[],
  namespace: string,
): readonly NamedObject[] {
  const objects = objectsOf(withoutEmptyFields(sources), () => undefined);
  return fromEach(objects, (object) => [named(object, namespace)]);
}

/** @throws KubernetesError for malformed metadata */
export function named(object: KubernetesObject, defaultNamespace: string): NamedObject {
  const { kind, apiVersion, top } = object;
  const metadata = mapIn(top, 'metadata');
  const name = textIn(metadata, 'name') ?? '';
  return {
    ...object,
    type: isBuiltIn(apiVersion) ? kind : `${kind}.${apiVersion.split('/')[0]}`,
    name,
    namespace: textIn(metadata, 'namespace') ?? defaultNamespace,
    labels: mapIn(metadata, 'labels').value,
    annotations: mapIn(metadata, 'annotations'),
    title: `${kind} ${name}`,
  };
}
