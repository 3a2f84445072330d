/** The state keeps exactly the content that the manifest or a proposal reaches. */
import fc from 'fast-check';
import { describe, expect, it, vi } from 'vitest';
import { toHex } from '@witan/core';
import { contentSize, documentDigest, heldValueDigest, IMPORTED_BYTES_MAX } from '@witan/manifest';
import { draftManifest, testKey } from '@witan/manifest/testing';
import { SECRETS } from '../../src/state/parts.ts';
import { findContent, REVISIONS_BYTES_MAX, versionNeeded } from '../../src/index.ts';
import { REVISIONS } from '../../src/state/tables/revision-table.ts';
import { withdrawal } from '../../testing/approvals.ts';
import {
  attachmentsOf,
  heldValue,
  revisionOf,
  type TestRevision,
} from '../../testing/revisions.ts';
import { setSecrets } from '../../testing/secrets.ts';
import { nodeCrypto, owner, reopened, restored, type State } from '../../testing/support.ts';
import { bob, BOTH, propose, run, stateWith, update, updateOf, valueOf } from './support.ts';

const MIB = 1024 * 1024;
const SET = 'manifest-set';
const MISSING = 'REVISION_CONTENT_MISSING';
const first = revisionOf('shop', { secrets: { a: [1, 'one'] }, documents: ['shared', 'first'] });
const second = revisionOf('shop', { secrets: { a: [2, 'two'] }, documents: ['shared'] });
const has = (state: State, { digest }: TestRevision): boolean =>
  findContent(state, digest, nodeCrypto) !== undefined;
const proposeUpdate = (...given: Parameters<typeof updateOf>): string =>
  propose(given[0], { ...updateOf(...given), kind: 'manifest' });
const mebibytes = (count: number, from = 0): Uint8Array[] =>
  Array.from({ length: count }, (_, at) => new Uint8Array(MIB).fill(from + at));

it('stores what is reachable once, also on a replica that restarts from snapshots', () => {
  const pool = ['shop', 'blog'].flatMap((name) =>
    [1, 2, 3, 4].map((at) =>
      revisionOf(name, {
        secrets: { [`${name}-${at % 2}`]: [at, `value ${at % 3}`], common: undefined },
        documents: ['all', `some ${at % 3}`, ...first.documents.slice(0, at % 2)],
      }),
    ),
  );
  const steps = fc.array(fc.shuffledSubarray([first, ...pool]), { minLength: 4, maxLength: 8 });
  fc.assert(
    fc.property(steps, (lists) => {
      const state = stateWith();
      for (const kept of lists) {
        const [copy, names] = [restored(state), state.secrets.records().map(({ name }) => name)];
        const command = updateOf(state, kept, { sent: [first, ...pool] });
        expect([run(state, command), run(copy, command)]).toEqual([SET, SET]);
        expect(toHex(copy.encodeSnapshot())).toBe(toHex(state.encodeSnapshot()));
        const { documents, values } = attachmentsOf(kept);
        const sizes = new Map([
          ...documents.map((one) => [documentDigest(one, nodeCrypto), contentSize(one)] as const),
          ...values.map((one) => [heldValueDigest(one, nodeCrypto), contentSize(one)] as const),
        ]);
        expect([...sizes.keys()].filter((one) => !state.revisions.get(one))).toEqual([]);
        expect(state.revisions.bytes).toBe([...sizes.values()].reduce((sum, one) => sum + one, 0));
        expect(names.filter((name) => valueOf(state, name) === undefined)).toEqual([]);
      }
    }),
    { seed: 5, numRuns: 15 },
  );
});

it('reads no record of an application that an update leaves alone', () => {
  const blog = revisionOf('blog');
  const state = stateWith(first, blog);
  const get = vi.spyOn(state.revisions, 'get');
  update(state, [second, first, blog], { sent: [second] });
  expect(get).toHaveBeenCalledWith(first.digest);
  expect(get).not.toHaveBeenCalledWith(blog.digest);
});

const stored = heldValue('a', 'one').digest;
const shared = first.record.documents[0] ?? stored;
const naming = (value: typeof stored) => ({ secrets: new Map([['b', { version: 1, value }]]) });

it.for<[string, TestRevision, string]>([
  ['no record', { ...second, documents: [] }, MISSING],
  ['no value', { ...second, values: [] }, MISSING],
  ['no document', revisionOf('blog', {}, { documents: [second.digest] }), MISSING],
  ['a value as a document', revisionOf('blog', {}, { documents: [stored] }), MISSING],
  ['a document as a value', revisionOf('blog', {}, naming(shared)), MISSING],
  ['a value under another name', revisionOf('blog', {}, naming(stored)), MISSING],
  ['a secret as chart values', revisionOf('blog', {}, { values: stored }), MISSING],
  ['a document as a record', { ...second, digest: shared }, 'RECORD_MALFORMED'],
  ['another’s record', { ...first, application: 'blog' }, 'REVISION_OF_OTHER_APPLICATION'],
  [
    'another’s secret',
    revisionOf('blog', { secrets: { a: [2, 'x'] } }),
    'SECRET_OF_OTHER_APPLICATION',
  ],
])('refuses a revision with %s', ([, revision, code]) => {
  const state = stateWith(first);
  const { bytes } = state.revisions;
  expect(update(state, [first, revision])).toBe(code);
  expect(proposeUpdate(state, [first, revisionOf('blog')], { accepted: [revision] })).toBe(code);
  expect([state.generation, state.revisions.bytes]).toEqual([1, bytes]);
});

