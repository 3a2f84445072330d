/** Public certificates and ALPN on `tls` ports, through a real proxy. */
import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { connect as connectTcp } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect, type ConnectionOptions } from 'node:tls';
import fc from 'fast-check';
import { expect, it, onTestFinished } from 'vitest';
import { fromUtf8, Secret, utf8 } from '@witan/core';
import { POD_CERTIFICATE_PROTOCOL } from '@witan/keys';
import { meshExcerpt, readMesh } from '@witan/manifest';
import { skipUnless } from '@witan/testkit/needs';
import { readClientHello } from '../../src/mesh/proxy/client-hello.ts';
import { writeOutput } from '../../src/shared/files/files.ts';
import {
  publicPairFiles,
  readPublicPairs,
  type PublicPair,
} from '../../src/shared/files/public-certificates.ts';
import { Authority, listen, NEEDS_FFI, TestPod, viewOf } from './support.ts';

const OPENSSL = skipUnless(
  spawnSync('openssl', ['version']).status === 0,
  'openssl is not installed',
);
const PROXY = OPENSSL.skip ? OPENSSL : NEEDS_FFI;
const servername = 'shop.example.com';
const ingress = [
  { port: 1, mode: 'tls' },
  { port: 2, mode: 'tls', http2: true },
];
const SECTION = {
  workloads: { web: { namespace: 'shop', address: 1, ingress, certificates: ['shop/tls'] } },
};

function pairOf(subject: string, type = 'ec -pkeyopt ec_paramgen_curve:P-256'): PublicPair {
  const names = `-subj /CN=${subject} -addext subjectAltName=DNS:*.example.com`;
  const argv = `req -x509 -nodes -keyout - -newkey ${type} ${names}`.split(' ');
  const pem = OPENSSL.skip ? '' : spawnSync('openssl', argv, { encoding: 'utf8' }).stdout;
  const [key = '', cert = ''] = pem.split(/(?=-----BEGIN)/);
  return { name: 'shop/tls', key, cert };
}

const [first, rsa] = [pairOf('first'), pairOf('rsa', 'rsa:2048')];

async function start(target: number) {
  const pod = new TestPod(new Authority(), viewOf(SECTION, 'web'));
  pod.application = await listen((socket) => socket.pipe(socket));
  pod.change({ publicPairs: [first] });
  return {
    pod,
    port: await listen((socket) => void pod.proxy.inbound.accept(socket, target), true),
  };
}

/** The subject and the protocol that a client gets. */
async function seenAt(port: number, options: ConnectionOptions): Promise<string> {
  const usual = { host: '127.0.0.1', rejectUnauthorized: false, ALPNProtocols: ['h2', 'http/1.1'] };
  const socket = connect({ ...usual, port, ...options });
  onTestFinished(() => void socket.destroy());
  socket.on('error', () => undefined).write('ping');
  await once(socket, 'data');
  return `${String(socket.getPeerCertificate().subject.CN)} ${String(socket.alpnProtocol)}`;
}

it.each<readonly [number, ConnectionOptions, string]>([
  [1, { servername }, 'first false'],
  [2, { servername: 'SHOP.example.com', maxVersion: 'TLSv1.2' }, 'first h2'],
  [2, { servername, ALPNProtocols: ['http/1.1'] }, 'first http/1.1'],
  [2, { servername, ALPNProtocols: [POD_CERTIFICATE_PROTOCOL] }, 'web false'],
  [2, { servername: 'web.shop.svc' }, 'web h2'],
  [2, {}, 'web h2'],
])('on port %i, answers %j with %s', PROXY, async (target, options, expected) => {
  expect(await seenAt((await start(target)).port, options)).toBe(expected);
});

it('presents a replaced pair, and no removed one', PROXY, async () => {
  const { pod, port } = await start(1);
  const seen: string[] = [];
  for (const publicPairs of [[first], [rsa], []]) {
    pod.change({ publicPairs });
    seen.push(await seenAt(port, { servername }));
  }
  expect(seen).toEqual(['first false', 'rsa false', 'web false']);
});

it('reads a ClientHello that arrives in pieces or damaged (I10)', PROXY, async () => {
  const { port } = await start(1);
  let hello: Buffer = Buffer.alloc(0);
  const slow = await listen((client) => {
    const server = connectTcp({ port, host: '127.0.0.1', noDelay: true }).on(
      'error',
      () => undefined,
    );
    server.pipe(client);
    void once(client, 'data').then(async ([data]) => {
      hello = data as Buffer;
      for (const [from, to] of [[0, 2], [2, 3], [3, 40], [40, 90], [90]]) {
        await sleep(5);
        server.write(hello.subarray(from, to));
      }
      client.pipe(server);
    });
  });
  expect(await seenAt(slow, { servername })).toBe('first false');
  const edits = fc.array(fc.tuple(fc.nat(300), fc.nat(255)), { maxLength: 8 });
  const property = fc.property(edits, fc.nat(400), (changes, length) => {
    const damaged = Buffer.from(hello);
    for (const [at, value] of changes) damaged[at] = value;
    return /^[\w.-]*$/.test(readClientHello(damaged.subarray(0, length)).serverName);
  });
  fc.assert(property, { numRuns: 3000 });
});

it('keeps the last pair that matched, until a secret is deleted (I10)', OPENSSL, async () => {
  const directory = await mkdtemp(join(tmpdir(), 'witan-pairs-'));
  onTestFinished(() => rm(directory, { recursive: true }));
  const receive = async (key: string | undefined, cert: string) => {
    const stored = (text?: string) =>
      text === undefined ? undefined : { version: 1, secret: new Secret(utf8(text)) };
    const imported = new Map([
      ['shop/tls/tls.key', stored(key)],
      ['shop/tls/tls.crt', stored(cert)],
    ]);
    const files = await publicPairFiles(['shop/tls'], imported, directory, () => undefined);
    await writeOutput({ directory, group: undefined }, files);
    return await readPublicPairs(directory);
  };
  expect(await receive('', '')).toEqual([]);
  expect(await receive(first.key, first.cert)).toEqual([first]);
  for (const key of ['', first.cert, rsa.key, pairOf('other').key])
    expect(await receive(key, first.cert)).toEqual([first]);
  for (const cert of ['', first.key, first.cert + rsa.cert.slice(0, 200), first.cert.repeat(99)])
    expect(await receive(first.key, cert)).toEqual([first]);
  expect(await receive(undefined, first.cert)).toEqual([]);
});

it('gives earlier sidecars their ports without the new fields', () => {
  const mesh = readMesh(utf8(JSON.stringify(SECTION)));
  expect(readMesh(meshExcerpt(mesh, 'web'))).toEqual(mesh);
  for (const version of [0, 1]) {
    const text = fromUtf8(meshExcerpt(mesh, 'web', version));
    expect(text).toContain('{"port":2,"mode":"tls"}');
    expect(text).not.toContain('certificates');
  }
});
