/** How much a caller can send within one round trip. */
import { once } from 'node:events';
import { connect, createServer, type AddressInfo } from 'node:net';
import { PeerService } from '@witan/protocol';
import { afterEach, expect, it, onTestFinished } from 'vitest';
import { serviceRegistration } from '../src/index.ts';
import { closeAll, peerHandlers, serve } from './support/fixture.ts';

afterEach(closeAll);

/** A relay that can stop passing on what the server sends, including its window updates. */
async function startRelay(port: number) {
  let isMuted = false;
  const relay = createServer((near) => {
    const far = near.pipe(connect(port, '127.0.0.1'));
    far.on('data', (bytes) => isMuted || near.write(bytes));
    near.on('error', () => undefined).on('close', () => far.destroy());
    far.on('error', () => undefined).on('close', () => near.destroy());
  }).listen(0, '127.0.0.1');
  onTestFinished(() => void relay.close());
  await once(relay, 'listening');
  const address = `127.0.0.1:${(relay.address() as AddressInfo).port}`;
  return { address, mute: () => (isMuted = true) };
}

it('lets a replica send a megabyte on each of two streams before it hears anything', async () => {
  const sizes: number[] = [];
  const arrived = Promise.withResolvers<void>();
  const service = serviceRegistration(PeerService, {
    ...peerHandlers,
    exchange: async function* (requests) {
      for await (const { messages } of requests) sizes.push(messages[0]?.length ?? 0);
      if (sizes.length === 2) arrived.resolve();
      yield {};
    },
  });
  const fixture = await serve({ services: () => [service] });
  const { address, mute } = await startRelay(fixture.port);
  const connection = await fixture.connect('replica', { address });
  await connection.unary(PeerService.method.greet, {}, { timeoutMs: 30_000 });
  mute();
  async function* megabyte(): AsyncGenerator<{ messages: Uint8Array[] }> {
    yield { messages: [new Uint8Array(1e6)] };
  }
  const send = async (): Promise<void> => {
    for await (const _ of connection.stream(PeerService.method.exchange, megabyte())) void _;
  };
  await Promise.race([arrived.promise, Promise.allSettled([send(), send()])]);
  expect(sizes).toEqual([1e6, 1e6]);
});
