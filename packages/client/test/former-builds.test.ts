/** Which histories of Coordinator builds a user's file accepts. Each letter is a build. */
import { nodeCrypto } from '@witan/keys';
import { removalsBy, type ValidatedManifest } from '@witan/manifest';
import { RemovalTable } from '@witan/state-machine/testing';
import { expect, it } from 'vitest';
import { formerBuilds } from '../src/dialer/former-builds.ts';

function manifestOf(builds: string): ValidatedManifest {
  const textBeside = JSON.stringify({ coordinators: builds.split('') });
  return { textBeside, coordinators: [], workloads: new Map() } as unknown as ValidatedManifest;
}

it.each([
  ['an upgrade before the file', 'a ab b b', 'b', undefined],
  ['an upgrade between two files', 'a ab b', 'ab', undefined],
  ['a build that came and went', 'a ax a a', 'a', 2],
  ['a detour without the accepted build', 'a ax x xa a', 'a', 2],
  ['a predecessor that returned', 'a ab b ab b', 'b', 4],
  ['a build that came with the accepted one', 'a abx b', 'b', 2],
  ['a build that was pushed out of the list', `a ax a${' ab a'.repeat(256)}`, 'ab', 4],
])('judges %s', async (_, history, file, generation) => {
  const manifests = history.split(' ').map(manifestOf);
  const table = new RemovalTable(256);
  for (const [at, next] of manifests.entries())
    table.record(at + 1, [...removalsBy(manifests[at - 1] ?? next, next, nodeCrypto)], nodeCrypto);
  const getAddedBuilds = () => Promise.resolve([...(table.of('build')?.entries.values() ?? [])]);
  const [found] = await formerBuilds({ getAddedBuilds }, [manifestOf(file)]);
  expect(found?.split(' ')[1]).toBe(generation?.toString());
});
