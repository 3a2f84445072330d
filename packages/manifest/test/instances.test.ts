import { describe, expect, it } from 'vitest';
import { dnsNamesOf, hasOrdinal, type ValidatedManifest, type Workload } from '../src/index.ts';
import { bytesOf, codeOf, draftManifest, edited, parse, testKey } from '../testing/index.ts';

const draft = draftManifest([testKey()]);

function manifestWith(fields: Record<string, unknown>): ValidatedManifest {
  const edits = Object.entries(fields).map(([name, value]) => [`workloads/web/${name}`, value]);
  return parse(bytesOf(edited(draft, Object.fromEntries(edits) as Record<string, unknown>)));
}

function workloadWith(fields: Record<string, unknown>): Workload {
  const workload = manifestWith(fields).workloads.get('web');
  if (workload === undefined) throw new Error('the draft has the workload web');
  return workload;
}

describe('ordinals and encrypted volumes', () => {
  it('default to ordinal 0 and no volumes', () => {
    const workload = workloadWith({});
    expect(workload.encryptedVolumes).toEqual([]);
    expect([0, 1].map((ordinal) => hasOrdinal(workload, ordinal))).toEqual([true, false]);
  });

  it('give a pod the names of its own ordinal only', () => {
    const ordinals = { start: 2, count: 2, dnsNames: ['db-{ordinal}.db.svc'] };
    const workload = workloadWith({ dnsNames: ['db.svc'], ordinals });
    expect([undefined, 1, 2, 3, 4].map((ordinal) => dnsNamesOf(workload, ordinal))).toEqual([
      ['db.svc'],
      ['db.svc'],
      ['db.svc', 'db-2.db.svc'],
      ['db.svc', 'db-3.db.svc'],
      ['db.svc'],
    ]);
  });

  it('need state version 3', () => {
    const fields = [{}, { encryptedVolumes: ['data'] }, { ordinals: { count: 1 } }];
    expect(fields.map((one) => manifestWith(one).stateVersion)).toEqual([0, 3, 3]);
  });

  const long = `${'a'.repeat(61)}-{ordinal}.svc`;
  it.each<[string, Record<string, unknown>, string]>([
    ['an empty list', { encryptedVolumes: [] }, 'MANIFEST_EMPTY_LIST'],
    ['a path as a name', { encryptedVolumes: ['a/b'] }, 'MANIFEST_BAD_VALUE'],
    ['a repeated name', { encryptedVolumes: ['a', 'a'] }, 'MANIFEST_DUPLICATE_VALUE'],
    ['a count of 0', { ordinals: { count: 0 } }, 'MANIFEST_BAD_VALUE'],
    ['an ordinal of 2^31', { ordinals: { start: 2 ** 31 - 1, count: 2 } }, 'MANIFEST_BAD_VALUE'],
    ['a fixed name', { ordinals: { count: 2, dnsNames: ['db.svc'] } }, 'MANIFEST_BAD_VALUE'],
    ['a name too long at 10', { ordinals: { count: 11, dnsNames: [long] } }, 'MANIFEST_BAD_VALUE'],
    [
      'more names than a certificate takes',
      {
        dnsNames: Array.from({ length: 64 }, (_, at) => `n${at}.svc`),
        ordinals: { count: 1, dnsNames: ['db-{ordinal}.svc'] },
      },
      'MANIFEST_TOO_MANY',
    ],
    [
      'too many volumes (I10)',
      { encryptedVolumes: ['a', 'b'], ordinals: { count: 8193 } },
      'MANIFEST_TOO_MANY',
    ],
  ])('reject %s', (_what, fields, code) => {
    expect(codeOf(() => manifestWith(fields))).toBe(code);
  });
});
