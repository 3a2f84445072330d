import { expect, it } from 'vitest';
import { fromUtf8 } from '@witan/core';
import { manifestFor, type ValidatedManifest } from '../src/index.ts';
import { bytesOf, codeOf, draftManifest, edited, parse, testKey } from '../testing/index.ts';

const draft = draftManifest([testKey()]);
const GRANTED = {
  keyBroker: { dnsName: 'broker-7.witan.svc' },
  'workloads/web/brokerSecrets': ['default/registry/login'],
};
const manifestWith = (edits: Record<string, unknown>): ValidatedManifest =>
  parse(bytesOf(edited(draft, edits)));

it('reads the key broker and its grants, which need state version 3', () => {
  const manifest = manifestWith(GRANTED);
  expect(manifest).toMatchObject({ keyBroker: GRANTED.keyBroker, stateVersion: 3 });
  expect(manifest.workloads.get('web')?.brokerSecrets).toEqual(['default/registry/login']);
  expect(manifestWith({})).toMatchObject({ keyBroker: undefined, stateVersion: 0 });
});

it('sends neither field to pods, whose initializer may not know them', () => {
  const excerpt = manifestFor(manifestWith(GRANTED), 'web');
  expect(fromUtf8(excerpt)).not.toMatch(/broker/i);
  expect(parse(excerpt).workloads.has('web')).toBe(true);
});

it.each<[string, Record<string, unknown>]>([
  ['the same name', { 'workloads/web/dnsNames': ['broker-7.witan.svc'] }],
  ['a wildcard', { 'workloads/web/dnsNames': ['*.witan.svc'] }],
  [
    "an ordinal's name",
    { 'workloads/web/ordinals': { count: 8, dnsNames: ['broker-{ordinal}.witan.svc'] } },
  ],
])('refuses a workload that could pose as the key broker with %s (I12)', (_name, edits) => {
  expect(() => manifestWith(edits)).not.toThrow();
  expect(codeOf(() => manifestWith({ ...GRANTED, ...edits }))).toBe('MANIFEST_BAD_VALUE');
});

it.each<[Record<string, unknown>, string]>([
  // The common name of the workload's certificates.
  [{ keyBroker: { dnsName: 'web' }, 'workloads/web/dnsNames': [] }, 'MANIFEST_BAD_VALUE'],
  [{ keyBroker: undefined }, 'MANIFEST_MISSING_FIELD'],
  [{ keyBroker: { dnsName: '*.a.svc' } }, 'MANIFEST_BAD_VALUE'],
  [{ keyBroker: { dnsName: '10.0.0.1' } }, 'MANIFEST_BAD_VALUE'],
  [{ keyBroker: { dnsName: 'a.svc', port: 1 } }, 'MANIFEST_UNKNOWN_FIELD'],
  [{ 'workloads/web/brokerSecrets': ['login'] }, 'MANIFEST_BAD_VALUE'],
  [{ 'workloads/web/brokerSecrets': ['a/b/..'] }, 'MANIFEST_BAD_VALUE'],
  [{ 'workloads/web/brokerSecrets': ['a/b/c', 'a/b/c'] }, 'MANIFEST_DUPLICATE_VALUE'],
])('refuses %j', (edits, code) => {
  expect(codeOf(() => manifestWith({ ...GRANTED, ...edits }))).toBe(code);
});
