/**
 * Finds the further problems of a pod that was refused. The checks of a pod stop at their first
 * error, so this replaces the offending part of a copy with a harmless one and checks again, as a
 * compiler recovers from an error. The copies are never written.
 */
import { isObject, type CodedError } from '@witan/core';
import type { ImageConfiguration } from '@witan/oci';
import { draftOf } from '../objects/drafts.ts';
import { KubernetesError } from '../errors.ts';
import type { Fields } from '../fields.ts';
import type { PodDraft } from '../inject/injector.ts';
import { mapIn, type ConfidentialPod } from '../objects/pods.ts';
import type { YamlPath } from '../yaml/edit.ts';
import { isWithin, keysTo } from './locate.ts';
import type { Report } from '../report.ts';

/** Takes the place of an image that has a problem of its own. */
export const PLACEHOLDER_IMAGE: string = `placeholder.invalid/image@sha256:${'0'.repeat(64)}`;
/** Its configuration. */
const PLACEHOLDER_CONFIGURATION: ImageConfiguration = {
  entrypoint: ['placeholder'],
  command: [],
  environment: [],
  workingDirectory: '',
  user: { uid: 0, gid: 0, groups: [] },
  volumes: [],
};

/** Problems reported for one pod. */
const PROBLEMS_MAX = 50;
const PLACEHOLDER = 'placeholder-for-diagnosis';

type Editable = Record<string | number, unknown>;

/**
 * @param first the error for the unchanged pod, which has been reported
 * @param check prepares a copy of the pod, and may change it
 */
export function diagnose(
  pod: ConfidentialPod,
  first: CodedError,
  check: (draft: ConfidentialPod) => void,
  report: Report,
): void {
  const paths = [String(first.fields['path'])];
  while (paths.length < PROBLEMS_MAX) {
    const draft = draftOf(pod, new Map());
    if (!paths.every((path) => repair(draft, path))) return;
    try {
      check({ ...draft, annotations: mapIn(mapIn(draft.template, 'metadata'), 'annotations') });
      return;
    } catch (error) {
      if (!(error instanceof KubernetesError)) throw error;
      const path = String(error.fields['path']);
      if (paths.includes(path)) return;
      if (!isFollowOn(pod, error, paths)) report(error);
      paths.push(path);
    }
  }
}

/** Whether an error may be about a replacement, rather than about the user's files. */
function isFollowOn(
  { spec, annotations }: ConfidentialPod,
  { fields }: KubernetesError,
  repaired: readonly string[],
): boolean {
  const path = String(fields['path']);
  const volumes = `${spec.path}.volumes`;
  const volumeOf = (one: string): unknown => (isWithin(one, volumes) ? keysTo(spec, one)[1] : -1);
  const isOfStorage = (one: string): boolean =>
    isWithin(one, volumes) || /\.volume(?:Mounts|Devices)\b/.test(one);
  return (
    /placeholder(?:-for-diagnosis|\.invalid)/.test(String(fields['found'])) ||
    repaired.some(
      (one) =>
        isWithin(path, one) ||
        (isWithin(one, volumes) && volumeOf(one) === volumeOf(path)) ||
        // An annotation or a device may describe a volume that has been replaced.
        (isOfStorage(one) && (path === spec.path || isWithin(path, annotations.path))) ||
        (isWithin(one, volumes) && path.includes('.volumeDevices')),
    )
  );
}

/** Keeps the indexes of all lists. @returns false if no part of the pod can be replaced */
function repair({ template }: ConfidentialPod, path: string): boolean {
  const [top, name, ...below] = keysTo(template, path);
  const parent = template.value[String(top)];
  if (!isObject(parent) || typeof name !== 'string') return false;
  const [index, ...keys] = below;
  const list = parent[name];
  if (top === 'metadata') {
    return name === 'annotations' && isObject(list) && index !== undefined && remove(list, index);
  }
  if (top !== 'spec') return false;
  const isContainer = name === 'containers' || name === 'initContainers';
  if (!Array.isArray(list) || index === undefined || !(isContainer || name === 'volumes')) {
    return name !== 'containers' && remove(parent, name);
  }
  const item: unknown = list[Number(index)];
  const own = { name: (isObject(item) ? item['name'] : undefined) ?? `${PLACEHOLDER}-${index}` };
  if (!isContainer) list[Number(index)] = { ...own, emptyDir: {} };
  else if (isObject(item) && keys.length > 0) return repairContainer(parent, item, keys);
  else list[Number(index)] = { ...own, image: PLACEHOLDER_IMAGE };
  return true;
}

function repairContainer(
  spec: Editable,
  container: Editable,
  [key = '', index]: YamlPath,
): boolean {
  const list = container[key];
  if (key === 'name') return false;
  if (key === 'image') container[key] = PLACEHOLDER_IMAGE;
  else if (!Array.isArray(list) || typeof index !== 'number') remove(container, key);
  else if (key === 'env') list[index] = { name: `PLACEHOLDER_${index}` };
  else if (key === 'volumeMounts') {
    const volumes: unknown = (spec['volumes'] ??= []);
    if (!Array.isArray(volumes)) return false;
    const name = `${PLACEHOLDER}-${volumes.length}`;
    volumes.push({ name, emptyDir: {} });
    list[index] = { name, mountPath: `/${name}` };
  } else remove(container, key);
  return true;
}

function remove(parent: Fields, key: string | number): boolean {
  return Reflect.deleteProperty(parent, key);
}

/** Image configurations, with that of the placeholder. */
export function withPlaceholder(
  images: ReadonlyMap<string, ImageConfiguration>,
): ReadonlyMap<string, ImageConfiguration> {
  return new Map([...images, [PLACEHOLDER_IMAGE, PLACEHOLDER_CONFIGURATION]]);
}

/** Injection shifts the containers. An error gets the container's index in the user's file. */
export function atInputPaths<Result>({ spec, applications }: PodDraft, work: () => Result): Result {
  try {
    return work();
  } catch (error) {
    if (!(error instanceof KubernetesError)) throw error;
    const { path, expected = null, found = null } = error.fields;
    const [list = '', index] = keysTo(spec, String(path));
    const items = spec.value[list as keyof typeof spec.value];
    const container: unknown = Array.isArray(items) ? items[Number(index)] : undefined;
    const given = applications.find(({ value }) => value === container);
    if (given === undefined) throw error;
    const rest = String(path).slice(`${spec.path}.${list}[${index}]`.length);
    throw new KubernetesError(
      error.code,
      { path: given.path + rest, expected, found },
      error.cause,
    );
  }
}
