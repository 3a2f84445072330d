/** Whatever a sidecar buffers counts against one limit (I10). */
import { once } from 'node:events';
import { connect as connectHttp2 } from 'node:http2';
import { connect, type AddressInfo, type Server, type Socket } from 'node:net';
import { Duplex } from 'node:stream';
import { connect as connectTls } from 'node:tls';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { BUFFERS, writeCounted } from '../../src/shared/buffers.ts';
import { SocketChannel } from '../../src/mesh/proxy/channel.ts';
import { ignore } from '../../src/mesh/ignore.ts';
import { createTcpResolver } from '../../src/mesh/dns-server.ts';
import type { Probes } from '../../src/mesh/proxy/probes.ts';
import { Relays } from '../../src/mesh/proxy/relays.ts';
import { createStatusServer } from '../../src/mesh/proxy/status-server.ts';
import { OUTSIDE, Telemetry } from '../../src/mesh/proxy/telemetry.ts';
import { TUNNEL_PROTOCOL, TUNNEL_SERVER_NAME } from '../../src/mesh/proxy/tunnel.ts';
import { Authority, listen, NEEDS_FFI, TestPod, viewOf } from './support.ts';

const PATIENT = { timeout: 20_000 };

function client(port: number): Socket {
  const socket = connect(port, '127.0.0.1').on('error', ignore);
  onTestFinished(() => void socket.destroy());
  return socket;
}

async function portOf(server: Server): Promise<number> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return (server.address() as AddressInfo).port;
}

const closed = (stream: Duplex): Promise<void> => new Promise((done) => stream.on('close', done));

/** `db` has no callers, and its Coordinators never answer. */
async function stranger() {
  const authority = new Authority();
  const workloads = { web: { namespace: 'a', address: 1 }, db: { namespace: 'a', address: 2 } };
  const [web, db] = ['web', 'db'].map(
    (name) => new TestPod(authority, viewOf({ workloads, services: {} }, name)),
  ) as [TestPod, TestPod];
  db.renewNow = () => new Promise(ignore);
  const port = await listen((socket) => void db.proxy.inbound.accept(socket, 80), true);
  const tunnel = async () => {
    const socket = connectTls({
      socket: client(port),
      key: web.current.keyPem,
      cert: web.current.chainPem,
      servername: TUNNEL_SERVER_NAME,
      ALPNProtocols: [TUNNEL_PROTOCOL],
      rejectUnauthorized: false,
    });
    const session = connectHttp2('https://pod', { createConnection: () => socket });
    onTestFinished(() => session.destroy());
    await once(session.on('error', ignore), 'remoteSettings');
    return session;
  };
  return { db, tunnel };
}

describe('a workload without an edge', NEEDS_FFI, () => {
  test('is reset when it sends before the response', PATIENT, async () => {
    const session = await (await stranger()).tunnel();
    const stream = session.request({ ':method': 'CONNECT', ':authority': 'pod:80' });
    stream.on('error', ignore).write(Buffer.alloc(200_000));
    await closed(stream);
    expect([stream.rstCode > 0, session.destroyed]).toEqual([true, false]);
  });

  test('keeps only its newest tunnels', { timeout: 60_000 }, async () => {
    const { db, tunnel } = await stranger();
    for (let count = 0; count < 130; count += 1) await tunnel();
    expect([...db.proxy.inbound.tunnels]).toHaveLength(128);
  });
});

test('data counts while the application accepts no connection', NEEDS_FFI, async () => {
  let log = '';
  const limits = { connections: 9, bufferedBytes: 10_000 };
  const relays = new Relays(new Telemetry((text) => (log += text)), limits);
  const edge = { direction: 'inbound', caller: OUTSIDE, target: 'db:1' } as const;
  const port = await listen((socket) => relays.admit(new SocketChannel(socket), edge));
  const socket = client(port);
  socket.write(Buffer.alloc(200_000));
  await closed(socket);
  expect(log).toContain('hold more than 10000 bytes');
});

test('a waiting chunk counts with the objects and the buffer that it keeps alive', () => {
  const sink = new Duplex({ read: ignore, write: ignore });
  let held = 0;
  const account = { add: (bytes: number) => (held += bytes), close: ignore };
  const frame = Buffer.alloc(65_536);
  for (let at = 0; at < 1000; at += 1) writeCounted(sink, frame.subarray(at, at + 1), account);
  expect(held).toBeGreaterThan(65_536 + 1000 * 200);
  expect(held).toBeLessThan(1000 * 1000);
});

test('a partial DNS query counts until its connection closes', async () => {
  const before = BUFFERS.usedBytes;
  const socket = client(await portOf(createTcpResolver(() => undefined)));
  socket.write(Buffer.alloc(60_000, 0xff));
  await vi.waitFor(() => expect(BUFFERS.usedBytes - before).toBeGreaterThan(59_999), PATIENT);
  socket.destroy();
  await vi.waitFor(() => expect(BUFFERS.usedBytes).toBeLessThanOrEqual(before), PATIENT);
});

test('the status server queues no responses behind a slow probe', PATIENT, async () => {
  const probes = { run: () => new Promise(ignore) } as unknown as Probes;
  const socket = client(await portOf(createStatusServer(probes)));
  socket.resume().write('GET /probes/0 HTTP/1.1\r\nHost: a\r\n\r\n'.repeat(100));
  await closed(socket);
  expect(socket.bytesRead).toBe(0);
});
