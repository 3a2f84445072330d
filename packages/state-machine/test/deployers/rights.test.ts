/** What a deploy key may change. */
import { ManifestError, type RevisionRecord } from '@witan/manifest';
import { bytesOf, codeOf, edited, parse, type Edits } from '@witan/manifest/testing';
import { expect, it } from 'vitest';
import { heldValue, revisionOf } from '../../testing/revisions.ts';
import { deleteSecret, setSecrets } from '../../testing/secrets.ts';
import { approvalFor, changeSlots, owner, rotate } from '../../testing/support.ts';
import { BOTH, propose, run } from '../revisions/support.ts';
import {
  approve,
  blog,
  BLOG,
  editor,
  FULL,
  pods,
  SECRETS,
  send,
  shop,
  SHOP,
  signed,
  submit,
  teamState,
  withRevision,
} from './support.ts';
import { secretsOfPod } from '../../src/index.ts';

const REFUSED = 'DEPLOYER_NOT_ALLOWED';

function otherThan(value: unknown): unknown {
  if (typeof value === 'string') return `${value.slice(0, -1)}9`;
  return typeof value === 'number' ? value + 1 : value !== true;
}

/** Changes, removes and adds to every member below a path. */
function* mutations(node: object, path: string = ''): Generator<readonly [string, Edits]> {
  const members: [string, unknown][] = Object.entries(node);
  for (const [name, value] of members) {
    const place = `${path}${name}`;
    const rest = Array.isArray(node) && { [path.slice(0, -1)]: node.toSpliced(Number(name), 1) };
    yield [`remove ${place}`, rest || { [place]: undefined }];
    const isLeaf = typeof value !== 'object' || value === null;
    if (isLeaf) yield [`change ${place}`, { [place]: otherThan(value) }];
    else yield* mutations(value, `${place}/`);
    const added = `${path}${Array.isArray(node) ? node.length : 'added'}`;
    yield [`repeat ${place}`, { [added]: isLeaf ? otherThan(value) : value }];
  }
}

function isValid(edits: Edits): boolean {
  try {
    return parse(bytesOf(edited(FULL, edits))).stateVersion > 0;
  } catch (error) {
    if (error instanceof ManifestError) return false;
    throw error;
  }
}

it('accepts, of every path of a full manifest, only its own initdata digests', () => {
  const valid = [...mutations(FULL)].filter(([, edits]) => isValid(edits));
  expect(valid.length).toBeGreaterThan(200);
  let state = teamState();
  const accepted = valid.flatMap(([name, edits]) => {
    const request = signed(state, 'shop', [shop], edits);
    const result = send(state, request.manifest, request);
    if ([REFUSED, 'APPROVAL_SCOPE_EXCEEDED'].includes(result)) return [];
    state = teamState();
    return `${result}: ${name}`;
  });
  const entries = ['0/hostData', '1/mrConfigId', '2/initData'].flatMap((field, at) => [
    `change workloads/shop/referenceValues/${field}`,
    `repeat workloads/shop/referenceValues/${at}`,
  ]);
  const expected = [...entries, 'remove applications/shop/accepted'];
  expect(accepted).toEqual(expected.map((name) => `manifest-set: ${name}`));
}, 120_000);

const secret = (name: string, version: number, value: string) =>
  new Map(SHOP.record.secrets).set(name, { version, value: heldValue(name, value).digest });
const without = (name: string) => new Map([...SHOP.record.secrets].filter(([one]) => one !== name));
const SENT = ['shop-token', 'shared', 'blog-token', 'unused', 'values:shop', 'values:blog'];

/** The type requires cases for every field of a record. */
const RECORDS: { [Name in keyof RevisionRecord]: [RevisionRecord[Name], string][] } = {
  application: [['blog', 'REVISION_OF_OTHER_APPLICATION']],
  documents: [
    [[], 'manifest-set'],
    [[BLOG.digest], REFUSED],
    [BLOG.record.documents, REFUSED],
  ],
  values: [
    [heldValue('values:shop', 'new').digest, 'manifest-set'],
    [heldValue('values:blog', 'new').digest, 'REVISION_CONTENT_MISSING'],
  ],
  secrets: [
    [secret('shop-token', 2, 'new'), 'manifest-set'],
    [without('shop-token'), 'manifest-set'],
    [secret('shop-token', 3, 'new'), REFUSED],
    [secret('shared', 1, 'new'), REFUSED],
    [secret('shared', 2, 'of both'), REFUSED],
    [without('shared'), REFUSED],
    [secret('unused', 1, 'new'), REFUSED],
    [new Map(SHOP.record.secrets).set('unused', undefined), REFUSED],
    [secret('blog-token', 2, 'new'), 'SECRET_OF_OTHER_APPLICATION'],
  ],
  pods: [[new Map([['a', ['shop-token', 'blog-token']]]), 'manifest-set']],
};

