import { Readable } from 'node:stream';
import { zstdCompressSync } from 'node:zlib';
import { describe, expect, it } from 'vitest';
import { readUserFiles, type UserFiles } from '../src/layers/image-files.ts';
import { readLayer } from '../src/layers/layer.ts';
import { lookUpUser } from '../src/users.ts';
import { digestOf, makeLayer, type LayerForm, type TestFiles } from '../testing/index.ts';

const TYPE = 'application/vnd.oci.image.layer.v1.tar+gzip';
const PASSWD = `root:x:0:0:root:/root:/bin/sh
broken:x::
short
app:x:1000:1001:App:/app:
twice:x:1000:5:Second:/:
far:x:4294967295:1:::
`;
const GROUP = `root:x:0:root,app
# comment:x:9:app
app:x:1002:app
video:x:44:app,other
audio:x:29:other,app
more:x:44:app
`;

/** @param layers the lowest first */
async function filesOf(
  layers: readonly (TestFiles | Uint8Array)[],
  form?: LayerForm,
): Promise<UserFiles & { readonly read: readonly number[] }> {
  const blobs = layers.map((one) => (one instanceof Uint8Array ? one : makeLayer(one, form)));
  const read: number[] = [];
  const known = new Map<string, ReturnType<typeof readLayer>>();
  const files = await readUserFiles(blobs.length, (layer, wanted) => {
    const blob = blobs[layer] ?? new Uint8Array();
    const key = `${layer} ${wanted.join()}`;
    if (!known.has(key)) read.push(layer);
    const descriptor = { digest: digestOf(blob), mediaType: TYPE, size: blob.byteLength };
    const facts = known.get(key) ?? readLayer(descriptor, Readable.from([blob]), wanted);
    known.set(key, facts);
    return facts;
  });
  return { ...files, read };
}

describe('the user of an image', () => {
  const files = (): Promise<UserFiles> => Promise.resolve({ passwd: PASSWD, group: GROUP });

  it.each([
    ['', 0, 0, []],
    ['0', 0, 0, []],
    ['0:7', 0, 7, []],
    ['root', 0, 0, []],
    ['app', 1000, 1001, [0, 29, 44]],
    ['app:video', 1000, 44, [0, 29]],
    ['1000', 1000, 1001, [0, 29, 44]],
    ['1000:2000', 1000, 2000, [0, 29, 44]],
    ['1000:', 1000, 1001, [0, 29, 44]],
    ['+01000', 1000, 1001, [0, 29, 44]],
    ['77', 77, 0, []],
    ['77:88', 77, 88, []],
  ])('resolves USER %s', async (user, uid, gid, groups) => {
    expect(await lookUpUser(user, files)).toEqual({ uid, gid, groups });
  });

  it.each([
    'nobody',
    'broken',
    'short',
    'far',
    '-1',
    'app:none',
    '1:4294967295',
    '4294967295',
    '9'.repeat(400),
  ])('is refused where containerd would start nobody: %s', async (user) => {
    const refused = { code: 'IMAGE_USER_UNKNOWN' };
    await expect(lookUpUser(user, files)).rejects.toMatchObject(refused);
  });

  it('needs no files for root, and none for a number in an image without them', async () => {
    const never = (): Promise<never> => Promise.reject(new Error('read'));
    expect(await lookUpUser('0:0', never)).toEqual({ uid: 0, gid: 0, groups: [] });
    const none = (): Promise<UserFiles> => Promise.resolve({ passwd: undefined, group: undefined });
    expect(await lookUpUser('5', none)).toEqual({ uid: 5, gid: 0, groups: [] });
    await expect(lookUpUser('app', none)).rejects.toMatchObject({
      fields: { found: 'an image without /etc/passwd' },
    });
  });
});

