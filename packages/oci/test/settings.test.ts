import { execFileSync } from 'node:child_process';
import { createServer } from 'node:http';
import { connect, type AddressInfo } from 'node:net';
import { readdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { rootCertificates } from 'node:tls';
import { describeError } from '@witan/core';
import { describe, expect, it } from 'vitest';
import { imageReaderFrom } from '../src/index.ts';
import { makeImage, makeLayer, writeTestLayout } from '../testing/index.ts';
import { mockRegistry, reader, temporary } from './support.ts';

const image = makeImage({ config: { Cmd: ['one'] } });
const other = makeImage({
  config: { Cmd: ['other'], User: 'app' },
  layers: [makeLayer({ 'etc/passwd': 'app:x:5:6:::\n' })],
});
const REF = 'org.opencontainers.image.ref.name';
const CONTAINERD = 'io.containerd.image.name';

describe('a layout', () => {
  it('gives images by digest or name, as a directory or a tar file', async () => {
    await using home = await temporary();
    const [directory, archive] = [join(home.path, 'layout'), join(home.path, 'layout.tar')];
    writeTestLayout(directory, [
      // As Buildx, our own images and Skopeo have it.
      [image, { [CONTAINERD]: 'docker.io/library/one:v1', [REF]: 'v1' }],
      [other, { [REF]: 'registry.example/other:v1' }],
      [other, { [REF]: 'plain' }],
    ]);
    execFileSync('tar', ['-cf', archive, '-C', directory, '.']);
    for (const layout of [directory, archive]) {
      const { read, resolve } = reader({ layouts: [layout], offline: true });
      expect(await resolve('one:v1')).toBe(`one:v1@${image.digest}`);
      expect(await resolve('registry.example/other:v1')).toContain(other.digest);
      expect(await resolve('any.example/name:plain')).toContain(other.digest);
      const { user, command } = await read(`any.example/name@${other.digest}`);
      expect({ user, command }).toEqual({
        user: { uid: 5, gid: 6, groups: [] },
        command: ['other'],
      });
      const missing = { code: 'IMAGE_NOT_FOUND', fields: { what: `layout ${layout}` } };
      await expect(resolve('two:v1')).rejects.toMatchObject(missing);
      await expect(read(`one@sha256:${'0'.repeat(64)}`)).rejects.toMatchObject(missing);
    }
  });

  it('is asked before the registry, and the registry for what it lacks', async () => {
    await using home = await temporary();
    await using registry = await mockRegistry(other);
    writeTestLayout(home.path, [[image, {}]]);
    const { read } = reader({ layouts: [home.path] });
    expect(await read(`${registry.host}/a@${image.digest}`)).toMatchObject({ command: ['one'] });
    expect(registry.requests).toEqual([]);
    expect(await read(`${registry.host}/a@${other.digest}`)).toMatchObject({ command: ['other'] });
  });

  it('must be one', async () => {
    await using home = await temporary();
    const file = join(home.path, 'layout.tar.gz');
    const empty = join(home.path, 'empty.tar');
    await writeFile(file, makeLayer({ 'index.json': '{}' }));
    await writeFile(empty, makeLayer({ x: 'x' }, { compression: 'none' }));
    for (const layout of [join(home.path, 'none'), home.path, file, empty]) {
      const { read } = reader({ layouts: [layout], offline: true });
      await expect(read(`one@${image.digest}`)).rejects.toMatchObject({
        code: 'IMAGE_SETTING_INVALID',
        fields: { what: `layout ${layout}` },
      });
    }
  });
});

describe('settings', () => {
  it('come from options, else from the environment', async () => {
    await using home = await temporary();
    await using registry = await mockRegistry(image, other);
    const name = `registry.example/app@${image.digest}`;
    const env = {
      HOME: home.path,
      WITAN_IMAGE_MIRROR: `b.example=http://127.0.0.1:9,registry.example=http://${registry.host}`,
    };
    const { read } = await imageReaderFrom({}, env);
    expect(await read(name)).toMatchObject({ command: ['one'] });
    expect(await readdir(join(home.path, '.cache/witan/images'))).toEqual(['documents']);
    // What is kept needs no registry, unless nothing is to be kept.
    const offline = { ...env, WITAN_IMAGE_OFFLINE: 'true', WITAN_IMAGE_MIRROR: '' };
    expect(await (await imageReaderFrom({}, offline)).read(name)).toMatchObject({
      command: ['one'],
    });
    const forgetful = await imageReaderFrom({ cache: 'none' }, offline);
    await expect(forgetful.read(name)).rejects.toMatchObject({ code: 'IMAGE_NOT_FOUND' });
    const mirrors = [`registry.example=http://${registry.host}/`];
    const own = await imageReaderFrom({ mirrors, offline: false, cache: 'none' }, offline);
    expect(await own.read(name)).toMatchObject({ command: ['one'] });
  });

  it.each([
    { mirrors: ['https://user:password@mirror.example'] },
    { mirrors: ['a.example=https://user:password@mirror.example'] },
    { mirrors: ['a.example=ftp://mirror.example'] },
    { mirrors: ['a.example'] },
    { proxy: 'ftp://user:password@proxy.example' },
    { authorities: '/dev/null/none' },
    { authorities: import.meta.filename.replace('settings.test', 'support') },
  ])('are refused where they make no sense: %o', async (settings) => {
    const refused = await imageReaderFrom(settings, { HOME: '/' }).catch((error: unknown) => error);
    expect(refused).toMatchObject({ code: 'IMAGE_SETTING_INVALID' });
    expect(describeError(refused)).not.toContain('password');
  });

  it('lead through a proxy, but not to this machine', async () => {
    await using registry = await mockRegistry(image);
    const asked: string[] = [];
    const proxy = createServer((request, response) => {
      asked.push(request.url ?? '');
      const path = new URL(request.url ?? '').pathname;
      void fetch(`http://${registry.host}${path}`).then(async (answer) =>
        response.writeHead(answer.status).end(Buffer.from(await answer.arrayBuffer())),
      );
    }).listen(0, '127.0.0.1');
    proxy.on('connect', (request, socket) => {
      asked.push(`CONNECT ${request.url}`);
      const [host, port] = registry.host.split(':');
      const upstream = connect(Number(port), host, () => {
        socket.write('HTTP/1.1 200 OK\r\n\r\n');
        upstream.pipe(socket).pipe(upstream);
      });
    });
    await new Promise((resolve) => proxy.once('listening', resolve));
    const address = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
    try {
      const env = { HTTP_PROXY: address, HTTPS_PROXY: address };
      await reader({ env }).read(`${registry.host}/app@${image.digest}`);
      expect(asked).toEqual([]);
      const mirrors = new Map([['a.example', [new URL('http://mirror.example')]]]);
      const name = `a.example/app@${image.digest}`;
      expect(await reader({ env, mirrors }).read(name)).toMatchObject({ command: ['one'] });
      expect(asked[0]).toContain('mirror.example');
    } finally {
      proxy.closeAllConnections();
      proxy.close();
    }
  });
});

it('reads CA certificates from a UTF-16 file', async () => {
  await using home = await temporary();
  const authorities = join(home.path, 'ca.pem');
  await writeFile(authorities, `\uFEFF${rootCertificates[0]}`, 'utf16le');
  await expect(imageReaderFrom({ authorities, cache: 'none' }, {})).resolves.toBeDefined();
});