it.each(Object.entries(RECORDS))('confines the field %s of a record', (name, cases) => {
  const results = cases.map(([value]) => {
    const [state, revision] = [
      teamState(),
      revisionOf('shop', { secrets: SECRETS }, { [name]: value }),
    ];
    const values = SENT.map((one) => heldValue(one, 'new'));
    const result = submit(state, withRevision(state, { ...revision, values }));
    expect(secretsOfPod(state, 'shop', 'a').map((one) => one.name)).not.toContain('blog-token');
    return result;
  });
  expect(results).toEqual(cases.map(([, result]) => result));
});

it("can neither call its revision the owners' nor drop theirs", () => {
  const [state, revision] = [teamState(), revisionOf('shop', { secrets: SECRETS })];
  const { digest: current } = revision;
  for (const entry of [
    { revisions: [current, SHOP.digest] },
    { revisions: [current], approved: [] },
  ]) {
    const request = signed(state, 'shop', [shop], { 'applications/shop': { current, ...entry } });
    expect(submit(state, { ...request, sent: [revision] })).toBe(REFUSED);
  }
});

it("finishes the owners' rollout of a shared secret, but cannot undo it", () => {
  const state = teamState();
  const next = revisionOf('shop', { secrets: { ...SECRETS, shared: [2, 'new'] } });
  const revisions = [next.digest, SHOP.digest];
  const [old, now] = [SHOP, next].map(({ digest: current }) => ({
    'applications/shop': {
      current,
      revisions,
      accepted: revisions.filter((one) => one !== current),
    },
  }));
  submit(state, { ...signed(state, 'shop', BOTH, { ...old }), sent: [next] });
  expect(submit(state, signed(state, 'shop', [shop], { ...now }))).toBe('manifest-set');
  expect(submit(state, signed(state, 'shop', [shop], { ...old }))).toBe(REFUSED);
});

it('sets its own secrets, and signs no other command', () => {
  const [state, by, whole] = [teamState(), [shop], bytesOf(FULL)];
  expect(run(state, setSecrets(state, { 'shop-token': 'new' }, by))).toBe('secrets-changed');
  for (const name of ['shared', 'blog-token', 'unused'])
    expect(run(state, setSecrets(state, { [name]: 'new' }, by))).toBe(REFUSED);
  const values = [{ name: 'shop-token', digest: undefined }];
  const others = [
    run(state, deleteSecret(state, 'shop-token', by)),
    run(state, rotate(state, 'root prepare', { by })),
    run(state, changeSlots(state, [...state.slots, 'witan-3', 'witan-4'], { by })),
    propose(state, { kind: 'read', reader: shop.fingerprint, number: 0, values }, shop),
  ];
  expect(new Set(others)).toEqual(new Set(['APPROVAL_UNKNOWN_OWNER']));
  expect(send(state, whole, { approvals: [approvalFor(state, whole, shop)] })).toBe(REFUSED);
  expect(submit(state, signed(state, 'blog', by, pods('blog')))).toBe(REFUSED);
  expect(approve(state, signed(state, '.deployers', by, { 'deployers/blog': undefined }))).toBe(
    REFUSED,
  );
});

it('never adds up the signatures of owners and of deployers', () => {
  const [state, edits] = [teamState(), pods('blog')];
  for (const by of [
    [blog, owner],
    [owner, blog],
    [blog, shop],
  ])
    expect(submit(state, signed(state, 'blog', by, edits))).toBe('APPROVAL_UNKNOWN_OWNER');
  expect(submit(state, signed(state, 'blog', [blog], edits))).toBe('APPROVALS_TOO_FEW');
  for (const by of [blog, owner])
    expect(approve(state, signed(state, 'blog', [by], edits))).toBe('approval-recorded');
  expect(approve(state, signed(state, 'blog', [editor], edits))).toBe('APPROVALS_COMPLETE');
  expect(submit(state, signed(state, 'blog', [blog, editor], edits))).toBe('manifest-set');
  expect(submit(state, signed(state, 'blog', BOTH, pods('blog')))).toBe('manifest-set');
});

it.each([owner, blog])('refuses a key that already has other rights', ({ pem }) => {
  const draft = edited(FULL, { 'deployers/shop/keys/0/publicKey': pem });
  expect(codeOf(() => parse(bytesOf(draft)))).toBe('MANIFEST_BAD_VALUE');
});
