/**
 * Replaces `subPath` by separate volumes. Kata does not recognize the directories of a subPath:
 * it copies each one from the host into the guest, once per container. The host would choose the
 * contents, and containers would not share what they write.
 */
import { posix } from 'node:path';
import { asFields, asText, field, optionalList, requiredField } from '../../fields.ts';
import type { Fields, Located } from '../../fields.ts';
import { protectFile } from './single-files.ts';
import { COPIER_NAME, HOST_PREFIX } from '../../objects/names.ts';
import { mapIn, textIn } from '../../objects/pods.ts';
import { addCopier, earlierCopies } from './directory-copier.ts';
import { lastWriter, splitEmptyDir, type UsedVolume } from './empty-dir-parts.ts';
import { addVolume, type Injector, type PodDraft } from '../injector.ts';
import type { Volume } from '../../objects/api-types.ts';
import { claimTemplateOf } from './volume-claims.ts';
import { below, partName, remount, usesOf, SUB_PATH_FILES, type VolumeUse } from './volume-uses.ts';

/** Volume sources that list their files in `items`. */
const ITEM_SOURCES: readonly string[] = ['configMap', 'secret', 'downwardAPI'];

/** Splits `emptyDir` volumes, and the directories of volumes that Kubernetes fills. */
export const subPaths: Injector = {
  annotations: [SUB_PATH_FILES],
  containers: { [COPIER_NAME]: 'initializer' },
  lateContainers: [COPIER_NAME],
  inject,
};

function inject(pod: PodDraft): void {
  dropReplacedVolumes(pod);
  const volumes = volumesWithParts(pod);
  const emptyDirs = volumes.filter(({ volume }) => field(volume, 'emptyDir') !== undefined);
  const earlier = earlierCopies(pod);
  const writer = earlier.writer ?? lastWriter(pod, emptyDirs);
  const copies = emptyDirs.flatMap((one) => splitEmptyDir(pod, one, writer));
  const all = [...earlier.copies, ...copies];
  if (writer !== undefined && all.length > 0) addCopier(pod, writer, all);
  for (const { name, volume, uses } of volumes) {
    const hasFiles = [...ITEM_SOURCES, 'projected'].some((key) => field(volume, key) !== undefined);
    if (hasFiles && !pod.source.changing.has(name)) splitFiles(pod, volume, uses);
  }
}

/** The StatefulSet controller replaces a volume by the claim template of the same name. */
function dropReplacedVolumes(pod: PodDraft): void {
  const volumes = optionalList(pod.spec, 'volumes').map(asFields);
  const kept = volumes.filter((one) => !claimTemplateOf(pod, textIn(one, 'name') ?? ''));
  if (kept.length < volumes.length)
    pod.spec.value.volumes = kept.map(({ value }) => value as Volume);
}

function volumesWithParts(pod: PodDraft): readonly UsedVolume[] {
  // Simulated pods run as ordinary containers, where subPath works.
  if (pod.settings.simulated !== undefined && !pod.isEnforced) return [];
  const volumes = new Map(
    optionalList(pod.spec, 'volumes')
      .map(asFields)
      .map((volume) => [asText(requiredField(volume, 'name')), volume]),
  );
  return [...volumes].flatMap(([name, volume]) => {
    // An earlier run added these, and a part of them would stay empty.
    const isAdded = /^witan(-|$)/.test(name) || volumes.has(HOST_PREFIX + name);
    const uses = isAdded && pod.previous.size > 0 ? [] : usesOf(pod, name);
    if (uses.some(({ subPath }) => subPath !== '')) return [{ name, volume, uses }];
    for (const use of uses) remount(use, name);
    return [];
  });
}

/**
 * Each directory becomes a volume with only its files, which can then be measured. A single file
 * cannot be a volume, so it is protected in another way.
 */
function splitFiles(pod: PodDraft, volume: Located<Fields>, uses: readonly VolumeUse[]): void {
  const name = String(volume.value['name']);
  const files: string[] = [];
  const unprotected: string[] = [];
  for (const [subPath, same] of Map.groupBy(uses, (use) => use.subPath)) {
    if (subPath === '') continue;
    const source = sourceBelow(volume, subPath);
    if (source !== undefined) moveTo(pod, { ...source, name: partName(pod, name, subPath) }, same);
    else if (!protectFile(pod, volume, subPath, same)) unprotected.push(subPath);
    if (same.some(({ mount }) => mount.value.name === name)) files.push(subPath);
  }
  const whole = uses.filter(({ subPath }) => subPath === '');
  if (files.length === 0) {
    for (const use of whole) remount(use, name);
    return;
  }
  if (whole.length > 0) {
    moveTo(pod, { ...structuredClone(volume.value), name: partName(pod, name, 'whole') }, whole);
  }
  if (unprotected.length === 0) return;
  pod.warnings.push(
    `the host can replace ${unprotected.join(', ')} of volume ${name}: a single file is measured ` +
      'only under a guest policy, with a fixed subPath, and if the files contain its key',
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
