/**
 * Protects a single file that a container mounts with `subPath`, which Kata copies from the host.
 *
 * The container gets a trusted copy in the guest's memory instead, through a `hostPath` volume that
 * Kata resolves in the guest. Pod Security forbids such volumes. So in a pod that has none so far,
 * a measured file stays the host's copy, and the launcher compares the two. That is weaker: a write
 * that the agent has already begun can land after the comparison.
 */
import { posix } from 'node:path';
import { asFields, field, optionalList, type Fields, type Located } from '../../fields.ts';
import { heldInVolume } from '../secret-uses.ts';
import { addMounts, addVolume, type PodDraft } from '../injector.ts';
import { addMeasuredVolume } from './pinned-contents.ts';
import { initializerUser } from '../users.ts';
import { mountPathOf, remount, type VolumeUse } from './volume-uses.ts';
import { mapIn, textIn } from '../../objects/pods.ts';
import type { FindContents } from '../../policy/contents.ts';
import {
  FILE_NAME,
  FILE_PREFIX,
  FILES_PATH,
  fileVolumeName,
  guestPathOf,
} from '../../launcher/files.ts';

const BIND_PREFIX = 'witan-bind-';

/**
 * @param volume one that Kubernetes fills
 * @param uses its mounts with this `subPath`
 * @returns false if the file remains under the host's control
 */
export function protectFile(
  pod: PodDraft,
  volume: Located<Fields>,
  subPath: string,
  uses: readonly VolumeUse[],
): boolean {
  const source = sourceOfFile(volume, subPath, pod.source.contents);
  if (source === undefined || uses.some(({ isVariable }) => isVariable)) return false;
  const isHeld = heldInVolume({ ...volume, value: source }, pod.findHeld).length > 0;
  const name = fileVolumeName(String(volume.value['name']), subPath);
  if (!(isHeld || pod.isEnforced) || !addMeasuredVolume(pod, { name, ...source })) return false;
  const isCompared = !isHeld && pod.settings.simulated === undefined && hasNoHostPath(pod);
  for (const use of uses) {
    const mountPath = FILES_PATH + mountPathOf(use.mount);
    addMounts(use.container.value, { name, mountPath, readOnly: true });
    if (isCompared) continue;
    use.mount.value.readOnly = true;
    bindFile(pod, use, name);
  }
  return true;
}

/** Points a mount to the file of a volume in the guest's memory. */
export function bindFile(pod: PodDraft, use: VolumeUse, volume: string): void {
  if (pod.settings.simulated !== undefined) {
    // Simulated pods run as ordinary containers, where subPath works.
    remount(use, volume);
    use.mount.value.subPath = FILE_NAME;
    return;
  }
  const name = volume.replace(FILE_PREFIX, BIND_PREFIX);
  addVolume(pod, { name, hostPath: { path: guestPathOf(volume) } });
  remount(use, name);
  if (!hasNoHostPath(pod)) return;
  pod.warnings.push(
    `the file ${mountPathOf(use.mount)} needs a hostPath volume, which the Pod Security levels ` +
      'baseline and restricted refuse; in such a namespace, mount a directory instead',
  );
}

/** An initializer that is root has one for the guest's configfs. */
function hasNoHostPath(pod: PodDraft): boolean {
  return initializerUser(pod).runAsNonRoot;
}

/** A volume or projection with only this file; undefined if the files do not show one. */
function sourceOfFile(
  owner: Located<Fields>,
  path: string,
  contents: FindContents,
): Fields | undefined {
  const projected = mapIn(owner, 'projected');
  const found = optionalList(projected, 'sources')
    .flatMap((one) => sourceOfFile(asFields(one), path, contents) ?? [])
    .at(-1);
  if (found !== undefined) return { projected: { ...projected.value, sources: [found] } };
  for (const key of ['configMap', 'secret', 'downwardAPI']) {
    if (field(owner, key) === undefined) continue;
    const source = mapIn(owner, key);
    const name = textIn(source, 'name') ?? textIn(source, 'secretName') ?? '';
    const object = contents(key === 'secret' ? 'Secret' : 'ConfigMap', name);
    const items = optionalList(source, 'items').map(asFields);
    const item: Fields | undefined =
      items.length === 0
        ? { key: path }
        : items.findLast((one) => posix.normalize(textIn(one, 'path') ?? '') === path)?.value;
    if (item === undefined || (key !== 'downwardAPI' && !object?.has(String(item['key']))))
      continue;
    return structuredClone({ [key]: { ...source.value, items: [{ ...item, path: FILE_NAME }] } });
  }
  return undefined;
}
