/** Who reads an application's logs: in its pods, for its signers, and across its revisions. */
import { afterAll, expect, it } from 'vitest';
import type { Reader } from '../../src/approvals/read-values.ts';
import {
  recordedOptions,
  withInherited,
  type RevisionOptions,
} from '../../src/rollout/next-revision.ts';
import { initdataOf, objectsIn } from '../../src/kubernetes/objects.ts';
import { fingerprintOf, logSettingsIn } from '../../src/protections/log-readers.ts';
import { summarizeReview } from '../../src/protections/describe.ts';
import { reviewOf } from '../../src/protections/review.ts';
import type { Revision } from '../../src/revisions/revision.ts';
import { Revisions } from '../../src/revisions/store.ts';
import { StoredValues } from '../../src/revisions/stored-values.ts';
import { revisionOfPart } from '../../src/rollout/recorded.ts';
import { restoreRevision } from '../../src/rollout/rollback.ts';
import { deployment, GenerateFixture, IMAGE } from '../support/generate-fixture.ts';

const fixture = await GenerateFixture.open();
const { desk } = fixture;
afterAll(() => desk.close());
await desk.witan(['owner', 'create', '--name=bob', '--out', desk.directory]);
await desk.witan(['owner', 'create', '--name=ed', '--type=ed25519', '--out', desk.directory]);
const keyOf = async (name: string): Promise<string> =>
  (await desk.read(`${name}.pub.pem`)).replaceAll(/-.*-|\n/g, '');
const [ALICE, BOB] = [await keyOf('alice'), await keyOf('bob')];
const [bob, ed] = [desk.path('bob.pub.pem'), desk.path('ed.pub.pem')];
const WEB = deployment(
  'web',
  { containers: ['app', 'shown'].map((name) => ({ name, image: IMAGE })) },
  { pod: { annotations: { 'witan.dev/logs': 'shown' } } },
);

it.each([
  ['the owners', ['--encrypt-logs', `--owner=${ed}`], ALICE],
  ['a named key, in the mesh', [`--log-reader=${bob}`, '--mesh', '--strict'], BOB],
  ['the owners, without a policy', ['--encrypt-logs', '--no-policy'], ALICE],
])('encrypts hidden output to %s', async (_who, flags, reader) => {
  expect((await fixture.generate(WEB, ...flags)).error).toBeUndefined();
  const text = await desk.read('made/in.yaml');
  const [initdata] = objectsIn([{ name: 'a', text }], 'default').map(initdataOf);
  expect(logSettingsIn(initdata)).toEqual({ readers: [reader], containers: ['app'] });
  expect(text.match(/--log=\w+/g)).toEqual(['--log=app']);
  expect(initdata?.rules?.pod?.containers['app']?.logs).not.toBe(true);
  expect((await fixture.generate(text, ...flags)).error).toBeUndefined();
  expect(await desk.read('made/in.yaml')).toBe(text);
});

it.each([
  ['ed25519 in', [`--log-reader=${ed}`]],
  ['KEYS_PEM_WRONG_KIND', [`--log-reader=${desk.path('bob.key.pem')}`]],
  ['--encrypt-logs needs native sidecars', ['--encrypt-logs', '--kubernetes=1.28']],
])('stops with "%s"', async (text, flags) => {
  expect((await fixture.generate(WEB, ...flags)).error?.description).toContain(text);
});

it('names every reader even in the short list of protections (I13)', async () => {
  const logReader = [bob, desk.path('alice.pub.pem')];
  const many = ['a', 'b', 'c', 'd', 'e'].map((name) => deployment(name)).join('');
  const { merged, documents } = await fixture.forRollout(many, { logReader });
  const text = summarizeReview(reviewOf(merged, documents));
  expect(text).toContain('the owner alice can decrypt the logs');
  expect(text).toContain(`the key ${fingerprintOf(BOB)}, of no owner, can decrypt`);
});

it('keeps the readers in the next revision until an option changes them', async () => {
  const next = async (
    options: readonly string[],
    given: Partial<RevisionOptions> = {},
    unfinished?: Revision,
  ) =>
    recordedOptions(
      await withInherited(given as RevisionOptions, {
        all: [],
        current: { options } as Revision,
        unfinished,
      }),
    );
  const first = await next([], { logReader: [bob] });
  expect(first).toEqual(['--encrypt-logs', `--log-reader=${BOB}`]);
  expect(await next(first)).toEqual(first);
  expect(await next(first, { encryptLogs: true })).toEqual(first);
  expect(await next(first, { logReader: [desk.path('alice.pub.pem')] })).not.toContain(first[1]);
  expect(await next(first, { encryptLogs: false })).toEqual([]);
  const none: readonly string[] = [];
  expect(await next(first, {}, { options: none } as Revision)).toEqual([]);
  expect(await next([])).toEqual([]);
});

it('asks again after Helm has undone a change of readers (I15)', async () => {
  const all = [
    { digest: 'a', options: ['--encrypt-logs'] },
    { base: 'a', options: [] },
  ] as unknown as readonly Revision[];
  const next = (given: Partial<RevisionOptions>) =>
    withInherited(given as RevisionOptions, { all, current: all[0], unfinished: undefined });
  await expect(next({})).rejects.toMatchObject({ fields: { option: '--log-reader' } });
  expect(recordedOptions(await next({ encryptLogs: false }))).toEqual([]);
});

it.each([
  ['--config', /^pass --config/],
  ['--encrypt-logs', /^pass --log-reader/],
])('says what to pass if %s cannot be inherited', async (option, step) => {
  const all = [
    { digest: 'a', options: [option] },
    { base: 'a', options: [] },
  ] as unknown as readonly Revision[];
  await expect(
    withInherited({} as RevisionOptions, { all, current: all[0], unfinished: undefined }),
  ).rejects.toHaveProperty('nextStep', expect.stringMatching(step));
});

it.each(['finished', 'failed'])('keeps a reader out after a %s removal (I15)', async (state) => {
  const before = await fixture.forRollout(WEB, { logReader: [bob] });
  const now = await fixture.forRollout(WEB, { encryptLogs: true });
  const revisions = new Revisions('shop', { deployment: { manifest: now.merged } } as Reader);
  const removal = revisionOfPart(revisions, now.part, now.documents);
  const earlier = revisionOfPart(revisions, before.part, before.documents);
  revisions.begin(state === 'failed' ? earlier : removal);
  if (state === 'failed') {
    revisions.include(revisions.add(removal));
    revisions.accepted = revisions.all.slice(0, 1);
  }
  const recorded = { revisions, stored: new StoredValues(revisions, []) };
  await expect(restoreRevision(recorded, earlier, {})).rejects.toMatchObject({
    fields: { option: '--allow-weaker log-readers' },
  });
  await restoreRevision(recorded, earlier, { allowWeaker: ['log-readers'] });
});
