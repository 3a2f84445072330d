/** Replays what Kata's runtimes asked its agent in Witan's own pods; see own-pods/README.md. */
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { readAnnotations } from '../../src/annotations.ts';
import type { Fields } from '../../src/fields.ts';
import { readReachable } from '../../src/images/reachable.ts';
import { CONTAINER } from '../../src/install/stateful-set.ts';
import { objectsOf } from '../../src/objects/objects.ts';
import { findPods } from '../../src/objects/pods.ts';
import { podPolicy } from '../../src/policy/build.ts';
import type { PodPolicy } from '../../src/policy/document.ts';
import { knownImages } from '../../src/policy/known-images.ts';
import { ownImage } from '../../src/policy/own-images.ts';
import { imagesIn, sourceOf } from '../../src/inject/policy-inputs.ts';
import { readSources } from '../../src/yaml/source.ts';
import { openInBoth } from '../../testing/both-engines.ts';

const ROOT = join(import.meta.dirname, 'own-pods');
const RUNTIMES = ['go', 'runtime-rs'];
const OWN_IMAGE = /^localhost\/witan\/(coordinator|initializer)@/;

interface Recorded {
  readonly allowed: boolean;
  readonly kind: string;
  readonly request: Fields;
}

interface Mount {
  readonly destination: string;
  readonly options: readonly string[];
}

interface Spec {
  readonly Mounts: readonly Mount[];
}

async function read(file: string): Promise<{ policy: PodPolicy; life: readonly Recorded[] }> {
  const [first = '', ...lines] = readFileSync(join(ROOT, file), 'utf8').trim().split('\n');
  const { object, images } = JSON.parse(first) as { object: Fields; images: Fields };
  const objects = objectsOf(readSources([{ name: file, text: JSON.stringify(object) }]));
  const [pod] = findPods(objects, 'default').confidential;
  if (pod === undefined) throw new Error(`${file} has no confidential pod`);
  const wanted = imagesIn(pod.spec).filter(({ reference }) => !OWN_IMAGE.test(reference));
  const known = await readReachable(wanted, knownImages(JSON.stringify(images), file));
  const requested = {
    logs: new Set([CONTAINER, ...readAnnotations(pod).logs]),
    changing: new Set<string>(),
  };
  const source = sourceOf(pod, requested, () => undefined, known.images);
  const policy = podPolicy({
    ...source,
    imageOf: (reference) => {
      const program = OWN_IMAGE.exec(String(reference.value))?.[1];
      if (program === undefined) return source.imageOf(reference);
      return ownImage(program === 'coordinator' ? program : 'initializer');
    },
  });
  return { policy, life: lines.map((line) => JSON.parse(line) as Recorded) };
}

it.each(globSync('*/*.jsonl', { cwd: ROOT }).toSorted())(
  "the current rules give the agent's answers for %s",
  async (file) => {
    const { policy, life } = await read(file);
    const engine = openInBoth(policy);
    const answers = life.map(({ kind, request }) => [kind, engine.allows(kind, request)]);
    expect(answers).toEqual(life.map(({ kind, allowed }) => [kind, allowed]));
    expect(answers).toContainEqual(['StartContainerRequest', true]);
  },
  120_000,
);

describe.each(RUNTIMES)('a host with the %s runtime that has killed the initializer', (runtime) => {
  const isGate = ({ destination }: Mount): boolean => destination === '/witan/.started';
  const isOutput = ({ destination }: Mount): boolean => destination === '/witan';
  const writable = (mount: Mount): Mount => ({
    ...mount,
    options: mount.options.map((option) => (option === 'ro' ? 'rw' : option)),
  });

  it.each<[string, (mounts: readonly Mount[]) => readonly Mount[]]>([
    ['leave out the gate', (mounts) => mounts.filter((one) => !isGate(one))],
    ['leave out the mount below it', (mounts) => mounts.filter((one) => !isOutput(one))],
    ['make that writable', (mounts) => mounts.map((one) => (isOutput(one) ? writable(one) : one))],
    [
      'swap the two',
      (mounts) => [...mounts.filter((m) => !isOutput(m)), ...mounts.filter(isOutput)],
    ],
  ])(
    'cannot %s',
    async (_what, change) => {
      const { policy, life } = await read(`${runtime}/killed-initializer.jsonl`);
      const engine = openInBoth(policy);
      const specOf = ({ request }: Recorded): Spec | undefined =>
        request['OCI'] as Spec | undefined;
      const at = life.findIndex((one) => specOf(one)?.Mounts.some(isGate));
      for (const { kind, request } of life.slice(0, at)) engine.allows(kind, request);
      const creation = life[at];
      const spec = creation && specOf(creation);
      if (spec === undefined) throw new Error('no recorded container has the gate');
      const changed = { ...creation?.request, OCI: { ...spec, Mounts: change(spec.Mounts) } };
      expect(engine.refusedBy('CreateContainerRequest', changed)).toEqual(['mounts']);
    },
    120_000,
  );
});
