/** How `witan generate` pins tags, keeps its lock file and reads image configurations. */
import { existsSync } from 'node:fs';
import { makeImage, makeIndex, makeLayer } from '@witan/oci/testing';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { VALUES } from '../../testing/reference-values.ts';
import { deployment, GenerateFixture, IMAGE, tagRegistry } from '../support/generate-fixture.ts';

const layer = makeLayer({
  'etc/passwd': 'web:x:330:331::/:/bin/sh\n',
  'etc/group': 'keys:x:4711:web\n',
});
const WEB = makeImage({ config: { User: 'web', Entrypoint: ['/web'] }, layers: [layer] });
const INDEX = makeIndex({ 'linux/amd64': WEB });
const NEXT = makeImage({ config: { Entrypoint: ['/next'] } });

let fixture: GenerateFixture;

beforeEach(async () => {
  fixture = await GenerateFixture.open();
});

afterEach(async () => {
  await fixture.desk.close();
});

async function input(image: string, more: object = {}): Promise<readonly string[]> {
  const text = deployment('web', { containers: [{ name: 'app', image }], ...more });
  return ['-f', await fixture.write('in.yaml', text)];
}

const outputs = (): Promise<readonly string[]> =>
  Promise.all(
    ['made/in.yaml', 'made/manifest.json', 'witan.lock'].map((one) => fixture.desk.read(one)),
  );

describe('a tag', () => {
  it('is pinned once, and later runs are offline and give the same bytes', async () => {
    using registry = await tagRegistry({ 'app:1.4': INDEX });
    const files = await input(`${registry.host}/app:1.4`);
    fixture.env['WITAN_IMAGE_OFFLINE'] = 'false';
    expect(await fixture.run(...files)).toMatchObject({ code: 0 });
    const first = await outputs();
    expect(first[0]).toContain(`${registry.host}/app:1.4@${INDEX.digest}`);
    expect(first[0]).toContain('runAsGroup: 331');

    registry.tags.set('app:1.4', NEXT);
    registry.requests.length = 0;
    expect(await fixture.run(...files)).toMatchObject({ code: 0 });
    expect(await outputs()).toEqual(first);
    expect(await fixture.run('-f', await fixture.write('in.yaml', first[0]))).toMatchObject({
      code: 0,
    });
    expect(await outputs()).toEqual(first);
    expect(registry.requests).toEqual([]);

    await input(`${registry.host}/app:1.4`);
    expect(await fixture.run(...files, '--resolve-tags')).toMatchObject({ code: 0 });
    const [yaml, , lock] = await outputs();
    expect(yaml).toContain(NEXT.digest);
    expect(lock).not.toContain(INDEX.digest);
  });

  it('of the initializer is pinned too', async () => {
    using registry = await tagRegistry({ 'app:1': NEXT, 'initializer:2': WEB });
    fixture.env['WITAN_IMAGE_OFFLINE'] = 'false';
    const initializer = `${registry.host}/initializer:2`;
    await fixture.run(
      ...(await input(`${registry.host}/app:1`)),
      '--initializer-image',
      initializer,
    );
    expect(await fixture.desk.read('made/in.yaml')).toContain(`${initializer}@${WEB.digest}`);
  });

  it("reads the image's user once a pod needs it", async () => {
    using registry = await tagRegistry({ 'app:latest': WEB });
    fixture.env['WITAN_IMAGE_OFFLINE'] = 'false';
    const image = `${registry.host}/app`;
    await fixture.run(
      ...(await input(image, { securityContext: { runAsUser: 5, runAsGroup: 5 } })),
    );
    expect(await fixture.desk.read('witan.lock')).not.toContain('"uid"');
    await fixture.run(...(await input(image)));
    expect(await fixture.desk.read('made/in.yaml')).toContain('runAsUser: 330');
  });

  it('that cannot be looked up is refused with the reason, and nothing is written', async () => {
    using registry = await tagRegistry({ 'app:1': WEB });
    fixture.env['WITAN_IMAGE_OFFLINE'] = 'false';
    const initContainers = ['1', '2', '3'].map((tag) => ({
      name: `c${tag}`,
      image: `${registry.host}/app:${tag}`,
    }));
    const { code, error } = await fixture.run(
      ...(await input(`${registry.host}/app:1`, { initContainers })),
    );
    expect(code).toBe(2);
    expect(error?.problems.map((one) => one.description)).toEqual([
      expect.stringMatching(/NOT_PINNED.*app:2.*HTTP 404/),
      expect.stringMatching(/NOT_PINNED.*app:3.*HTTP 404/),
    ]);
    expect(existsSync(fixture.desk.path('witan.lock'))).toBe(false);
  });

  it('is looked up without a policy only on request, and never written by a dry run', async () => {
    using registry = await tagRegistry({ 'app:1': WEB });
    fixture.env['WITAN_IMAGE_OFFLINE'] = 'false';
    const files = [...(await input(`${registry.host}/app:1`)), '--no-policy'];
    expect((await fixture.run(...files)).stderr).toContain('--resolve-tags');
    expect(registry.requests).toEqual([]);
    expect(await fixture.run(...files, '--resolve-tags', '--dry-run')).toMatchObject({ code: 0 });
    expect(existsSync(fixture.desk.path('witan.lock'))).toBe(false);
  });

  it('stays on simulated hardware, unless a lock file is named', async () => {
    const simulated = { secretName: 'keys', runtimeClassName: 'kata-simulated' };
    await fixture.write('values.json', { ...VALUES, simulated });
    const files = [...(await input('localhost/app:1')), '--no-policy'];
    expect((await fixture.run(...files)).error?.code).toBe('KUBERNETES_IMAGE_NOT_PINNED');
    const argv = ['generate', ...fixture.options.slice(0, -2), ...files, '--dry-run'];
    expect(await fixture.desk.witan(argv)).toMatchObject({ code: 0 });
  });
});

