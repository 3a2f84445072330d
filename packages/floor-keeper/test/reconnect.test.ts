/** What remains of failed connections to a member: their TLS error, and nothing else. */
import { EventEmitter, getEventListeners, once } from 'node:events';
import { connect, createServer, type AddressInfo, type Socket } from 'node:net';
import { fromHex, type ClusterId } from '@witan/core';
import etcd3 from 'etcd3';
import { expect, it, onTestFinished, vi } from 'vitest';
import { etcdKeeper } from '../src/etcd.ts';
import { MemberCredentials } from '../src/member-credentials.ts';

it('keeps a refusal of the certificate until a later connection ends otherwise', async () => {
  // A TLS record with the fatal alert `bad_certificate`.
  const answers = [fromHex('1503030002022a')];
  const server = createServer((socket) => {
    socket.on('error', () => undefined).once('data', () => socket.end(answers.pop() ?? ''));
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port, address: host } = server.address() as AddressInfo;
  const credentials = new MemberCredentials({ host, certificateAuthorities: '' });
  const connector = credentials._createSecureConnector(undefined, undefined);
  const attempt = (): Promise<unknown> =>
    connector.connect(connect(port, host)).catch(() => undefined);
  try {
    await attempt();
    const second = attempt();
    expect(credentials.failure).toMatch(/BAD_CERTIFICATE$/);
    await second;
    expect(credentials.failure).toBe('ECONNRESET');
  } finally {
    server.close();
  }
});

const CLUSTER = 'ab'.repeat(32) as ClusterId;

/** A member that accepts connections and never answers, like a stalled load balancer. */
async function silentMember() {
  const server = createServer((socket) => socket.on('error', () => undefined).resume());
  onTestFinished(() => void server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port, address: host } = server.address() as AddressInfo;
  const settings = { endpoints: [`https://${host}:${port}`], certificateAuthorities: '' };
  const keeper = await etcdKeeper(settings, undefined);
  onTestFinished(() => keeper.close());
  return { server, port, host, keeper };
}

it('closes a connection that hangs in its handshake', async () => {
  const { server, keeper } = await silentMember();
  keeper.read(CLUSTER).catch(() => undefined);
  const [socket] = (await once(server, 'connection')) as [Socket];
  await expect.poll(() => socket.closed, { timeout: 20_000 }).toBe(true);
});

it('closes a connection that opens after its channel was closed', async () => {
  const { port, host } = await silentMember();
  const credentials = new MemberCredentials({ host, certificateAuthorities: '' });
  const connector = credentials._createSecureConnector(undefined, undefined);
  connector.destroy();
  const socket = connect(port, host);
  connector.connect(socket).catch(() => undefined);
  expect(socket.destroyed).toBe(true);
});

it('keeps a newer refusal when it closes an abandoned connection', async () => {
  const { port, host } = await silentMember();
  const credentials = new MemberCredentials({ host, certificateAuthorities: '' });
  const connector = credentials._createSecureConnector(undefined, undefined);
  const hanging = connector.connect(connect(port, host));
  connector.destroy();
  credentials.failure = 'refused';
  await expect(hanging).rejects.toThrow('closed');
  expect(credentials.failure).toBe('refused');
});

it('replaces and releases a watch that has failed', async () => {
  const { keeper } = await silentMember();
  // etcd3 never confirms the cancellation of a watch that has failed.
  const watcher = Object.assign(new EventEmitter(), { cancel: () => new Promise(() => undefined) });
  const starts = vi
    .spyOn(etcd3.WatchBuilder.prototype, 'watcher')
    .mockReturnValue(watcher as never);
  onTestFinished(() => starts.mockRestore());
  const stop = new AbortController();
  const watching = keeper.watch(CLUSTER, () => undefined, stop.signal);
  watcher.emit('error');
  await vi.waitUntil(() => starts.mock.calls.length === 2, 10_000);
  expect(getEventListeners(stop.signal, 'abort')).toHaveLength(1);
  stop.abort();
  await watching;
});
