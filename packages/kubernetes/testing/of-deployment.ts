/**
 * Policies for the pods of a deployment as its files have them, with nothing of Witan's in them.
 */
import { isObject } from '@witan/core';
import { readReachable } from '@witan/oci';
import { objectsOf } from '../src/objects/objects.ts';
import { findPods } from '../src/objects/pods.ts';
import { readSources, type DeploymentFile } from '../src/yaml/source.ts';
import { podPolicy } from '../src/policy/build.ts';
import { contentsOf } from '../src/policy/contents.ts';
import type { PodPolicy } from '../src/policy/document.ts';
import { knownImages } from '../src/policy/known-images.ts';
import { imagesIn, sourceOf } from '../src/inject/policy-inputs.ts';

const NO_ANNOTATIONS = { logs: new Set<string>(), changing: new Set<string>() };

/** @param images JSON with the configurations of images; see known-images.ts */
export async function policiesOf(
  files: readonly DeploymentFile[],
  images: string,
): Promise<readonly PodPolicy[]> {
  const objects = objectsOf(readSources(asConfidential(files)));
  const readImage = knownImages(images, 'images');
  const find = contentsOf(objects, 'default');
  return await Promise.all(
    findPods(objects, 'default').confidential.map(async (pod) => {
      const { images: read } = await readReachable(imagesIn(pod.spec), readImage);
      return podPolicy(sourceOf(pod, NO_ANNOTATIONS, find(pod.namespace), read));
    }),
  );
}

/** The same objects, with every pod on a confidential runtime class. */
function asConfidential(files: readonly DeploymentFile[]): readonly DeploymentFile[] {
  return readSources(files).flatMap(({ file, documents }) =>
    documents.map(({ fields }) => {
      return { ...file, text: JSON.stringify(fields, (_key, value: unknown) => withClass(value)) };
    }),
  );
}

function withClass(value: unknown): unknown {
  if (!isObject(value) || !Array.isArray(value['containers'])) return value;
  return { ...value, runtimeClassName: 'kata-qemu-snp' };
}
