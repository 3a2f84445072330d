/** Lists the references of a deployment's pods to Secrets. */
import { textList } from '@witan/core';
import { fromEach, mapsAt, type NamedObject } from '../objects/named.ts';
import { containersOf, type Fields, type Located } from '../fields.ts';
import { isOwnContainer } from '../inject/index.ts';
import { CHANGING } from '../inject/volumes/pinned-contents.ts';
import { RUNTIME_CLASS_PREFIX } from '../objects/custom-kinds.ts';
import { HOST_PREFIX } from '../objects/names.ts';
import { mapIn, templatesOf, textIn } from '../objects/pods.ts';

/** One use of a Secret, in a variable, in `envFrom` or in a mounted volume. */
export interface SecretReference {
  readonly path: string;
  readonly namespace: string;
  readonly name: string;
  /** The keys that it names. */
  readonly keys: readonly string[];
  /** Whether the pod gets all keys of the Secret. */
  readonly isWhole: boolean;
  readonly isVolume: boolean;
  readonly isOptional: boolean;
  /** False in an ordinary pod, and if `witan.dev/changing` leaves it to the host. */
  readonly isProtected: boolean;
}

/** Skips malformed objects. */
export function secretReferences(objects: readonly NamedObject[]): readonly SecretReference[] {
  return fromEach(objects, (object) =>
    templatesOf(object).flatMap(({ template }) => referencesOf(template, object.namespace)),
  );
}

function referencesOf(template: Located<Fields>, namespace: string): readonly SecretReference[] {
  const spec = mapIn(template, 'spec');
  const isConfidential =
    textIn(spec, 'runtimeClassName')?.startsWith(RUNTIME_CLASS_PREFIX) === true;
  const annotations = mapIn(mapIn(template, 'metadata'), 'annotations');
  const changing = textList(textIn(annotations, CHANGING.key) ?? '');
  const read = (source: Located<Fields>, volume?: string): SecretReference => {
    const name = textIn(source, 'name') ?? textIn(source, 'secretName') ?? '';
    const keys = [source, ...mapsAt(source, 'items[]')].flatMap((one) => textIn(one, 'key') ?? []);
    const entries = volume === undefined ? ['*', 'secret/*', `secret/${name}`] : ['*', volume];
    return {
      path: source.path,
      namespace,
      name,
      keys,
      isWhole: keys.length === 0,
      isVolume: volume !== undefined,
      isOptional: source.value['optional'] === true,
      isProtected: isConfidential && !entries.some((one) => changing.includes(one)),
    };
  };
  const containers = containersOf(spec).filter(({ value }) => !isOwnContainer(value));
  const inContainers = (path: string): readonly Located<Fields>[] =>
    containers.flatMap((one) => mapsAt(one, path));
  const mounts = Map.groupBy(inContainers('volumeMounts[]'), (one) => textIn(one, 'name'));
  const files = mapsAt(spec, 'volumes[]').flatMap((volume) => {
    const name = (textIn(volume, 'name') ?? '').replace(HOST_PREFIX, '');
    const own = mounts.get(name);
    if (own === undefined) return [];
    const subPaths = own.flatMap((one) => textIn(one, 'subPath') ?? []);
    const byMounts = { keys: subPaths, isWhole: subPaths.length < own.length };
    return [
      ...mapsAt(volume, 'secret')
        .map((one) => read(one, name))
        .map((one) => (one.isWhole ? { ...one, ...byMounts } : one)),
      ...mapsAt(volume, 'projected.sources[].secret').map((one) => read(one, name)),
    ];
  });
  const variables = ['env[].valueFrom.secretKeyRef', 'envFrom[].secretRef'].flatMap(inContainers);
  return [...files, ...variables.map((one) => read(one))].filter(({ name }) => name !== '');
}
