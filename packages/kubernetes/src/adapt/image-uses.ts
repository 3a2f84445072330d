/** The places where confidential pods name images, so that tags can be replaced by digests. */
import { isObject } from '@witan/core';
import type { WantedImage } from '@witan/oci';
import { keyPath, type Fields } from '../fields.ts';
import { isOwnContainer } from '../inject/index.ts';
import { objectsOf } from '../objects/objects.ts';
import { findPods, type ConfidentialPod } from '../objects/pods.ts';
import type { YamlPath } from '../yaml/edit.ts';
import type { Source, SourceDocument } from '../yaml/source.ts';
import { withChanges } from '../yaml/source-changes.ts';

/** One image field. */
export interface ImageUse extends WantedImage {
  /** False for an image volume, whose configuration is not used. */
  readonly isContainer: boolean;
  /** For errors. */
  readonly path: string;
  readonly document: SourceDocument;
  readonly keys: YamlPath;
}

/** Skips malformed fields, which the transformation reports. */
export function imageUses(sources: readonly Source[]): readonly ImageUse[] {
  const ignore = (): undefined => undefined;
  return findPods(objectsOf(sources, ignore), 'default', ignore).confidential.flatMap((pod) => [
    ...usesIn(pod, 'initContainers', ['image']),
    ...usesIn(pod, 'containers', ['image']),
    ...usesIn(pod, 'volumes', ['image', 'reference']),
  ]);
}

/** The images whose configurations the guest policies need. */
export function imagesOfDeployment(sources: readonly Source[]): readonly WantedImage[] {
  const uses = imageUses(sources).filter(({ isContainer }) => isContainer);
  return [...Map.groupBy(uses, ({ reference }) => reference)].map(([reference, same]) => ({
    reference,
    isUserWanted: same.some(({ isUserWanted }) => isUserWanted),
  }));
}

/** @param uses of these sources, with the references that they should have */
export function withImages(
  sources: readonly Source[],
  uses: readonly ImageUse[],
): readonly Source[] {
  return withChanges(
    sources,
    uses.map(({ document, keys, reference }) => ({ document, path: keys, value: reference })),
  );
}

function usesIn(pod: ConfidentialPod, list: string, keys: readonly string[]): readonly ImageUse[] {
  const { spec, object, templatePath } = pod;
  const items = spec.value[list];
  const isContainer = list !== 'volumes';
  const hasUser = (owner: Fields): boolean => at(owner, ['securityContext', 'runAsUser']) !== null;
  return (Array.isArray(items) ? items : []).flatMap((item: unknown, index) => {
    const reference = at(item, keys);
    if (!isObject(item) || typeof reference !== 'string' || reference === '') return [];
    if (isContainer && isOwnContainer(item)) return [];
    return {
      reference,
      isContainer,
      isUserWanted: isContainer && !hasUser(item) && !hasUser(spec.value),
      path: keys.reduce(keyPath, `${keyPath(spec.path, list)}[${index}]`),
      document: object.document,
      keys: [...templatePath, 'spec', list, index, ...keys],
    };
  });
}

function at(root: unknown, keys: readonly string[]): unknown {
  return keys.reduce((parent, key) => (isObject(parent) ? parent[key] : null) ?? null, root);
}
