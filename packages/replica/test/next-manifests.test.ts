/** Which manifest a cluster opens with after its recovery (I6, I7). */
import { expect, it } from 'vitest';
import { unixMillis } from '@witan/core';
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
