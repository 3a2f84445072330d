/** The sidecar's probes speak the protocol that the pod names. */
import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import * as http from 'node:http';
import * as http2 from 'node:http2';
import * as https from 'node:https';
import { connect, type AddressInfo, type Server } from 'node:net';
import { JsonField } from '@witan/core';
import { clientCertificatePem } from '@witan/keys';
import { readMeshSettings } from '@witan/manifest';
import { expect, it, onTestFinished } from 'vitest';
import { Probes } from '../../src/mesh/proxy/probes.ts';

const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
const TLS = {
  key: privateKey.export({ type: 'pkcs8', format: 'pem' }),
  cert: clientCertificatePem(privateKey),
};

function page(
  { url, headers }: http.IncomingMessage | http2.Http2ServerRequest,
  response: http.ServerResponse | http2.Http2ServerResponse,
): void {
  const isReady = url === '/ready' && (headers[':authority'] ?? headers.host) === 'shop';
  const target = url?.split('?to=')[1];
  response.statusCode = isReady ? 200 : target ? 302 : 503;
  if (target) response.setHeader('location', target);
  if (url === '/reset') response.destroy();
  else response.end();
}

function health(request: http2.Http2ServerRequest, response: http2.Http2ServerResponse): void {
  request.resume();
  response.addTrailers({ 'grpc-status': '0' });
  response.end(Buffer.of(0, 0, 0, 0, 2, 0x08, 1));
}

async function resultsOf(server: Server, given: readonly object[]): Promise<readonly unknown[]> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const settings = { probes: given.map((one) => ({ port: 8080, timeoutSeconds: 600, ...one })) };
  const { probes } = readMeshSettings(new JsonField(settings, 'mesh', () => new Error('invalid')));
  const runner = new Probes(probes, async () => {
    const socket = connect((server.address() as AddressInfo).port, '127.0.0.1');
    await once(socket, 'connect');
    return socket;
  });
  return await Promise.all(probes.map(async (_, index) => await runner.run(index)));
}

it.each<[object, object, () => Server]>([
  [{}, { protocol: 'HTTP2' }, () => http.createServer(page)],
  [{ scheme: 'HTTPS' }, {}, () => https.createServer(TLS, page)],
  [{ protocol: 'HTTP2' }, {}, () => http2.createServer(page)],
])('probes an HTTP server with %j, and fails with %j', async (right, wrong, server) => {
  const headers = [
    { name: 'Host', value: 'shop' },
    { name: 'Connection', value: 'close' },
  ];
  const paths = ['/ready', '/?to=/ready', '/busy', '/?to=/busy', '/reset'];
  const probes = [
    ...paths.map((path) => ({ kind: 'http', path, headers, ...right })),
    { kind: 'http', path: '/ready', headers, ...wrong },
  ];
  expect(await resultsOf(server(), probes)).toEqual([true, true, false, false, false, false]);
});

it('probes a gRPC server with TLS only in that mode', async () => {
  const probes = [{ kind: 'grpc' }, { kind: 'grpc', mode: 'TLS' }];
  expect(await resultsOf(http2.createServer(health), probes)).toEqual([true, false]);
  expect(await resultsOf(http2.createSecureServer(TLS, health), probes)).toEqual([false, true]);
});
