/** Replays what Kata's runtimes asked its agent in Witan's own pods; see own-pods/README.md. */
import { globSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { openInBoth } from '../../testing/both-engines.ts';
import { readRecording, RECORDINGS, type Recorded } from '../support/recordings.ts';

const RUNTIMES = ['go', 'runtime-rs'];

interface Mount {
  readonly destination: string;
  readonly options: readonly string[];
}

interface Spec {
  readonly Mounts: readonly Mount[];
}

it.each(globSync('*/*.jsonl', { cwd: RECORDINGS }).toSorted())(
  "the current rules give the agent's answers for %s",
  async (file) => {
    const { policy, life } = await readRecording(file);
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
      const { policy, life } = await readRecording(`${runtime}/killed-initializer.jsonl`);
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
