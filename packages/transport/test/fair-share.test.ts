/** One caller cannot use up a listener's connections (I10). */
import { once } from 'node:events';
import { connect as connectTcp, type Socket } from 'node:net';
import fc from 'fast-check';
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { UserService } from '@witan/protocol';
import { callerOf, chooseEvicted, networkOf, serviceRegistration } from '../src/index.ts';
import { attackServer, helloOf } from './support/attacker.ts';
import { closeAll, codeOf, serve, userHandlers, type Fixture } from './support/fixture.ts';
import { makeIdentity } from './support/identity.ts';

const sockets: Socket[] = [];
afterEach(async () => {
  for (const socket of sockets.splice(0)) socket.destroy();
  await closeAll();
});

async function silent({ port }: Fixture, localAddress: string): Promise<Socket> {
  const socket = connectTcp({ host: '127.0.0.1', port, localAddress }).on('error', () => undefined);
  sockets.push(socket);
  await once(socket, 'connect');
  return socket;
}

const status = (connection: Awaited<ReturnType<Fixture['connect']>>): Promise<string> =>
  codeOf(connection.unary(UserService.method.getStatus, {}, { timeoutMs: 20_000 }));

describe('the connection to evict', () => {
  it.each([
    ['the oldest among equals', ['10.0.0.1', '10.0.0.2', '10.0.0.3'], 0],
    ['one of the address with the most', ['10.0.0.1', '10.0.0.2', '10.0.0.2'], 1],
    ['counted with its mapped form', ['::ffff:10.0.0.1', '::ffff:10.0.0.2', '10.0.0.2'], 1],
    [
      'one of the fullest /64',
      ['fd00::1', 'fd00::1', 'fd00:0:0:1::1', 'fd00:0:0:1::2', 'fd00:0:0:1:a::'],
      2,
    ],
    [
      'one of the fullest /48',
      ['10.0.0.1', '10.0.0.1', 'fd00:0:1:a00::', 'fd00:0:1:b00::', 'fd00:0:1:c00::'],
      2,
    ],
    ['not a neighbour in the same /64', ['fd00::1', 'fd00::2', 'fd00::2%eth0'], 1],
  ])('is %s', (_name, addresses, expected) => {
    const held = addresses.map((address, index) => ({ index, caller: callerOf(address) }));
    expect(chooseEvicted(held)?.index).toBe(expected);
  });

  it('is found for every form of address', () => {
    expect(networkOf('fd00::1')).toBe(networkOf('FD00:0:0:0:ffff::2'));
    expect(networkOf('fd00::1')).not.toBe(networkOf('fd00:0:0:1::1'));
    fc.assert(
      fc.property(fc.ipV6(), (address) =>
        /^([\da-f]{32}\/128|[\d.]+)$/.test(callerOf(address).at(-1) ?? ''),
      ),
    );
    fc.assert(fc.property(fc.string(), (text) => callerOf(text).length > 0));
  });
});

describe('a full server', () => {
  it.each([
    ['handshakesInFlightMax', 'TOO_MANY_HANDSHAKES'],
    ['connectionsMax', 'TOO_MANY_CONNECTIONS'],
  ])('takes the room for others from the caller that has filled %s', async (limit, code) => {
    const fixture = await serve({ limits: { [limit]: 6 } });
    await silent(fixture, '127.0.0.3');
    for (let count = 0; count < 20; count += 1) await silent(fixture, '127.0.0.2');
    expect(await status(await fixture.connect('client'))).toBe('NO_ERROR');
    await fixture.connect('replica');
    const dropped = fixture.events.filter((event) => event.kind === 'connection-dropped');
    expect(dropped.length).toBeGreaterThanOrEqual(16);
    for (const { remoteAddress, error } of dropped) {
      expect(remoteAddress).toContain('127.0.0.2');
      expect(error.code).toBe(code);
    }
  });

  it('serves a replica behind the same address as peers that stall after HELLO', async () => {
    const fixture = await serve({ limits: { handshakesInFlightMax: 3 } });
    for (let count = 0; count < 3; count += 1) {
      const end = await attackServer(fixture.port, makeIdentity());
      sockets.push(end.socket);
      end.hello(helloOf('replica'));
    }
    expect(await codeOf(fixture.connect('replica'))).toBe('NO_ERROR');
  });

  it('evicts an attested pod for a replica, and a replica for nobody', async () => {
    const fixture = await serve({ limits: { connectionsMax: 2 } });
    await fixture.connect('replica');
    const pod = await fixture.connect('initializer');
    await fixture.event('connection-established', 2);
    await fixture.connect('replica');
    await pod.closed;
    await fixture.event('connection-established', 3);
    expect(await codeOf(fixture.connect('client'))).not.toBe('NO_ERROR');
    expect(fixture.server.connections().map(({ peer }) => peer.role)).toEqual([
      'replica',
      'replica',
    ]);
  });

  it('closes the client that has been idle longest', async () => {
    const fixture = await serve({ limits: { clientConnectionsMax: 2 } });
    const [active, idle] = [await fixture.connect('client'), await fixture.connect('client')];
    await fixture.event('connection-established', 2);
    await status(active);
    expect(await status(await fixture.connect('client'))).toBe('NO_ERROR');
    await idle.closed;
    expect(await status(active)).toBe('NO_ERROR');
  });

  it('keeps to its limit of clients that arrive together', async () => {
    const fixture = await serve({ limits: { clientConnectionsMax: 2 } });
    await Promise.allSettled(Array.from({ length: 8 }, () => fixture.connect('client')));
    await fixture.event('connection-closed', 6);
    expect(fixture.server.connections()).toHaveLength(2);
  });
});

it('closes an idle client, but not during a call, and no pod', async () => {
  const answer = Promise.withResolvers<object>();
  const handlers = { ...userHandlers, getStatus: () => answer.promise };
  const services = () => [serviceRegistration(UserService, handlers)];
  const fixture = await serve({ limits: { clientIdleMs: 1_500 }, services });
  await fixture.connect('initializer');
  const busy = await fixture.connect('client');
  const call = status(busy);
  await (
    await fixture.connect('client')
  ).closed;
  answer.resolve({});
  expect(await call).toBe('NO_ERROR');
  await fixture.event('connection-closed', 2);
  expect(fixture.server.connections().map(({ peer }) => peer.role)).toEqual(['initializer']);
});

it('evicts an idle pod before an older one that waits for a response', async () => {
  const [asked, answer] = [Promise.withResolvers<void>(), Promise.withResolvers<object>()];
  const handlers = { ...userHandlers, getStatus: () => (asked.resolve(), answer.promise) };
  const services = () => [serviceRegistration(UserService, handlers)];
  const fixture = await serve({ limits: { connectionsMax: 2 }, services });
  const call = status(await fixture.connect('initializer'));
  await fixture.connect('initializer');
  await Promise.all([asked.promise, fixture.event('connection-established', 2)]);
  await fixture.connect('initializer');
  answer.resolve({});
  expect(await call).toBe('NO_ERROR');
});

it('evicts a stalled handshake before an idle pod', async () => {
  const fixture = await serve({ limits: { connectionsMax: 2 } });
  const pod = await fixture.connect('initializer');
  await silent(fixture, '127.0.0.1');
  await status(pod);
  const now = performance.now.bind(performance);
  const later = vi.spyOn(performance, 'now').mockImplementation(() => now() + 4_000);
  onTestFinished(() => later.mockRestore());
  await fixture.connect('client');
  expect(await status(pod)).toBe('NO_ERROR');
});
