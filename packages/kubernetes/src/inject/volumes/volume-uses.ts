/** Where the owner's containers mount a volume, and which part of it. */
import { createHash } from 'node:crypto';
import { posix } from 'node:path';
import { readNames, annotation, type Annotation } from '../../annotations.ts';
import { asFields, asText, invalid, optionalList, requiredField } from '../../fields.ts';
import type { Fields, Located } from '../../fields.ts';
import { FILE_PREFIX, FILES_PATH } from '../../launcher/files.ts';
import { mapIn, textIn } from '../../objects/pods.ts';
import type { InputContainer, PodDraft } from '../injector.ts';
import type { VolumeMount } from '../../objects/api-types.ts';

/** One mount of a volume. */
export interface VolumeUse {
  readonly container: InputContainer;
  readonly mount: Located<VolumeMount>;
  /** Normalized, and empty for the whole volume. It can contain `$(FIELD)` for a pod field. */
  readonly subPath: string;
  /** Whether `subPath` depends on a value that only the cluster knows. */
  readonly isVariable: boolean;
}

/** Leaves room for the prefix that a measured volume gets. */
const NAME_LENGTH_MAX = 52;
const HASH_LENGTH = 8;

/** The parts of `emptyDir` volumes that are files. */
export const SUB_PATH_FILES: Annotation<readonly string[]> = annotation(
  'witan.dev/sub-path-files',
  (found) => readNames(found, (one) => /^[^/]+\/./.test(one), 'paths of the form VOLUME/SUBPATH'),
);

/**
 * The mounts of a volume, in the order in which the containers start.
 *
 * @throws KubernetesError KUBERNETES_FIELD_INVALID for a subPath that Kubernetes rejects too
 */
export function usesOf({ applications }: PodDraft, volume: string): readonly VolumeUse[] {
  return applications.flatMap((container) =>
    optionalList(container, 'volumeMounts')
      .map((item) => asFields(item) as Located<VolumeMount>)
      .filter(({ value }) => value.name === volume)
      .map((mount) => ({ container, mount, ...subPathOf(mount, container) })),
  );
}

function subPathOf(
  mount: Located<Fields>,
  container: Located<Fields>,
): Pick<VolumeUse, 'subPath' | 'isVariable'> {
  const key = textIn(mount, 'subPathExpr') ? 'subPathExpr' : 'subPath';
  const text = textIn(mount, key) ?? '';
  const expanded = key === 'subPath' ? text : expand(text, container);
  if (expanded.startsWith('/') || expanded.split('/').includes('..')) {
    throw invalid(requiredField(mount, key), 'a relative path without ..');
  }
  const subPath = posix.resolve('/', expanded).slice(1);
  return { subPath, isVariable: key === 'subPathExpr' && subPath.includes('$(') };
}

/** Replaces a variable by its value, or else by its source, so that equal paths compare equal. */
function expand(expression: string, container: Located<Fields>): string {
  const entries = optionalList(container, 'env').map(asFields);
  return expression.replaceAll(/\$\(([^)]+)\)/g, (reference, name: string) => {
    const entry = entries.findLast(({ value }) => value['name'] === name);
    if (entry === undefined) return reference;
    const path = textIn(mapIn(mapIn(entry, 'valueFrom'), 'fieldRef'), 'fieldPath');
    return textIn(entry, 'value') ?? (path === undefined ? reference : `$(${path})`);
  });
}

/** Points a mount to the whole of another volume. */
export function remount({ mount }: VolumeUse, volume: string): void {
  mount.value.name = volume;
  delete mount.value.subPath;
  delete mount.value.subPathExpr;
}

/** A name for a volume that holds a part of `volume`. It depends only on the pod's files. */
export function partName({ spec, object }: PodDraft, volume: string, part: string): string {
  const taken = [
    ...optionalList(spec, 'volumes').map(asFields),
    ...optionalList(mapIn(object, 'spec'), 'volumeClaimTemplates').map((one) =>
      mapIn(asFields(one), 'metadata'),
    ),
  ].map((one) => textIn(one, 'name'));
  const plain = `${volume}-${part}`;
  const isLabel = /^[a-z0-9-]*[a-z0-9]$/.test(plain) && plain.length <= NAME_LENGTH_MAX;
  if (isLabel && !taken.includes(plain)) return plain;
  const hash = createHash('sha256').update(`${volume}/${part}`).digest('hex');
  const start = plain.toLowerCase().replaceAll(/[^a-z0-9]+/g, '-');
  const kept = start.slice(0, NAME_LENGTH_MAX - HASH_LENGTH - 1).replace(/-$/, '');
  return `${kept}-${hash.slice(0, HASH_LENGTH)}`;
}

/** The absolute path at which a mount appears in its container. */
export function mountPathOf(mount: Located<Fields>): string {
  return posix.resolve('/', asText(requiredField(mount, 'mountPath')));
}

/** The rest of `path` if it lies strictly below `directory`; the empty directory is the root. */
export function below(directory: string, path: string): string | undefined {
  const prefix = directory === '' ? '' : `${directory}/`;
  return path !== directory && path.startsWith(prefix) ? path.slice(prefix.length) : undefined;
}

/** The paths of a container's files from the host that have a verified copy. */
export function filesToCheck(container: Located<Fields>): readonly string[] {
  const mounts = optionalList(container, 'volumeMounts').map(asFields);
  return mounts.filter((mount) => hasVerifiedCopy(mount, mounts)).map(mountPathOf);
}

/** Whether a mount is such a file. @param mounts all mounts of its container */
export function hasVerifiedCopy(
  mount: Located<Fields>,
  mounts: readonly Located<Fields>[],
): boolean {
  const isCopy = (one: Located<Fields>): boolean =>
    String(one.value['name']).startsWith(FILE_PREFIX);
  return (
    Boolean(mount.value['subPath'] || mount.value['subPathExpr']) &&
    !isCopy(mount) &&
    mounts.some((one) => isCopy(one) && mountPathOf(one) === FILES_PATH + mountPathOf(mount))
  );
}
