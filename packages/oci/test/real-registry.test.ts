/**
 * Reading from a real registry, Debian's docker-registry, as its users run it: on this machine,
 * with a password behind TLS, and with tokens. Skipped, visibly, where it is not installed.
 */
import { execFileSync, spawn, spawnSync, type ChildProcess } from 'node:child_process';
import { createPrivateKey, sign, X509Certificate } from 'node:crypto';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, request as plainRequest, type Server } from 'node:http';
import { request as secureRequest } from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { inspect } from 'node:util';
import { describeError } from '@witan/core';
import { freePorts } from '@witan/devcluster/servers';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { skipUnless } from '@witan/testkit/needs';
import { makeImage, makeIndex, makeLayer, type TestImage } from '../testing/index.ts';
import { reader } from './support.ts';

const isInstalled = spawnSync('docker-registry', ['--version']).error === undefined;
const hasSkopeo = spawnSync('skopeo', ['--version']).error === undefined;
const START_MS_MAX = 15_000;
const USER = 'user';
const PASSWORD = 'pass:word of a test';
/** bcrypt of the password, of the lowest cost. */
const HTPASSWD = `${USER}:$2b$04$iaV0S/5.77Qrdhi6U06Ffe3SGdWV87tGjirGo5LcgbR.nxdjQWJPO\n`;

const layer = makeLayer({
  'etc/passwd': 'root:x:0:0::/:\napp:x:1000:1001::/:\n',
  'etc/group': 'more:x:7:app\n',
});
const config = { User: 'app', Entrypoint: ['/bin/app'], Env: ['PATH=/bin'], WorkingDir: '/data' };
const image = makeImage({ config, layers: [layer, makeLayer({ 'bin/app': 'x' })] });
const docker = makeImage({ config, layers: [layer], docker: true });
const index = makeIndex({
  'linux/arm64': makeImage({ architecture: 'arm64' }),
  'linux/amd64': image,
});
const EXPECTED = {
  entrypoint: ['/bin/app'],
  command: [],
  environment: ['PATH=/bin'],
  workingDirectory: '/data',
  volumes: [],
  user: { uid: 1000, gid: 1001, groups: [7] },
};

/** One request of a push; the registry's own status. */
async function send(
  method: string,
  url: string,
  headers: Readonly<Record<string, string>> = {},
  body?: Uint8Array,
): Promise<{ readonly status: number; readonly location: string }> {
  return new Promise((resolve, reject) => {
    // The certificate is not what a push is to test.
    const options = { method, headers, rejectUnauthorized: false };
    const request = url.startsWith('https:') ? secureRequest : plainRequest;
    const outgoing = request(url, options, (incoming) => {
      incoming.resume().on('end', () => {
        resolve({ status: incoming.statusCode ?? 0, location: incoming.headers.location ?? '' });
      });
    });
    outgoing.on('error', reject);
    outgoing.end(body);
  });
}

async function push(host: string, tag: string, pushed: TestImage): Promise<void> {
  const base = `http://${host}`;
  const blobs = [...pushed.blobs].filter(([digest]) => digest !== pushed.digest);
  for (const [digest, blob] of blobs) {
    const start = await send('POST', `${base}/v2/some/app/blobs/uploads/`);
    const url = new URL(start.location, base);
    url.searchParams.set('digest', digest);
    const headers = { 'content-type': 'application/octet-stream' };
    expect((await send('PUT', url.href, headers, blob)).status).toBe(201);
    // Manifests that an index names have to be there as such.
    const text = Buffer.from(blob).toString('latin1');
    const type = /^\{"schemaVersion":2,"mediaType":"([^"]+)"/.exec(text)?.[1];
    if (type === undefined) continue;
    const manifest = { 'content-type': type };
    await send('PUT', `${base}/v2/some/app/manifests/${digest}`, manifest, blob);
  }
  const headers = { 'content-type': pushed.mediaType };
  const url = `${base}/v2/some/app/manifests/${tag}`;
  expect((await send('PUT', url, headers, pushed.manifest)).status).toBe(201);
}

const needsRegistry = skipUnless(isInstalled, 'docker-registry is not installed');

const needsSkopeo = skipUnless(hasSkopeo, 'skopeo is not installed');