it.each([
  '<<<<<<< HEAD',
  '{}',
  '{"apiVersion":"witan.dev/v1","kind":"ImageLock","tags":{"a":"sha256:1"},"images":{}}',
])('a damaged lock file is refused by name: %s', async (text) => {
  await fixture.write('witan.lock', text);
  const { code, stderr } = await fixture.generate(deployment('web'));
  expect(code).toBe(2);
  expect(stderr).toContain('witan.lock');
});

describe('an entry of --image-configurations', () => {
  const config = { Entrypoint: ['/app'], Env: ['FLAVOUR=plain'], User: '7:8' };
  const skopeo = { os: 'linux', architecture: 'amd64', config, rootfs: { diff_ids: [] } };
  const docker = {
    RepoTags: ['registry.invalid/app:1'],
    RepoDigests: [IMAGE],
    Os: 'linux',
    Architecture: 'amd64',
    Config: { ...config, AttachStdin: false, Labels: null, Healthcheck: { Test: [] } },
  };

  it.each(
    [
      { [IMAGE]: config },
      { [IMAGE]: { entrypoint: ['/app'], env: config.Env, user: '7:8' } },
      { [IMAGE]: skopeo },
      { [IMAGE]: { 'linux/amd64': skopeo, 'linux/arm64': {} } },
      { [IMAGE]: docker },
      { [IMAGE]: [docker] },
      [docker],
    ].map((file) => [file]),
  )('is read as the tools print it: %#', async (file) => {
    await fixture.write('images.json', file);
    expect(await fixture.generate(deployment('web'))).toMatchObject({ code: 0 });
    expect(await fixture.desk.read('made/initdata/web.toml')).toContain('FLAVOUR=plain');
    expect(await fixture.desk.read('made/in.yaml')).toContain('runAsGroup: 8');
  });

  it.each([
    ['skopeo inspect without --config', { Name: 'app', Layers: ['sha256:1'], Env: [] }],
    ['a manifest', { schemaVersion: 2, config: { mediaType: 'x', size: 1 }, layers: [] }],
    ['another platform', { ...skopeo, architecture: 'arm64' }],
    ['other names', { command: ['/app'], Env: [] }],
    ['no known member', { name: 'app' }],
    ['two images', [docker, docker]],
    ['null', null],
  ])('is refused by the name of the file: %s', async (_what, entry) => {
    await fixture.write('images.json', { [IMAGE]: entry });
    const spec = { containers: [{ name: 'app', image: IMAGE, args: ['serve'] }] };
    const { code, stderr } = await fixture.generate(deployment('web', spec));
    expect(code).toBe(2);
    expect(stderr).toContain('images.json');
  });

  it('pins a tag that it lists with a digest', async () => {
    await fixture.write('images.json', [docker]);
    const spec = { containers: [{ name: 'app', image: 'registry.invalid/app:1' }] };
    expect(await fixture.generate(deployment('web', spec))).toMatchObject({ code: 0 });
    expect(await fixture.desk.read('made/in.yaml')).toContain(`app:1@${IMAGE.split('@')[1]}`);
  });
});

