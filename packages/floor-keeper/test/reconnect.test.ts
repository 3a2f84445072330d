/** The TLS error that explains a request which fails while the client is reconnecting. */
import { once } from 'node:events';
import { connect, createServer, type AddressInfo } from 'node:net';
import { fromHex } from '@witan/core';
import { expect, it } from 'vitest';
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
