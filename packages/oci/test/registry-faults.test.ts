/** What a real registry does not do on command: a mock of one does it. */
import { createHash } from 'node:crypto';
import type { ServerResponse } from 'node:http';
import { readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { makeImage, makeIndex, makeLayer } from '../testing/index.ts';
import { mockRegistry, reader, temporary, type Misbehaviour } from './support.ts';

const PASSWD = 'app:x:1000:1001::/:\n';
const layer = makeLayer({ 'etc/passwd': PASSWD, 'etc/group': 'more:x:7:app\n' });
const image = makeImage({ config: { User: 'app', Cmd: ['run'] }, layers: [layer] });
const LAYER = `/blobs/sha256:${createHash('sha256').update(layer).digest('hex')}`;

/** The first requests whose path contains a part. */
function once(part: string, answer: (response: ServerResponse) => void, times = 1): Misbehaviour {
  let left = times;
  return ({ url = '' }, response) => {
    if (!url.includes(part) || left === 0) return false;
    left -= 1;
    answer(response);
    return true;
  };
}

describe('a registry that misbehaves', () => {
  it('is asked again after the time that it asks for, and not for ever', async () => {
    await using registry = await mockRegistry(image);
    const name = `${registry.host}/app@${image.digest}`;
    const busy = (response: ServerResponse): unknown =>
      response.writeHead(429, { 'retry-after': '1' }).end();
    registry.misbehave = once('/manifests/', busy);
    const started = performance.now();
    expect(await reader().read(name)).toMatchObject({ command: ['run'] });
    expect(performance.now() - started).toBeGreaterThan(950);

    registry.misbehave = once('/manifests/', (response) => response.writeHead(503).end(), 9);
    registry.requests.length = 0;
    await expect(reader().read(name)).rejects.toMatchObject({
      code: 'IMAGE_UNREACHABLE',
      fields: { image: name, what: registry.host, found: 'HTTP 503' },
    });
    expect(registry.requests.filter((one) => one.includes('/manifests/'))).toHaveLength(3);

    const later = (response: ServerResponse): unknown =>
      response.writeHead(429, { 'retry-after': '600' }).end();
    registry.misbehave = once('/manifests/', later);
    await expect(reader().read(name)).rejects.toMatchObject({
      code: 'IMAGE_UNREACHABLE',
      fields: {
        found: 'HTTP 429, come back in 600 s',
        nextStep: expect.stringContaining('log in') as unknown,
      },
    });
  });

  it('is asked again where a layer breaks off or falls silent', async () => {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    onTestFinished(() => void vi.useRealTimers());
    await using registry = await mockRegistry(image);
    const name = `${registry.host}/app@${image.digest}`;
    const half = (response: ServerResponse, then: () => void): void => {
      response.writeHead(200, { 'content-length': layer.byteLength });
      response.write(layer.subarray(0, 50), then);
    };
    const cut = once(LAYER, (response) => half(response, () => response.destroy()));
    const silent = once(LAYER, (response) =>
      half(response, () => {
        // Time passes only during this response.
        const ticks = setInterval(() => vi.isFakeTimers() && vi.advanceTimersByTime(30), 10);
        response.on('close', () => clearInterval(ticks));
      }),
    );
    registry.misbehave = (...all) => cut(...all) || silent(...all);
    const { user } = await reader({ silenceMsMax: 300 }).read(name);
    expect(user).toEqual({ uid: 1000, gid: 1001, groups: [7] });
    expect(registry.requests.filter((one) => one.endsWith(LAYER))).toHaveLength(3);
  });

  it.each([
    ['manifest', '/manifests/'],
    ['configuration', '/blobs/'],
    ['layer', LAYER],
  ])('cannot exchange a %s', async (what, part) => {
    await using registry = await mockRegistry(image);
    const changed = Buffer.from(what === 'layer' ? layer : '{"config":{"User":"root"}}');
    changed.writeUInt8(changed.readUInt8(20) ^ 1, 20);
    registry.misbehave = once(part, (response) => response.end(changed));
    await expect(reader().read(`${registry.host}/app@${image.digest}`)).rejects.toMatchObject({
      code: 'IMAGE_DIGEST_DIFFERS',
      fields: { what: expect.stringContaining(what) as unknown },
    });
  });

  it('cannot send a document without end', async () => {
    await using registry = await mockRegistry(image);
    registry.misbehave = (_request, response) => {
      const more = (error?: Error | null): void => {
        if (error === undefined || error === null)
          response.write(Buffer.alloc(1024 * 1024, ' '), more);
      };
      more();
      return true;
    };
    await expect(reader().read(`${registry.host}/app@${image.digest}`)).rejects.toMatchObject({
      code: 'IMAGE_TOO_LARGE',
    });
  });

  it('redirects to a store, which is given no credentials', async () => {
    await using store = await mockRegistry(image);
    await using registry = await mockRegistry(image);
    const seen: (string | undefined)[] = [];
    store.misbehave = ({ headers }) => {
      seen.push(headers.authorization);
      return false;
    };
    const authorization = `Basic ${Buffer.from('user:secret word').toString('base64')}`;
    registry.misbehave = ({ url = '', headers }, response) => {
      if (headers.authorization !== authorization) {
        response.writeHead(401, { 'www-authenticate': 'Basic realm="here"' }).end();
        return true;
      }
      if (!url.includes('/blobs/')) return false;
      // Not by its name: this is another port, and so another server.
      response.writeHead(307, { location: `http://${store.host}${url}` }).end();
      return true;
    };
    await using home = await temporary();
    const auths = { [registry.host]: { auth: authorization.slice('Basic '.length) } };
    await writeFile(join(home.path, 'config.json'), JSON.stringify({ auths }));
    const images = reader({ env: { DOCKER_CONFIG: home.path } });
    const { command } = await images.read(`${registry.host}/app@${image.digest}`);
    expect(command).toEqual(['run']);
    expect(seen).toEqual([undefined, undefined]);

    // Nor where it asks for them.
    store.misbehave = ({ headers }, response) => {
      seen.push(headers.authorization);
      response.writeHead(401, { 'www-authenticate': 'Basic realm="there"' }).end();
      return true;
    };
    const denied = images.read(`${registry.host}/other@${image.digest}`);
    await expect(denied).rejects.toMatchObject({
      code: 'IMAGE_DENIED',
      fields: { found: expect.stringContaining(store.host) as unknown },
    });
    expect(seen).toEqual([undefined, undefined, undefined]);
  });

  it('names a token service that gives something else', async () => {
    await using registry = await mockRegistry(image);
    const realm = `Bearer realm="http://${registry.host}/token"`;
    registry.misbehave = ({ url = '' }, response) => {
      if (url.startsWith('/token')) response.end('<html>');
      else response.writeHead(401, { 'www-authenticate': realm }).end();
      return true;
    };
    await expect(reader().read(`${registry.host}/app@${image.digest}`)).rejects.toMatchObject({
      code: 'IMAGE_UNREACHABLE',
      fields: { what: registry.host, expected: 'a token' },
    });
    expect(registry.requests.at(-1)).toBe('GET /token?scope=repository%3Aapp%3Apull');
  });

  it('redirects in a circle, or says something else, and is not followed for ever', async () => {
    await using registry = await mockRegistry(image);
    const name = `${registry.host}/app@${image.digest}`;
    registry.misbehave = ({ url }, response) => {
      response.writeHead(302, { location: url }).end();
      return true;
    };
    const refused = {
      code: 'IMAGE_UNREACHABLE',
      fields: { found: expect.stringContaining('302') as unknown },
    };
    await expect(reader().read(name)).rejects.toMatchObject(refused);
    expect(registry.requests.length).toBeLessThan(10);
  });
});

describe('an index', () => {
  const other = makeImage({ architecture: 'arm64', config: { Cmd: ['other'] } });
  const unknown = makeImage({ os: 'unknown', architecture: 'unknown' });

  it.each([false, true])('leads to the image for linux/amd64 (of Docker: %s)', async (docker) => {
    const mine = makeImage({ docker, config: { Cmd: ['mine'], User: '5:6' } });
    const newer = makeImage({ docker, config: { Cmd: ['newer'] } });
    const images = {
      'unknown/unknown': unknown,
      'linux/arm64': other,
      'linux/amd64/v3': newer,
      'linux/amd64': mine,
    };
    const index = makeIndex(images, docker);
    await using registry = await mockRegistry(index);
    const { command, user } = await reader().read(`${registry.host}/app:v1@${index.digest}`);
    expect({ command, user }).toEqual({
      command: ['mine'],
      user: { uid: 5, gid: 6, groups: [] },
    });
  });

  it('without such an image is refused with what it has', async () => {
    const index = makeIndex({ 'linux/arm64/v8': other, 'unknown/unknown': unknown });
    await using registry = await mockRegistry(index, other);
    await expect(reader().read(`${registry.host}/app@${index.digest}`)).rejects.toMatchObject({
      code: 'IMAGE_TYPE_UNKNOWN',
      fields: { expected: 'an image for linux/amd64', found: 'linux/arm64/v8, unknown/unknown' },
    });
    // Named by itself it does not pass either.
    await expect(reader().read(`${registry.host}/app@${other.digest}`)).rejects.toMatchObject({
      code: 'IMAGE_TYPE_UNKNOWN',
      fields: { found: 'linux/arm64' },
    });
  });
});

describe('what was read', () => {
  it('is kept, and noticed when it is damaged', async () => {
    await using registry = await mockRegistry(image);
    await using cache = await temporary();
    const name = `${registry.host}/app@${image.digest}`;
    const options = { cacheDirectory: join(cache.path, 'images') };
    // Several processes may do this at once.
    const first = await Promise.all([1, 2, 3].map(() => reader(options).read(name)));
    registry.requests.length = 0;
    expect(await reader({ ...options, offline: true }).read(name)).toEqual(first[0]);
    expect(registry.requests).toEqual([]);

    const files = await readdir(cache.path, { recursive: true, withFileTypes: true });
    const kept = files.filter((file) => file.isFile());
    expect(kept).toHaveLength(3);
    for (const file of kept) {
      const path = join(file.parentPath, file.name);
      const bytes = await readFile(path);
      bytes.writeUInt8(bytes.readUInt8(bytes.byteLength - 9) ^ 1, bytes.byteLength - 9);
      await writeFile(path, bytes);
    }
    expect(await reader(options).read(name)).toEqual(first[0]);
    expect(registry.requests.filter((one) => one.includes('/app/'))).toHaveLength(3);
  });

  it('is not needed: a directory that cannot be written is no error', async () => {
    await using registry = await mockRegistry(image);
    const options = { cacheDirectory: '/dev/null/images' };
    const { command } = await reader(options).read(`${registry.host}/app@${image.digest}`);
    expect(command).toEqual(['run']);
  });

  it('of a layer serves all images that share it', async () => {
    const images = [1, 2, 3, 4, 5, 6].map((number) =>
      makeImage({ config: { User: 'app', Cmd: [String(number)] }, layers: [layer] }),
    );
    await using registry = await mockRegistry(...images);
    const { read } = reader();
    const found = await Promise.all(
      images.map(({ digest }) => read(`${registry.host}/app@${digest}`)),
    );
    expect(found.map(({ command }) => command[0])).toEqual(['1', '2', '3', '4', '5', '6']);
    expect(registry.requests.filter((one) => one.endsWith(LAYER))).toHaveLength(1);
  });
});

describe('a mirror', () => {
  it('without a path is told which registry is meant', async () => {
    await using registry = await mockRegistry();
    await using mirror = await mockRegistry(image);
    const mirrors = new Map([[registry.host, [new URL(`http://${mirror.host}`)]]]);
    await reader({ mirrors }).read(`${registry.host}/app@${image.digest}`);
    const query = `?ns=${encodeURIComponent(registry.host)}`;
    expect(mirror.requests[0]).toBe(`GET /v2/app/manifests/${image.digest}${query}`);
  });

  it('is asked first, below its path, and cannot give another image', async () => {
    await using registry = await mockRegistry(image);
    await using mirror = await mockRegistry(image);
    const mirrors = new Map([[registry.host, [new URL(`http://${mirror.host}/v2/copies/`)]]]);
    const name = `${registry.host}/a/app@${image.digest}`;
    await reader({ mirrors }).read(name);
    expect(mirror.requests[0]).toBe(`GET /v2/copies/a/app/manifests/${image.digest}`);
    expect(registry.requests).toEqual([]);
    const faults: readonly Misbehaviour[] = [
      (_request, response) => response.end('{}') !== undefined,
      (_request, response) => response.writeHead(404).end() !== undefined,
      (_request, response) => response.writeHead(500).end() !== undefined,
    ];
    for (const fault of faults) {
      mirror.misbehave = fault;
      expect(await reader({ mirrors }).read(name)).toMatchObject({ command: ['run'] });
    }
  });
});

describe('the configuration of an image', () => {
  it('is what containerd makes of it', async () => {
    const config = {
      entrypoint: ['/bin/app'],
      Cmd: null,
      Env: ['A=1', 'B=x=y', 'NAME'],
      WorkingDir: '/data',
      Volumes: { 'relative/../data': {}, '/var//lib': {} },
    };
    const plain = makeImage({ config });
    const own = makeImage({ config: { Env: ['A=1', 'PATH=/bin'] } });
    await using registry = await mockRegistry(plain, own);
    expect(await reader().read(`${registry.host}/app@${plain.digest}`)).toEqual({
      entrypoint: ['/bin/app'],
      command: [],
      environment: [
        'PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin',
        'A=1',
        'B=x=y',
      ],
      workingDirectory: '/data',
      volumes: ['/data', '/var//lib'],
      user: { uid: 0, gid: 0, groups: [] },
    });
    const { environment } = await reader().read(`${registry.host}/app@${own.digest}`);
    expect(environment).toEqual(['PATH=/bin', 'A=1']);
  });

  it('can be read for a user whom the pod names', async () => {
    const strange = makeImage({ config: { User: 'nobody-here' }, layers: [layer] });
    await using registry = await mockRegistry(strange);
    const name = `${registry.host}/app@${strange.digest}`;
    await expect(reader().read(name)).rejects.toMatchObject({ code: 'IMAGE_USER_UNKNOWN' });
    const { user } = await reader().read(name, 1000);
    expect(user).toEqual({ uid: 1000, gid: 1001, groups: [7] });
  });

  it('needs a digest, which a tag can be resolved to', async () => {
    await using registry = await mockRegistry(image);
    const { read, resolve } = reader();
    const tagged = `${registry.host}/app:v1`;
    const invalid = { code: 'IMAGE_REFERENCE_INVALID', fields: { image: tagged } };
    await expect(read(tagged)).rejects.toMatchObject(invalid);
    expect(await resolve(tagged)).toBe(`${tagged}@${image.digest}`);
    expect(await resolve(`${tagged}@${image.digest}`)).toBe(`${tagged}@${image.digest}`);
    const missing = { code: 'IMAGE_NOT_FOUND' };
    await expect(resolve(`${registry.host}/app:v2`)).rejects.toMatchObject(missing);
  });
});