describe('a proposal', () => {
  it('keeps its content for later approvers, and changes no value', () => {
    const proposed = stateWith(first);
    const unused = revisionOf('blog');
    proposeUpdate(proposed, [second], { sent: [second, unused] });
    const state = restored(proposed);
    expect([has(state, second), has(state, unused), valueOf(state, 'a')]).toEqual([
      true,
      false,
      'one',
    ]);
    expect([update(state, [second], { sent: [] }), valueOf(state, 'a')]).toEqual([SET, 'two']);
  });

  it('keeps the content that it took from another, until it is withdrawn itself', () => {
    const state = stateWith(first);
    proposeUpdate(state, [second]);
    propose(state, { ...updateOf(state, [second, first], { sent: [] }), kind: 'manifest' }, bob);
    const left = state.proposals.map(({ id }, at) => {
      run(state, withdrawal(state, at === 0 ? owner : bob, id));
      return has(state, second);
    });
    expect(left).toEqual([true, false]);
  });

  it('cannot combine others into one that is too large', () => {
    const state = stateWith();
    const halves = [0, 5].map((from) => revisionOf('shop', { documents: mebibytes(5, from) }));
    proposeUpdate(state, halves.slice(0, 1));
    expect(proposeUpdate(state, halves, { sent: halves.slice(1) })).toBe('REVISION_TOO_LARGE');
  });

  it('needs state version 5 for attachments, whatever its manifest says', () => {
    const action = { kind: 'manifest', manifest: new Uint8Array(), attachments: first } as const;
    expect(versionNeeded({ kind: 'approve', action, manifestVersion: 0 })).toBe(5);
  });

  it('counts its content towards the quota of its owner (I10)', () => {
    const state = stateWith();
    const others = Array.from({ length: 62 }, () => testKey());
    update(state, [], { edits: { owners: draftManifest([...BOTH, ...others])['owners'] } });
    const large = revisionOf('shop', { documents: mebibytes(2) });
    expect(proposeUpdate(state, [large])).toBe('PROPOSALS_FULL');
  });
});

describe('a manifest that is supplied with a recovery', () => {
  const lost = { sent: [] };

  it('may name lost records, which later updates keep or supply', () => {
    const state = reopened(stateWith(first));
    expect([update(state, [second, first], lost), valueOf(state, 'a')]).toEqual([SET, 'one']);
    expect(update(state, [second], { accepted: [first], ...lost })).toBe(SET);
    expect(update(state, [first, second], lost)).toBe(SET);
    expect(update(state, [second, first], lost)).toBe(MISSING);
    expect([update(state, [second]), valueOf(restored(state), 'a')]).toEqual([SET, 'two']);
    expect([update(state, []), state.revisions.bytes]).toEqual([SET, 0]);
  });

  it('is the only one that may', () => {
    const state = reopened(stateWith(first));
    state.advance(state.appliedIndex + 1);
    expect(update(state, [second], lost)).toBe(MISSING);
  });
});

describe('limits (I10)', () => {
  it('refuse further revisions, but no removal', () => {
    const state = stateWith(first);
    const content = new Uint8Array(REVISIONS_BYTES_MAX - state.revisions.bytes - 512);
    const { digest } = revisionOf('filler');
    state.sections.table(REVISIONS).put({ digest, content, uses: 1, application: undefined });
    expect(update(state, [second, first])).toBe('REVISIONS_FULL');
    const [last, edits] = [revisionOf('shop'), { 'workloads/web': undefined }];
    expect(update(state, [last, first], { edits })).toBe(SET);
    expect([update(state, [last, first]), update(state, [])]).toEqual([SET, SET]);
  });

  it('reserve room in the secret table for the values that a removal leaves', () => {
    const value = new Uint8Array(MIB);
    const large = revisionOf('shop', { secrets: { a: [1, value] } });
    const state = stateWith(large);
    for (let at = 1; at < IMPORTED_BYTES_MAX / MIB; at += 1)
      state.sections.table(SECRETS).put({ ...state.secrets.get(`s${at}`), version: 1, value });
    expect(run(state, setSecrets(state, { b: 'x' }, BOTH))).toBe('SECRETS_FULL');
    expect(update(state, [large, revisionOf('blog', { secrets: { b: [1, 'x'] } })])).toBe(
      'SECRETS_FULL',
    );
    expect([update(state, []), state.secrets.table.bytes]).toEqual([SET, IMPORTED_BYTES_MAX]);
  });

  it('apply to the secrets of a pod under every accepted revision', () => {
    const value = [1, new Uint8Array(MIB)] as const;
    const large = revisionOf('shop', { secrets: { b: value, c: value, d: value, e: value } });
    const state = stateWith(first);
    expect(update(state, [large])).toBe('SECRETS_OF_WORKLOAD_TOO_LARGE');
    expect(update(state, [first], { accepted: [large] })).toBe('SECRETS_OF_WORKLOAD_TOO_LARGE');
  });
});
