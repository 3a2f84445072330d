/**
 * Replaces `subPath` by separate volumes. Kata does not recognize the directories of a subPath:
 * it copies each one from the host into the guest, once per container. The host would choose the
 * contents, and containers would not share what they write.
 */
import { posix } from 'node:path';
import { asFields, asText, field, invalid, optionalList, requiredField } from '../fields.ts';
import type { Fields, Located } from '../fields.ts';
import { HOST_PREFIX } from '../names.ts';
import { mapIn, textIn } from '../pods.ts';
import { addMounts, addVolume, type Injector, type PodDraft } from './injector.ts';
import type { Container, Volume, VolumeMount } from './types.ts';
import { below, mountPathOf, partName, remount, usesOf, type VolumeUse } from './volume-uses.ts';

/** Volume sources that list their files in `items`. */
const ITEM_SOURCES: readonly string[] = ['configMap', 'secret', 'downwardAPI'];

/** Splits `emptyDir` volumes, and the directories of volumes that Kubernetes fills. */
export const subPaths: Injector = { inject };

function inject(pod: PodDraft): void {
  // Simulated pods run as ordinary containers, where subPath works.
  if (pod.settings.simulated !== undefined && !pod.isEnforced) return;
  const volumes = new Map(
    optionalList(pod.spec, 'volumes')
      .map(asFields)
      .map((volume) => [asText(requiredField(volume, 'name')), volume]),
  );
  for (const [name, volume] of volumes) {
    // An earlier run added these, and a part of them would stay empty.
    const isAdded = /^witan(-|$)/.test(name) || volumes.has(HOST_PREFIX + name);
    if (isAdded && pod.previous.size > 0) continue;
    const uses = usesOf(pod, name);
    if (uses.every(({ subPath }) => subPath === '')) {
      for (const use of uses) remount(use, name);
    } else if (field(volume, 'emptyDir') !== undefined) {
      splitEmptyDir(pod, volume, uses);
    } else if ([...ITEM_SOURCES, 'projected'].some((key) => field(volume, key) !== undefined)) {
      if (!pod.source.changing.has(name)) splitFiles(pod, volume, uses);
    }
  }
}

/** Each part becomes a volume. A mount of a directory above it also mounts the part there. */
function splitEmptyDir(pod: PodDraft, volume: Located<Fields>, uses: readonly VolumeUse[]): void {
  const name = String(volume.value['name']);
  const volumes = new Map([['', name]]);
  for (const { subPath } of uses) {
    if (volumes.has(subPath)) continue;
    const part = { ...structuredClone(volume.value), name: partName(pod, name, subPath) };
    addVolume(pod, part);
    volumes.set(subPath, part.name);
  }
  const nested = new Set<string>();
  const added: (readonly [Container, VolumeMount])[] = [];
  for (const use of uses) {
    for (const [subPath, part] of volumes) {
      const rest = below(use.subPath, subPath);
      if (rest === undefined || isCovered(use, rest)) continue;
      if (uses.some((one) => one.subPath === subPath && one.isVariable)) {
        throw invalid(use.mount, 'a volume that no other container mounts with subPathExpr');
      }
      // The runtime creates the mount point, which fails in a read-only directory.
      if (use.mount.value.readOnly === true && !nested.has(subPath)) {
        throw invalid(use.mount, `a writable mount, because ${subPath} is mounted inside it`);
      }
      nested.add(subPath);
      const { subPath: _subPath, subPathExpr: _expression, ...options } = use.mount.value;
      const mountPath = posix.join(mountPathOf(use.mount), rest);
      added.push([use.container.value, { ...options, name: part, mountPath }]);
    }
  }
  for (const [container, mount] of added) addMounts(container, mount);
  for (const use of uses) remount(use, volumes.get(use.subPath) ?? name);
  if (nested.size === 0) return;
  pod.warnings.push(
    `in volume ${name}, ${[...nested].join(', ')} become mount points: each is a directory ` +
      'that exists from the start and cannot be renamed or removed',
  );
}

/** Whether another mount of the container hides this path inside a mount. */
function isCovered({ container, mount }: VolumeUse, rest: string): boolean {
  const top = mountPathOf(mount);
  const path = posix.join(top, rest);
  return optionalList(container, 'volumeMounts')
    .map((item) => mountPathOf(asFields(item)))
    .some((other) => below(top, other) !== undefined && `${path}/`.startsWith(`${other}/`));
}

/**
 * Each directory becomes a volume with only its files, which can then be measured. A single file
 * cannot be a volume, so it stays a copy from the host, under the volume's original name.
 */
function splitFiles(pod: PodDraft, volume: Located<Fields>, uses: readonly VolumeUse[]): void {
  const name = String(volume.value['name']);
  const files: string[] = [];
  for (const [subPath, same] of Map.groupBy(uses, (use) => use.subPath)) {
    if (subPath === '') continue;
    const source = sourceBelow(volume, subPath);
    if (source === undefined) files.push(subPath);
    else moveTo(pod, { ...source, name: partName(pod, name, subPath) }, same);
  }
  const whole = uses.filter(({ subPath }) => subPath === '');
  if (files.length === 0) {
    for (const use of whole) remount(use, name);
    return;
  }
  if (whole.length > 0) {
    moveTo(pod, { ...structuredClone(volume.value), name: partName(pod, name, 'whole') }, whole);
  }
  pod.warnings.push(
    `the host can replace ${files.join(', ')} of volume ${name}: a single file mounted with ` +
      'subPath cannot be measured; mount the volume as a directory',
  );
}

function moveTo(pod: PodDraft, volume: Volume, uses: readonly VolumeUse[]): void {
  addVolume(pod, volume);
  for (const use of uses) remount(use, volume.name);
}

/** A volume or projection with only the files in a directory; undefined if there are none. */
function sourceBelow(owner: Located<Fields>, directory: string): Fields | undefined {
  const moved = (item: Located): readonly Fields[] => {
    const file = asFields(item);
    const path = below(directory, posix.normalize(textIn(file, 'path') ?? ''));
    return path === undefined ? [] : [{ ...structuredClone(file.value), path }];
  };
  for (const key of [...ITEM_SOURCES, 'projected']) {
    const source = mapIn(owner, key);
    const items = optionalList(source, 'items').flatMap(moved);
    const sources = optionalList(source, 'sources').flatMap(
      (one) => sourceBelow(asFields(one), directory) ?? [],
    );
    if (items.length > 0) return { [key]: { ...source.value, items } };
    if (sources.length > 0) return { [key]: { ...source.value, sources } };
  }
  for (const key of ['serviceAccountToken', 'clusterTrustBundle']) {
    const [file] = moved(mapIn(owner, key));
    if (file !== undefined) return { [key]: file };
  }
  return undefined;
}