describe("the further groups of an image's user", () => {
  const generate = async (more: (host: string) => object): Promise<string> => {
    using registry = await tagRegistry({ 'app:1': WEB, 'other:1': NEXT });
    fixture.env['WITAN_IMAGE_OFFLINE'] = 'false';
    const { warnings } = await fixture.run(
      ...(await input(`${registry.host}/app:1`, more(registry.host))),
    );
    return warnings.join();
  };
  const hasGroup = async (): Promise<boolean> =>
    /- 4711\n/.test(await fixture.desk.read('made/in.yaml'));

  it('are written into the pod, unless it asks for none', async () => {
    await generate(() => ({}));
    expect(await hasGroup()).toBe(true);
    await generate(() => ({ securityContext: { supplementalGroupsPolicy: 'Strict' } }));
    expect(await hasGroup()).toBe(false);
  });

  it('are named if another container would gain them', async () => {
    const said = await generate((host) => ({
      initContainers: [{ name: 'other', image: `${host}/other:1` }],
    }));
    expect(said).toContain("container app loses its image's group 4711");
    expect(await hasGroup()).toBe(false);
  });

  it('are named if the pod sets a user without a group', async () => {
    expect(await generate(() => ({ securityContext: { runAsUser: 330 } }))).toContain(
      'runAsUser only',
    );
  });
});

describe('an image that a guest treats differently', () => {
  const withLayers = (fills: readonly number[], size = 100): typeof WEB =>
    makeImage({ config: { Cmd: ['/a'] }, layers: fills.map((one) => Buffer.alloc(size, one)) });

  it.each([
    [`by the digest ${NEXT.digest}`, 0, makeIndex({ 'linux/amd64/v3': WEB, 'linux/amd64': NEXT })],
    ['repeated layer', 0, withLayers([1, 2, 1])],
    ['an index in an index', 1, makeIndex({ 'linux/amd64': INDEX })],
    ['at most 104 layers', 1, withLayers(Array.from({ length: 105 }, (_, at) => at))],
    ['', 0, makeIndex({ 'linux/amd64': withLayers([1, 1, 2]), 'linux/amd64/v3': WEB })],
    ['', 0, withLayers([1, 2, 1], 32)],
  ])('is reported as %j with exit code %i', async (text, code, image) => {
    using registry = await tagRegistry({ 'app:1': image });
    fixture.env['WITAN_IMAGE_OFFLINE'] = 'false';
    const files = await input(`${registry.host}/app:1`);
    await fixture.run(...files);
    // This run uses the lock file.
    const said = await fixture.run(...files);
    expect(said.stderr.includes('IMAGE_UNUSABLE_IN_GUEST')).toBe(code !== 0);
    const found = /by the digest \S+$|repeated layer|an index in an index|at most 104 layers/m.exec(
      said.stderr,
    );
    expect([said.code, found?.[0] ?? '']).toEqual([code, text]);
  });
});
