/** Reads the requests in ../policy/own-pods, and builds the current policy of their pod. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { readReachable } from '@witan/oci';
import { LOGS } from '../../src/inject/launcher.ts';
import type { Fields } from '../../src/fields.ts';
import { CONTAINER } from '../../src/install/stateful-set.ts';
import { objectsOf } from '../../src/objects/objects.ts';
import { findPods } from '../../src/objects/pods.ts';
import { podPolicy } from '../../src/policy/build.ts';
import type { PodPolicy } from '../../src/policy/document.ts';
import { knownImages } from '../../src/policy/known-images.ts';
import { ownImage } from '../../src/policy/own-images.ts';
import type { PolicySource } from '../../src/policy/subject.ts';
import { imagesIn, sourceOf } from '../../src/inject/policy-inputs.ts';
import { readSources } from '../../src/yaml/source.ts';

export const RECORDINGS: string = join(import.meta.dirname, '../policy/own-pods');
const OWN_IMAGE = /^localhost\/witan\/(coordinator|initializer)@/;

export interface Recorded {
  readonly allowed: boolean;
  readonly kind: string;
  readonly request: Fields;
}

export async function readRecording(
  file: string,
  more: Partial<PolicySource> = {},
): Promise<{ policy: PodPolicy; life: readonly Recorded[] }> {
  const [first = '', ...lines] = readFileSync(join(RECORDINGS, file), 'utf8').trim().split('\n');
  const { object, images } = JSON.parse(first) as { object: Fields; images: Fields };
  const objects = objectsOf(readSources([{ name: file, text: JSON.stringify(object) }]));
  const [pod] = findPods(objects, 'default').confidential;
  if (pod === undefined) throw new Error(`${file} has no confidential pod`);
  const wanted = imagesIn(pod.spec).filter(({ reference }) => !OWN_IMAGE.test(reference));
  const known = await readReachable(wanted, knownImages(JSON.stringify(images), file));
  const requested = {
    logs: new Set([CONTAINER, ...(LOGS.read({ pod }) ?? [])]),
    changing: new Set<string>(),
  };
  const source = sourceOf(pod, requested, () => undefined, known.images);
  const policy = podPolicy({
    ...source,
    ...more,
    imageOf: (reference) => {
      const program = OWN_IMAGE.exec(String(reference.value))?.[1];
      if (program === undefined) return source.imageOf(reference);
      return ownImage(program === 'coordinator' ? program : 'initializer');
    },
  });
  return { policy, life: lines.map((line) => JSON.parse(line) as Recorded) };
}
