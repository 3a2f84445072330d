/** Ports for named clients, through a real proxy. */
import type { KeyObject } from 'node:crypto';
import { once } from 'node:events';
import { connect, type ConnectionOptions } from 'node:tls';
import { expect, it, onTestFinished, vi } from 'vitest';
import { clientCertificatePem, spkiFingerprint, spkiOf } from '@witan/keys';
import { Authority, listen, NEEDS_FFI, newKey, TestPod, viewOf } from './support.ts';

const [alice, bob] = [newKey(), newKey()];
const as = (key: KeyObject) => ({
  key: key.export({ type: 'pkcs8', format: 'pem' }),
  cert: clientCertificatePem(key),
});

function viewFor(...keys: readonly KeyObject[]) {
  const clients = keys.map((key) => spkiFingerprint(spkiOf(key)));
  const ingress = [
    { port: 5432, mode: 'clients', clients },
    { port: 22, mode: 'clients', clients: [spkiFingerprint(spkiOf(bob))] },
  ];
  return viewOf({ workloads: { db: { namespace: 'shop', address: 1, ingress } } }, 'db');
}

async function start(...keys: readonly KeyObject[]) {
  const pod = new TestPod(new Authority(), viewFor(...keys));
  let reached = 0;
  pod.application = await listen((socket) => {
    reached += 1;
    socket.pipe(socket);
  });
  const port = await listen((socket) => void pod.proxy.inbound.accept(socket, 5432), true);
  const open = (options: ConnectionOptions) => {
    const socket = connect({ host: '127.0.0.1', port, rejectUnauthorized: false, ...options });
    onTestFinished(() => void socket.destroy());
    const closed = new Promise((resolve) =>
      socket.on('error', () => undefined).on('close', () => resolve('closed')),
    );
    const echo = () =>
      Promise.race([
        closed,
        new Promise((resolve) =>
          socket.once('data', (data) => resolve(String(data))).write('ping'),
        ),
      ]);
    return { socket, echo };
  };
  return { pod, open, reached: () => reached };
}

it('lets only a listed key reach the program', NEEDS_FFI, async () => {
  const { pod, open, reached } = await start(alice);
  const listed = open(as(alice));
  const ticket = once(listed.socket, 'session') as Promise<[Buffer]>;
  const [[session], answer] = await Promise.all([ticket, listed.echo()]);
  expect(answer).toBe('ping');
  const borrowed = { ...as(bob), cert: as(bob).cert + as(alice).cert };
  for (const options of [{}, as(bob), borrowed, { session }]) {
    expect(await open(options).echo()).toBe('closed');
  }
  expect(reached()).toBe(1);
  expect(pod.log).toContain('witan.dev/clients does not list');
});

it('closes the connections of a key that an update removes', NEEDS_FFI, async () => {
  const { pod, open } = await start(alice, bob);
  const both = [open(as(alice)), open(as(bob))];
  expect(await Promise.all(both.map(({ echo }) => echo()))).toEqual(['ping', 'ping']);
  pod.change({ mesh: viewFor(alice) });
  expect(await Promise.all(both.map(({ echo }) => echo()))).toEqual(['ping', 'closed']);
});

it.each([2, -2])('admits nobody %i hours from a one-hour certificate', NEEDS_FFI, async (hours) => {
  vi.useFakeTimers({ toFake: ['Date', 'setInterval', 'clearInterval'] });
  onTestFinished(() => void vi.useRealTimers());
  const { pod, open } = await start(alice);
  const established = open(as(alice));
  expect(await established.echo()).toBe('ping');
  vi.setSystemTime(Date.now() + hours * 3_600_000);
  expect(await open(as(alice)).echo()).toBe('closed');
  vi.advanceTimersByTime(10_000);
  expect(await established.echo()).toBe('closed');
  pod.renew(new Authority());
  expect(await open(as(alice)).echo()).toBe('ping');
});
