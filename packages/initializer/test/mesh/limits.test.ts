/** Bad input and unauthenticated callers cannot take the sidecar away from the mesh (I10). */
import { Resolver } from 'node:dns/promises';
import { once } from 'node:events';
import { connect, type AddressInfo } from 'node:net';
import { Duplex } from 'node:stream';
import { expect, onTestFinished, test, vi } from 'vitest';
import type { Channel, Reader } from '../../src/mesh/proxy/channel.ts';
import type { Answerer } from '../../src/mesh/dns-message.ts';
import { createUdpResolver } from '../../src/mesh/dns-server.ts';
import { Probes } from '../../src/mesh/proxy/probes.ts';
import { Relays } from '../../src/mesh/proxy/relays.ts';
import { createStatusServer } from '../../src/mesh/proxy/status-server.ts';
import { OUTSIDE, Telemetry } from '../../src/mesh/proxy/telemetry.ts';

test('a failing lookup gets SERVFAIL, and an address may have a zone', async () => {
  const answer: Answerer = ({ name }) => {
    if (name === 'broken') throw new Error('no interfaces');
    return [{ type: 'AAAA', address: 'fe80::1%eth0' }];
  };
  const socket = createUdpResolver(answer, 4).bind(0, '127.0.0.1');
  onTestFinished(() => void socket.close());
  await once(socket, 'listening');
  const dns = new Resolver({ tries: 1, timeout: 2000 });
  dns.setServers([`127.0.0.1:${socket.address().port}`]);
  await expect(dns.resolve6('broken')).rejects.toMatchObject({ code: 'ESERVFAIL' });
  expect(await dns.resolve6('alias')).toEqual(['fe80::1']);
});

test('idle connections do not lock the kubelet out', async () => {
  const server = createStatusServer(new Probes([], () => Promise.resolve(undefined)));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as AddressInfo;
  const idle = Array.from({ length: 300 }, () => connect(port, '127.0.0.1'));
  onTestFinished(() => {
    for (const socket of idle) socket.destroy();
    server.close();
  });
  await Promise.all(
    idle.map((socket) =>
      once(
        socket.on('error', () => undefined),
        'connect',
      ),
    ),
  );
  expect((await fetch(`http://127.0.0.1:${port}/ready`)).status).toBe(200);
});

/** A channel whose receiver never reads. It receives `bytes` bytes itself. */
function stalled(bytes: number): Channel {
  const duplex = new Duplex({ read: () => undefined, write: () => undefined });
  const channel = {
    duplex,
    read: (reader: Reader) => void reader.data(Buffer.alloc(bytes)),
    countEarly: () => undefined,
    resume: () => undefined,
    write: (chunk: Buffer) => duplex.write(chunk),
    abort: () => void duplex.destroy(),
  };
  return channel;
}

test('outside callers are cut before mesh streams when memory is short', async () => {
  const relays = new Relays(new Telemetry(() => undefined), {
    connections: 9,
    bufferedBytes: 100_000,
  });
  onTestFinished(() => relays.close());
  const callers = [
    ['web', 90_000],
    [OUTSIDE, 20_000],
    [OUTSIDE, 0],
  ] as const;
  const peers = callers.map(([caller, bytes]) => {
    const edge = { direction: 'inbound', caller, target: 'db:1' } as const;
    const peer = stalled(bytes);
    relays.start({ application: stalled(0), peer, edge, check: () => undefined });
    return peer.duplex;
  });
  await vi.waitFor(() => expect(peers.some(({ destroyed }) => destroyed)).toBe(true), 10_000);
  expect(peers.map(({ destroyed }) => destroyed)).toEqual([false, true, false]);
});