describe('files of an image', () => {
  const lower = { 'etc/passwd': 'lower', 'etc/group': 'group', 'usr/passwd': 'other' };
  const long = `${'directory/'.repeat(15)}${'name'.repeat(30)}`;

  it.each([
    ['gnu', 'gzip'],
    ['gnu', 'none'],
    ['gnu', 'zstd'],
    ['pax', 'gzip'],
    ['ustar', 'gzip'],
  ] as const)('are found in a tar file of %s with %s', async (tar, compression) => {
    const first = tar === 'ustar' ? {} : { [long]: 'x'.repeat(100_000) };
    const form = { tar, compression };
    const files = await filesOf([{ ...first, ...lower }, { 'usr/bin/x': 'x' }], form);
    expect(files).toMatchObject({ passwd: 'lower', group: 'group' });
  });

  it('are found where an extended header takes a name back', async () => {
    const form = { tar: 'pax', options: ['--pax-option=path:='] } as const;
    expect(await filesOf([lower], form)).toMatchObject({ passwd: 'lower' });
  });

  it('are found in a layer that has a frame of zstd for each piece', async () => {
    const tar = makeLayer({ 'a/first': 'x'.repeat(9_000), ...lower }, { compression: 'none' });
    const pieces = Array.from({ length: Math.ceil(tar.byteLength / 1_000) }, (_, index) =>
      zstdCompressSync(tar.subarray(index * 1_000, (index + 1) * 1_000)),
    );
    const whole = Buffer.concat(pieces);
    const descriptor = { digest: digestOf(whole), mediaType: TYPE, size: whole.byteLength };
    const found = await readLayer(descriptor, Readable.from([whole]), ['etc/passwd']);
    expect(found).toEqual(new Map([['etc/passwd', { kind: 'file', text: 'lower' }]]));
  });

  it('are no files of a layer that differs behind what a decoder reads', async () => {
    const start = makeLayer(lower, { compression: 'zstd' });
    // A frame that decoders skip.
    const rest = Buffer.alloc(200_000, 'x');
    rest.writeUInt32LE(0x184d2a50);
    rest.writeUInt32LE(rest.byteLength - 8, 4);
    const whole = Buffer.concat([start, rest]);
    const descriptor = { digest: digestOf(whole), mediaType: TYPE, size: whole.byteLength };
    const chunks = [start, ...[0, 1, 2].map(() => whole.subarray(start.byteLength))];
    const read = (count: number): Promise<unknown> =>
      readLayer(descriptor, Readable.from(chunks.slice(0, count)), ['etc/passwd']);
    expect(await read(2)).toEqual(new Map([['etc/passwd', { kind: 'file', text: 'lower' }]]));
    await expect(read(1)).rejects.toMatchObject({ code: 'IMAGE_DIGEST_DIFFERS' });
    await expect(read(4)).rejects.toMatchObject({ code: 'IMAGE_DIGEST_DIFFERS' });
  });

  it('come from the highest layer that has them, and from no layer below it', async () => {
    const upper = { 'etc/passwd': 'upper', 'etc/group': 'upper' };
    const files = await filesOf([lower, upper, { 'usr/bin/x': 'x' }]);
    expect(files).toEqual({ passwd: 'upper', group: 'upper', read: [2, 1] });
    expect(await filesOf([lower, { 'etc/group': 'new' }])).toMatchObject({
      passwd: 'lower',
      group: 'new',
    });
  });

  it.each([
    ['etc/.wh.passwd', undefined, 'group'],
    ['.wh.etc', undefined, undefined],
    ['etc/.wh..wh..opq', undefined, undefined],
    ['.wh..wh..opq', undefined, undefined],
    ['etc', undefined, undefined],
    ['etc/.wh.passwd-', 'lower', 'group'],
  ])('are gone below %s', async (path, passwd, group) => {
    expect(await filesOf([lower, { [path]: '' }])).toMatchObject({ passwd, group });
  });

  it('stay where a layer takes away only what is below it', async () => {
    const renewed = { 'etc/passwd': 'new', 'etc/.wh.passwd': '', 'etc/.wh..wh..opq': '' };
    expect(await filesOf([lower, renewed])).toMatchObject({ passwd: 'new', group: undefined });
    const other = { 'etc/x': 'x', '.wh.etc': '' };
    expect(await filesOf([lower, other])).toMatchObject({ passwd: undefined, group: undefined });
  });

  it('are the last of their name in a layer', async () => {
    const parts = ['first', 'second'].map((text) =>
      makeLayer({ 'etc/passwd': text }, { compression: 'none' }).subarray(0, 1024),
    );
    const tar = Buffer.concat([...parts, Buffer.alloc(1024)]);
    expect(await filesOf([tar])).toMatchObject({ passwd: 'second' });
  });

  it.each([['../usr/passwd'], ['/usr/passwd'], ['/../../usr/passwd'], ['hop']])(
    'are found through links, inside the image: %s',
    async (link) => {
      const upper = { 'etc/passwd': { link }, 'etc/hop': { link: '/usr//./passwd' } };
      expect(await filesOf([lower, upper])).toMatchObject({ passwd: 'other', group: 'group' });
    },
  );

  it('are found through linked directories and hard links', async () => {
    const directory = { 'usr/etc/passwd': 'far', etc: { link: 'usr/etc' } };
    expect(await filesOf([directory])).toMatchObject({ passwd: 'far', group: undefined });
    const hard = { 'usr/etc/passwd': 'same', 'etc/passwd': { same: 'usr/etc/passwd' } };
    const changed = { 'usr/etc/passwd': 'changed later' };
    expect(await filesOf([hard, changed])).toMatchObject({ passwd: 'same' });
  });

  it('are refused where they, or their layer, are larger than any that is meant', async () => {
    const refused = { code: 'IMAGE_TOO_LARGE' };
    const large = { 'etc/passwd': 'x'.repeat(5 * 1024 * 1024) };
    await expect(filesOf([large])).rejects.toMatchObject(refused);
    const descriptor = { digest: digestOf(new Uint8Array()), mediaType: TYPE, size: 1024 ** 4 };
    const never = Readable.from([new Uint8Array()]);
    await expect(readLayer(descriptor, never, [])).rejects.toMatchObject(refused);
  });

  it('are no links in a circle', async () => {
    const circle = { 'etc/passwd': { link: 'other' }, 'etc/other': { link: 'passwd' } };
    await expect(filesOf([circle])).rejects.toMatchObject({ code: 'IMAGE_MALFORMED' });
  });

  it('are missing in an image without layers or with an empty one', async () => {
    const none = { passwd: undefined, group: undefined };
    expect(await filesOf([])).toMatchObject(none);
    expect(await filesOf([makeLayer({ x: 'x' }).subarray(0, 0)])).toMatchObject(none);
  });
});
