/**
 * Finds persistent volumes whose writes are lost. A confidential guest shares no file system with
 * its host: Kata copies a directory into the guest's memory once, and nothing back.
 */
import { isObject } from '@witan/core';
import { objectsIn, type Fields } from '../../fields.ts';
import type { ConfidentialPod } from '../../objects/pods.ts';
import { GUEST_PATHS } from '../../policy/container/mounts.ts';
import type { Injector } from '../injector.ts';
import { ENCRYPTED_VOLUMES } from './volume-claims.ts';

/** A volume that a container can write to, although the data ends with the pod. */
export interface LostWrites {
  readonly volume: string;
  /** What the owner can do instead. */
  readonly remedy: string;
}

/** Volume types that are read-only, or not meant to outlive the pod. */
const TEMPORARY: readonly string[] = [
  'configMap',
  'downwardAPI',
  'emptyDir',
  'ephemeral',
  'image',
  'projected',
  'secret',
];

/** Only warns. */
export const lostWrites: Injector = {
  summarize({ spec, settings, warnings }) {
    if (settings.areClaimsReported === true) return {};
    warnings.push(...lostWritesOf(spec.value).map(describeLostWrites));
    return {};
  },
};

/** @param spec a pod specification; it may come from unverified initdata, so it has any form */
export function lostWritesOf(spec: Fields): readonly LostWrites[] {
  const volumes = new Map(objectsIn(spec['volumes']).map((volume) => [volume['name'], volume]));
  const written = objectsIn(spec['initContainers'], spec['containers'])
    .flatMap((container) => objectsIn(container['volumeMounts']))
    .filter((mount) => mount['readOnly'] !== true)
    .map((mount) => String(mount['name']));
  return [...new Set(written)].flatMap((volume) => {
    const annotate = `set the annotation ${ENCRYPTED_VOLUMES.key}: ${volume}`;
    // A volume that the pod does not have comes from the claim templates of a StatefulSet.
    const { name: _name, ...sources } = volumes.get(volume) ?? { persistentVolumeClaim: {} };
    const [type, source] = Object.entries(sources).find(([, value]) => isObject(value)) ?? [];
    if (type === undefined || TEMPORARY.includes(type) || !isObject(source)) return [];
    if (source['readOnly'] === true) return [];
    if (type === 'hostPath' && GUEST_PATHS.test(String(source['path']))) return [];
    const remedy = type === 'persistentVolumeClaim' ? annotate : `use a claim and ${annotate}`;
    return [{ volume, remedy }];
  });
}

export function podVolumeId({ object, namespace, name }: ConfidentialPod, volume: string): string {
  return `${object.kind}/${namespace}/${name}/${volume}`;
}

/** One sentence for warnings and for the list of protections. */
export function describeLostWrites({ volume, remedy }: LostWrites): string {
  return `writes to volume ${volume} are lost with a confidential pod; ${remedy}`;
}