describe('a real registry', needsRegistry, () => {
  let directory = '';
  const at = (name: string): string => join(directory, name);
  const started: ChildProcess[] = [];
  let tokens: Server | undefined;
  let [plain, secure, guarded] = ['', '', ''];

  async function start(name: string, http: string, auth = ''): Promise<string> {
    const [port = 0] = await freePorts(1);
    const file = at(`${name}.yml`);
    writeFileSync(
      file,
      `version: 0.1
log: { level: error }
storage: { filesystem: { rootdirectory: ${at('images')} } }
http: { addr: '127.0.0.1:${port}', secret: test${http} }
${auth}`,
    );
    const child = spawn('docker-registry', ['serve', file], { stdio: 'ignore' });
    started.push(child);
    const scheme = http === '' ? 'http' : 'https';
    for (let waited = 0; waited < START_MS_MAX; waited += 50) {
      const answer = await send('GET', `${scheme}://127.0.0.1:${port}/v2/`).catch(() => undefined);
      if (answer !== undefined) return `127.0.0.1:${port}`;
      await sleep(50);
    }
    throw new Error(`docker-registry does not start with ${readFileSync(file, 'utf8')}`);
  }

  /** Answers with a token for whoever has the password. */
  function tokenServer(key: string, certificate: string): Server {
    return createServer((request, response) => {
      const chunks: Buffer[] = [];
      request.on('data', (chunk: Buffer) => chunks.push(chunk));
      request.on('end', () => {
        const query = new URL(request.url ?? '', 'http://127.0.0.1').searchParams;
        const form = new URLSearchParams(Buffer.concat(chunks).toString());
        const basic = Buffer.from((request.headers.authorization ?? '').slice(6), 'base64');
        const isKnown =
          basic.toString() === `${USER}:${PASSWORD}` || form.get('refresh_token') === PASSWORD;
        const [, name, actions = ''] = (query.get('scope') ?? form.get('scope') ?? '').split(':');
        const now = Math.floor(Date.now() / 1000);
        const encode = (value: object): string =>
          Buffer.from(JSON.stringify(value)).toString('base64url');
        const x5c = [new X509Certificate(certificate).raw.toString('base64')];
        const access = isKnown ? [{ type: 'repository', name, actions: actions.split(',') }] : [];
        const times = { iat: now, nbf: now - 10, exp: now + 300 };
        const claims = { iss: 'test', sub: USER, aud: 'test', jti: '1', ...times, access };
        const text = `${encode({ typ: 'JWT', alg: 'ES256', x5c })}.${encode(claims)}`;
        const options = { key: createPrivateKey(key), dsaEncoding: 'ieee-p1363' } as const;
        const signature = sign('sha256', Buffer.from(text), options).toString('base64url');
        response.end(JSON.stringify({ token: `${text}.${signature}` }));
      });
    });
  }

  beforeAll(async () => {
    directory = mkdtempSync(join(tmpdir(), 'witan-registry-'));
    const [key, certificate] = [at('key.pem'), at('certificate.pem')];
    const subject = ['-subj', '/CN=test', '-addext', 'subjectAltName=IP:127.0.0.1'];
    const kind = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-days', '2'];
    const files = ['-keyout', key, '-out', certificate];
    execFileSync('openssl', ['req', '-x509', ...kind, ...subject, ...files], { stdio: 'pipe' });
    writeFileSync(at('htpasswd'), HTPASSWD);
    tokens = tokenServer(readFileSync(key, 'utf8'), readFileSync(certificate, 'utf8'));
    const listening = tokens.listen(0, '127.0.0.1');
    await new Promise((resolve) => listening.once('listening', resolve));
    const { port } = listening.address() as AddressInfo;
    const tls = `, tls: { certificate: ${certificate}, key: ${key} }`;
    plain = await start('plain', '');
    secure = await start(
      'secure',
      tls,
      `auth: { htpasswd: { realm: r, path: ${at('htpasswd')} } }`,
    );
    const realm = `realm: 'http://127.0.0.1:${port}/token', service: test, issuer: test`;
    const auth = `auth: { token: { ${realm}, rootcertbundle: ${certificate} } }`;
    guarded = await start('guarded', '', auth);
    await push(plain, 'v1', image);
    await push(plain, 'docker', docker);
    await push(plain, 'index', index);
  }, 60_000);

  afterAll(async () => {
    tokens?.closeAllConnections();
    tokens?.close();
    for (const child of started) {
      const ended = new Promise((resolve) => child.once('exit', resolve));
      if (child.kill()) await ended;
    }
    rmSync(directory, { recursive: true });
  });

  /** An environment whose Docker configuration has these entries. */
  function login(name: string, content: object): { readonly DOCKER_CONFIG: string } {
    mkdirSync(at(name));
    writeFileSync(join(at(name), 'config.json'), JSON.stringify(content));
    return { DOCKER_CONFIG: at(name) };
  }
  const auth = Buffer.from(`${USER}:${PASSWORD}`).toString('base64');

  it('gives images of OCI and Docker, alone and out of an index', async () => {
    const { read, resolve } = reader();
    for (const [tag, expected] of Object.entries({ v1: image, docker, index })) {
      const reference = await resolve(`${plain}/some/app:${tag}`);
      expect(reference).toBe(`${plain}/some/app:${tag}@${expected.digest}`);
      expect(await read(reference)).toEqual(EXPECTED);
    }
    const name = `${plain}/some/other@${image.digest}`;
    await expect(read(name)).rejects.toMatchObject({ code: 'IMAGE_NOT_FOUND' });
  });

  it('gives them behind TLS to whoever has the password', async () => {
    const name = `${secure}/some/app@${image.digest}`;
    const certificateAuthorities = readFileSync(at('certificate.pem'), 'utf8');
    const env = login('basic', { auths: { [secure]: { auth } } });
    expect(await reader({ certificateAuthorities, env }).read(name)).toEqual(EXPECTED);
    const patience = { attemptsMax: 9, delayMs: 60_000, waitMsMax: 0 };
    await expect(reader({ env, patience }).read(name)).rejects.toMatchObject({
      code: 'IMAGE_UNREACHABLE',
      fields: { found: 'DEPTH_ZERO_SELF_SIGNED_CERT' },
    });
    const wrong = Buffer.from(`${USER}:another password`).toString('base64');
    const other = login('wrong', { auths: { [secure]: { auth: wrong } } });
    for (const [known, told] of [
      [{}, 'without credentials'],
      [other, at('wrong')],
    ] as const) {
      const denied = await reader({ certificateAuthorities, env: known })
        .read(name)
        .catch((error: unknown) => error);
      expect(denied).toMatchObject({ code: 'IMAGE_DENIED' });
      const shown = `${describeError(denied)} ${inspect(denied, { depth: 9 })}`;
      expect(shown).toContain(told);
      expect(shown).not.toMatch(new RegExp(`another|${wrong}`));
    }
  });

  it('gives them for a token, bought by password or identity token', async () => {
    const name = `${guarded}/some/app@${image.digest}`;
    const entries = [{ auth }, { auth: `${btoa('0:')}`, identitytoken: PASSWORD }];
    for (const [number, entry] of entries.entries()) {
      const env = login(`token-${number}`, { auths: { [`https://${guarded}/v2/`]: entry } });
      expect(await reader({ env }).read(name)).toEqual(EXPECTED);
    }
    await expect(reader().read(name)).rejects.toMatchObject({ code: 'IMAGE_DENIED' });
  });

  it('fills layouts through skopeo', needsSkopeo, async () => {
    const source = `docker://${plain}/some/app:v1`;
    const [folder, archive] = [at('layout'), at('layout.tar')];
    const options = ['copy', '--src-tls-verify=false', '--insecure-policy', '--tmpdir', directory];
    execFileSync('skopeo', [...options, source, `oci:${folder}:v1`], { stdio: 'pipe' });
    execFileSync('skopeo', [...options, source, `oci-archive:${archive}:some/app:v1`], {
      stdio: 'pipe',
    });
    for (const layout of [folder, archive]) {
      const { read, resolve } = reader({ layouts: [layout], offline: true });
      const reference = await resolve('some/app:v1');
      expect(reference).toBe(`some/app:v1@${image.digest}`);
      expect(await read(reference)).toEqual(EXPECTED);
    }
  });
});
