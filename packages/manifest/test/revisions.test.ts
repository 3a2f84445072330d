/** The manifest's `applications`, and the encodings of the content that they refer to. */
import { expect, it } from 'vitest';
import { fromHex, fromUtf8, sha256Hex, toHex, utf8 } from '@witan/core';
import {
  decodeRevision,
  diffManifests,
  documentDigest,
  encodeAttachments,
  encodeRevision,
  heldValueDigest,
  manifestFor,
  type RevisionRecord,
} from '../src/index.ts';
import {
  bytesOf,
  codeOf,
  digest,
  draftManifest,
  nodeCrypto,
  parse,
  testKey,
} from '../testing/index.ts';

const base = draftManifest([testKey()]);
const [A, B, C] = [sha256Hex('a'.repeat(64)), sha256Hex('b'.repeat(64)), sha256Hex('c'.repeat(64))];
const entry = { current: A, revisions: [A] };
const withShop = (shop?: object) => parse(bytesOf({ ...base, applications: shop && { shop } }));
const u32 = (value: number): string => value.toString(16).padStart(8, '0');
const text = (value: string): string => u32(value.length) + toHex(utf8(value));
const record: RevisionRecord = {
  application: 'shop',
  documents: [B, A],
  values: C,
  secrets: new Map([
    ['y', undefined],
    ['x', { version: 2, value: A }],
  ]),
  pods: new Map([[B, ['y']]]),
};

it('needs state version 5, and is hidden from pods', () => {
  const manifest = withShop(entry);
  expect([manifest.stateVersion, manifest.applications.get('shop')]).toEqual([
    5,
    { ...entry, accepted: [] },
  ]);
  expect(fromUtf8(manifestFor(manifest, 'web'))).not.toContain('applications');
});

it.for<[object, string]>([
  [{ current: B }, 'MANIFEST_BAD_VALUE'],
  [{ accepted: [B] }, 'MANIFEST_BAD_VALUE'],
  [{ accepted: [A] }, 'MANIFEST_BAD_VALUE'],
  [{ revisions: [A, B.toUpperCase()] }, 'MANIFEST_BAD_VALUE'],
  [{ revisions: [A, A] }, 'MANIFEST_DUPLICATE_VALUE'],
  [{ revisions: Array.from({ length: 65 }, () => A) }, 'MANIFEST_TOO_MANY'],
  [{ current: undefined }, 'MANIFEST_MISSING_FIELD'],
  [{ other: 1 }, 'MANIFEST_UNKNOWN_FIELD'],
])('refuses a malformed entry (%#)', ([change, code]) => {
  expect(codeOf(() => withShop({ ...entry, ...change }))).toBe(code);
});

it('shows a changed entry as one line that names every new revision', () => {
  const [none, one] = [withShop(), withShop(entry)];
  const three = withShop({ current: A, accepted: [B], revisions: [B, A, C] });
  const [path, before] = ['applications.shop', 'current aaaaaaaa, 1 kept'];
  const after = 'current aaaaaaaa, accepted bbbbbbbb, added cccccccc, 3 kept';
  expect(diffManifests(one, three)).toEqual([{ kind: 'changed', path, before, after }]);
  expect(diffManifests(none, one)).toEqual([{ kind: 'added', path, after: before }]);
  expect(diffManifests(one, none)).toEqual([{ kind: 'removed', path, before }]);
  expect(diffManifests(one, withShop({ ...entry, accepted: [] }))).toEqual([]);
});

const ALIKE = `${A.slice(1)}b`;

it.each([
  [{ revisions: [A, B] }, 'in another order'],
  [{ approved: [A] }, 'with other approvals'],
  [{ current: ALIKE, revisions: [ALIKE, A] }, 'with other digests that begin alike'],
])('says what changed if the summary of an entry stays the same (%#)', (change, text) => {
  const old = { current: A, revisions: [B, A] };
  expect(diffManifests(withShop(old), withShop({ ...old, ...change }))).toMatchObject([
    { after: `current aaaaaaaa, 2 kept, ${text}` },
  ]);
});

it('encodes a record as documented, and in no other way', () => {
  const secrets = [`${text('x')}01${u32(2)}${A}`, `${text('y')}00`];
  const bytesWith = (entries: readonly string[]): Uint8Array =>
    fromHex(
      `${text('witan/revision/v1')}${text('shop')}${u32(2)}${B}${A}01${C}` +
        `${u32(2)}${entries.join('')}${u32(1)}${text(B)}${u32(1)}${text('y')}`,
    );
  expect(encodeRevision(record)).toEqual(bytesWith(secrets));
  expect(decodeRevision(bytesWith(secrets))).toEqual(record);
  for (const bytes of [
    bytesWith(secrets.toReversed()),
    encodeRevision({ ...record, documents: [A, A] }),
    encodeRevision({ ...record, secrets: new Map([['../x', undefined]]) }),
    encodeRevision({ ...record, secrets: new Map([['x', { version: 0, value: A }]]) }),
  ]) {
    expect(codeOf(() => decodeRevision(bytes))).toBe('RECORD_MALFORMED');
  }
});

it('computes digests as documented', () => {
  expect(documentDigest(fromHex('07'), nodeCrypto)).toBe(
    digest(fromHex(`${text('witan/document/v1')}07`)),
  );
  expect(heldValueDigest({ name: 'x', salt: fromHex(A), value: utf8('v') }, nodeCrypto)).toBe(
    digest(fromHex(`${text('witan/held-value/v1')}${text('x')}${u32(32)}${A}${text('v')}`)),
  );
});

it.for([
  [1, 1024 * 1024 + 1],
  [9, 1024 * 1024],
  [20_000, 0],
] as const)('refuses to send %d documents of %d bytes', ([length, size]) => {
  const documents = Array.from({ length }, () => new Uint8Array(size));
  expect(codeOf(() => encodeAttachments({ documents, values: [] }))).toBe('REVISION_TOO_LARGE');
});
