import { expect, it } from 'vitest';
import { manifestFor } from '../src/index.ts';
import { bytesOf, draftManifest, edited, parse, testKey } from '../testing/index.ts';

const draft = draftManifest([testKey()]);

it('tells a pod the manifest as it is, where the first release reads it', () => {
  const manifest = parse(bytesOf(draft));
  expect(manifestFor(manifest, 'web')).toBe(manifest.bytes);
});

it('leaves other workloads out where one has a wildcard, and nothing else', () => {
  const manifest = parse(bytesOf(edited(draft, { 'workloads/db/dnsNames': ['*.orders.svc'] })));
  const told = parse(manifestFor(manifest, 'web'));
  expect(told.stateVersion).toBe(0);
  expect([...told.workloads]).toEqual([['web', manifest.workloads.get('web')]]);
  expect(told.coordinators).toEqual(manifest.coordinators);
  expect(told.owners).toEqual(manifest.owners);
  expect(parse(manifestFor(manifest, 'db')).workloads.get('db')?.dnsNames).toEqual([
    '*.orders.svc',
  ]);
});
