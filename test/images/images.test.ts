import { readFile, readdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { imageReaderFrom } from '@witan/oci';
import { expect, test } from 'vitest';
import { VERSION } from '../../packages/cli/src/version.ts';
import { ownImage } from '../../packages/kubernetes/src/policy/own-images.ts';
import { PROGRAM_ENTRIES } from '../../scripts/build/entries.ts';
import { makeImages, type ImageList } from '../../scripts/images/images.ts';
import { digestOf } from '../../scripts/images/layer.ts';
import { ImageProblem } from '../../scripts/images/problem.ts';
import { PROGRAMS_HOME } from '../../scripts/images/programs.ts';
import { PROGRAM, makeSmallImages, root, smallSources, temporary } from './fixture.ts';
import {
  blobPath,
  readConfig,
  readJson,
  readManifest,
  unpackImage,
  type Descriptor,
  type Manifest,
} from './layout-reader.ts';

const KEYS = [
  'cli',
  'coordinator',
  'initializer',
  'simulated-coordinator',
  'simulated-initializer',
];

async function refusal(attempt: Promise<unknown>): Promise<string> {
  const error: unknown = await attempt.catch((thrown: unknown) => thrown);
  return error instanceof ImageProblem ? error.code : String(error);
}

test('what reads images for policies reads ours, from layout and archive', async () => {
  await using directory = await temporary();
  const dist = directory.path;
  await makeSmallImages(dist);
  const { images } = await readJson<ImageList>(dist, 'images.json');
  for (const layout of ['images', 'witan-images.tar']) {
    const settings = { layouts: [join(dist, layout)], offline: true, cache: 'none' };
    const { read } = await imageReaderFrom(settings, {});
    for (const [key, { name, digest }] of Object.entries(images)) {
      const { config } = await readConfig(dist, key);
      const uid = Number(config.User.split(':')[0]);
      expect(await read(`${name}@${digest}`)).toMatchObject({
        entrypoint: config.Entrypoint,
        workingDirectory: config.WorkingDir,
        user: { uid },
      });
    }
  }
});

test('two builds give one digest and one archive', async () => {
  await using first = await temporary();
  await using second = await temporary();
  const made = await makeSmallImages(first.path);
  expect(await makeSmallImages(second.path)).toEqual(made);
  const archives = [first, second].map(({ path }) => readFile(join(path, 'witan-images.tar')));
  const [one, other] = (await Promise.all(archives)).map((archive) => digestOf(archive));
  expect(one).toBe(other);
  const changed = { 'bin/coordinator.js': `${PROGRAM}changed` };
  const [coordinator, initializer] = await makeSmallImages(second.path, changed);
  expect(coordinator?.digest).not.toBe(made[0]?.digest);
  expect(initializer).toEqual(made[1]);
});

test('the layout holds each blob once, under its own digest, and nothing else', async () => {
  await using directory = await temporary();
  const dist = directory.path;
  await makeSmallImages(dist);
  expect(await readJson(dist, 'images/oci-layout')).toEqual({ imageLayoutVersion: '1.0.0' });
  const index = await readJson<{ manifests: Descriptor[] }>(dist, 'images/index.json');
  const wanted = new Map(index.manifests.map((manifest) => [manifest.digest, manifest]));
  for (const found of index.manifests) {
    const { config, layers } = await readJson<Manifest>(blobPath(dist, found.digest));
    for (const one of [config, ...layers]) wanted.set(one.digest, one);
  }
  for (const found of wanted.values()) {
    const blob = await readFile(blobPath(dist, found.digest));
    expect([digestOf(blob), blob.length]).toEqual([found.digest, found.size]);
  }
  const kept = await readdir(join(dist, 'images/blobs/sha256'));
  expect(kept.toSorted()).toEqual([...wanted.keys()].map((one) => one.slice(7)).toSorted());
});

test('every image is named by tag and by digest, for containerd and for skopeo', async () => {
  await using directory = await temporary();
  await makeSmallImages(directory.path);
  const { images } = await readJson<ImageList>(directory.path, 'images.json');
  expect(Object.keys(images).toSorted()).toEqual(KEYS);
  const index = await readJson<{ manifests: Descriptor[] }>(directory.path, 'images/index.json');
  const expected = Object.values(images).flatMap(({ name, digest }) => [
    `${digest} ${name}:${VERSION}`,
    `${digest} ${name}:${VERSION}-${digest.slice(7, 19)}`,
    `${digest} ${name}@${digest}`,
  ]);
  for (const key of ['io.containerd.image.name', 'org.opencontainers.image.ref.name']) {
    const found = index.manifests.map(({ digest, annotations }) => {
      return `${digest} ${annotations?.[key]}`;
    });
    expect(found.toSorted()).toEqual(expected.toSorted());
  }
});

test('an image starts its program under the pinned Node as an ordinary user', async () => {
  await using directory = await temporary();
  const dist = directory.path;
  await makeSmallImages(dist);
  const { config, rootfs } = await readConfig(dist, 'coordinator');
  expect(config).toMatchObject({
    User: '65532:65532',
    Env: ['PATH=/usr/local/bin:/usr/bin:/bin'],
    Entrypoint: ['/usr/local/bin/node', '/opt/witan/dist/bin/coordinator.js'],
  });
  expect(rootfs.diff_ids).toHaveLength((await readManifest(dist, 'coordinator')).layers.length);
  const place = join(dist, 'unpacked');
  await unpackImage(dist, 'coordinator', place);
  const found = await readdir(place, { recursive: true, withFileTypes: true });
  const files = found.filter((one) => one.isFile()).map((one) => join(one.parentPath, one.name));
  expect(files.map((file) => file.slice(place.length)).toSorted()).toEqual([
    '/lib/libc.so.6',
    '/opt/witan/dist/bin/coordinator.js',
    '/opt/witan/dist/package.json',
    '/opt/witan/libexec/derive-key',
    '/usr/local/bin/node',
    '/usr/share/doc/pino/LICENSE',
    '/usr/share/doc/witan/LICENSE',
    '/usr/share/doc/witan/sbom.cdx.json',
  ]);
  expect(await readFile(join(place, 'opt/witan/dist/bin/coordinator.js'), 'utf8')).toBe(PROGRAM);
  const sbom = await readJson(place, 'usr/share/doc/witan/sbom.cdx.json');
  expect(await readJson(dist, 'sbom/coordinator.cdx.json')).toEqual(sbom);
});

test('only the initializer images have the tools and list them', async () => {
  await using directory = await temporary();
  await makeSmallImages(directory.path);
  for (const key of KEYS) {
    const place = join(directory.path, 'unpacked', key);
    await unpackImage(directory.path, key, place);
    const sbom = await readFile(join(directory.path, `sbom/${key}.cdx.json`), 'utf8');
    const found = [(await readdir(place)).includes('sbin'), sbom.includes('dmsetup')];
    expect(found).toEqual(found.map(() => key.endsWith('initializer')));
  }
});

test('the command line has the digests of the other images, and the example', async () => {
  await using directory = await temporary();
  await makeSmallImages(directory.path);
  const { images, node } = await readJson<ImageList>(directory.path, 'images.json');
  const place = join(directory.path, 'unpacked');
  await unpackImage(directory.path, 'cli', place);
  const { cli, ...others } = images;
  expect(cli?.name).toBe('localhost/witan/cli');
  expect(await readJson(place, 'opt/witan/dist/images.json')).toEqual({ node, images: others });
  // Where `witan quickstart` looks for it, and a directory that it may write to.
  const example = await readFile(join(root, 'deploy/examples/shop.yaml'), 'utf8');
  expect(await readFile(join(place, 'opt/witan/deploy/examples/shop.yaml'), 'utf8')).toBe(example);
  const { config } = await readConfig(directory.path, 'cli');
  expect(config.WorkingDir).toBe('/var/lib/witan');
});

test.each(['coordinator', 'initializer'] as const)(
  'the policy of a pod knows how the image of the %s starts',
  async (program) => {
    await using directory = await temporary();
    await makeSmallImages(directory.path);
    const { config } = await readConfig(directory.path, program);
    const { user, entrypoint, environment, workingDirectory } = ownImage(program);
    const entry = `/${PROGRAMS_HOME}/${PROGRAM_ENTRIES[program]}`;
    expect(config).toMatchObject({
      User: `${user.uid}:${user.gid}`,
      Env: environment,
      WorkingDir: workingDirectory,
      Entrypoint: [entrypoint[0], expect.any(String)],
    });
    expect(entrypoint[1]).toBe(entry);
  },
);

test.each([
  '// packages/tee-sim/src/guest/provider.ts',
  '// packages/devcluster/src/guests/load.ts',
  'throw new Error("TEESIM_NO_HARDWARE")',
])('I11: refuses an image for real hardware with %s', async (line) => {
  await using directory = await temporary();
  const text = `${PROGRAM}${line}\n`;
  for (const file of ['bin/coordinator.js', 'bin/initializer.js']) {
    const attempt = makeSmallImages(directory.path, { [file]: text });
    expect(await refusal(attempt)).toBe('SIMULATED_IN_PRODUCTION');
  }
  const simulated = await makeSmallImages(directory.path, { 'simulated/coordinator.js': text });
  expect(simulated).toHaveLength(KEYS.length);
});

test('refuses an image that is too large, and leaves the former ones alone', async () => {
  await using directory = await temporary();
  const dist = directory.path;
  await makeSmallImages(dist);
  const before = await readJson(dist, 'images.json');
  const sources = smallSources(dist);
  const load = async (): Promise<Uint8Array> => Promise.resolve(Buffer.alloc(20_000_000));
  const attempt = makeImages({ ...sources, layers: { ...sources.layers, load } });
  expect(await refusal(attempt)).toBe('IMAGE_TOO_LARGE');
  expect(await readJson(dist, 'images.json')).toEqual(before);
});

test('says so where a program was not built or cannot be read', async () => {
  await using directory = await temporary();
  const dist = directory.path;
  const minified = { 'bin/coordinator.js': 'let a;' };
  expect(await refusal(makeSmallImages(dist, minified))).toBe('FILE_UNUSABLE');
  for (const text of ['{}', 'no JSON', '{"coordinator":{"entry":"a","files":[]}}']) {
    await writeFile(join(dist, 'programs.json'), text);
    expect(await refusal(makeImages(smallSources(dist)))).toBe('PROGRAM_MISSING');
  }
});
