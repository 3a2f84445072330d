/** Which manifest a cluster opens with after its recovery (I6, I7). */
import { expect, it } from 'vitest';
import { sha256Hex, unixMillis } from '@witan/core';
import { testKey } from '@witan/manifest/testing';
import {
  applyNext,
  approvalFor,
  foundedState,
  manifestBytes,
  nodeCrypto,
  parse,
  setManifest,
} from '@witan/state-machine/testing';
import { NextManifests } from '../src/recovery/next-manifests.ts';

const options = { parseManifest: parse, crypto: nodeCrypto, timeMs: unixMillis(5_000) };

it('is one that the owners of the active manifest have approved as its successor', () => {
  const state = foundedState();
  const manifest = manifestBytes({ 'workloads/web/dnsNames': ['web.example'] });
  const known = new NextManifests();
  known.add({ manifest, approvals: [] });
  expect(known.approvedFor(state, options)).toBeUndefined();
  known.add({ manifest: Uint8Array.from(manifest), approvals: [approvalFor(state, manifest)] });
  expect(known.all()).toHaveLength(1);
  expect(known.approvedFor(state, options)?.manifest.bytes).toEqual(manifest);
  // An approval is for the successor of one transition, and not of the next.
  applyNext(state, setManifest(state, manifestBytes({ 'workloads/web/secrets': ['x'] })));
  expect(known.approvedFor(state, options)).toBeUndefined();
});

it('is looked for among the newest that owners brought', () => {
  const state = foundedState();
  const known = new NextManifests();
  const [first, ...others] = ['a', 'b', 'c'].map((name) =>
    manifestBytes({ 'workloads/web/dnsNames': [`${name}.example`] }),
  );
  for (const manifest of [first, ...others]) {
    if (manifest !== undefined) known.add({ manifest, approvals: [approvalFor(state, manifest)] });
  }
  expect(known.all().map(({ manifest }) => manifest)).toEqual(others);
});

it('blocks the recovery and names the owners until enough approvals are valid (I13)', () => {
  const state = foundedState();
  const manifest = manifestBytes({ 'workloads/web/dnsNames': ['web.example'] });
  const known = new NextManifests();
  expect(known.obstacleFor(state, options)).toBeUndefined();
  const valid = approvalFor(state, manifest);
  const stranger = { ...valid, ownerFingerprint: sha256Hex('ab'.repeat(32)) };
  const stale = approvalFor(state, manifestBytes());
  known.add({ manifest, approvals: [stranger, stale] });
  const missing = state.manifest?.owners.map(({ name }) => name);
  const obstacle = { code: 'APPROVALS_MISSING', expected: 1, found: 0, missing };
  expect(known.obstacleFor(state, options)).toEqual(obstacle);
  known.add({ manifest, approvals: [valid] });
  // A peer repeats the invalid ones.
  known.add({ manifest, approvals: [stranger, stale] });
  expect(known.obstacleFor(state, options)).toBeUndefined();
  expect(known.approvedFor(state, options)?.next.approvals).toEqual([valid]);
});

it('may come from another build, which cannot displace what owners submitted (I12)', () => {
  const state = foundedState();
  const named = (name: string) => manifestBytes({ 'workloads/web/dnsNames': [`${name}.example`] });
  const approved = (name: string) => ({
    manifest: named(name),
    approvals: [approvalFor(state, named(name))],
  });
  const known = new NextManifests();
  known.hear(approved('a'));
  expect(known.approvedFor(state, options)?.manifest.bytes).toEqual(named('a'));
  known.add({ manifest: named('b'), approvals: [] });
  for (const name of ['c', 'd']) known.hear(approved(name));
  expect(known.all().map(({ manifest }) => manifest)).toEqual([named('b')]);
  expect(known.obstacleFor(state, options)?.code).toBe('APPROVALS_MISSING');
  // An owner has approved it at a replica of the other build.
  known.hear(approved('b'));
  expect(known.approvedFor(state, options)?.manifest.bytes).toEqual(named('b'));
});

it.for(['another', 'the active'])('keeps and reports approvals of %s manifest first', (which) => {
  const state = foundedState();
  const bob = { name: 'bob', publicKey: testKey().pem, roles: ['update'] };
  applyNext(state, setManifest(state, manifestBytes({ 'owners/1': bob, updateThreshold: 2 })));
  const named = (name: string) => manifestBytes({ 'workloads/web/dnsNames': [`${name}.example`] });
  const manifest = which === 'another' ? named('a') : (state.manifest?.bytes ?? expect.fail());
  const known = new NextManifests();
  known.add({ manifest, approvals: [approvalFor(state, manifest)] });
  for (const name of ['b', 'c']) {
    known.add({ manifest: named(name), approvals: [] });
    expect(known.obstacleFor(state, options)).toMatchObject({ expected: 2, found: 1 });
  }
  expect(known.all().map((one) => one.manifest)).toEqual([manifest, named('c')]);
});
