/** The fields `tokenIssuer` and `transitKeys`. */
import { expect, it } from 'vitest';
import { manifestFor, type ValidatedManifest } from '../src/index.ts';
import { bytesOf, codeOf, draftManifest, edited, parse, testKey } from '../testing/index.ts';

const draft = draftManifest([testKey()]);
const manifestWith = (edits: Record<string, unknown>): ValidatedManifest =>
  parse(bytesOf(edited(draft, edits)));

it.each(['https://id.example.com', 'https://127.0.0.1:8443/a/b.c_d'])(
  'accepts the issuer %s, and hides it from older pods, which would reject it',
  (tokenIssuer) => {
    const manifest = manifestWith({ tokenIssuer });
    expect(manifest).toMatchObject({ tokenIssuer, stateVersion: 3 });
    expect(parse(manifestFor(manifest, 'web')).stateVersion).toBe(0);
  },
);

it.each([
  '',
  'http://id.example.com',
  'https://id.example.com/',
  'https://id.example.com/..',
  'https://id.example.com?a',
  'https://id.example.com\n',
  'https://user@id.example.com',
  `https://id.example.com/${'a'.repeat(233)}`,
])('rejects the issuer %j', (tokenIssuer) => {
  expect(codeOf(() => manifestWith({ tokenIssuer }))).toBe('MANIFEST_BAD_VALUE');
});

it('accepts transit keys in state version 3', () => {
  const manifest = manifestWith({ 'workloads/web/transitKeys': ['unseal'] });
  expect([manifest.stateVersion, manifest.workloads.get('web')?.transitKeys]).toEqual([
    3,
    ['unseal'],
  ]);
});

it.each([
  [[], 'MANIFEST_EMPTY_LIST'],
  [['../key'], 'MANIFEST_BAD_VALUE'],
  [['a', 'a'], 'MANIFEST_DUPLICATE_VALUE'],
  ['abcdefghi'.split(''), 'MANIFEST_TOO_MANY'],
])('rejects the transit keys %j', (names, code) => {
  expect(codeOf(() => manifestWith({ 'workloads/web/transitKeys': names }))).toBe(code);
});
