/** The operators' port against slow, greedy and malformed callers (I10). */
import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import { afterEach, expect, it } from 'vitest';
import { json, openOperatorsPort, type OperatorsPort } from '../../src/monitoring/http-server.ts';

let port: OperatorsPort | undefined;
const sockets: Socket[] = [];
const errors: unknown[] = [];

async function open(answer = (url: string) => json(200, { url })): Promise<OperatorsPort> {
  const listen = { host: '127.0.0.1', port: 0 };
  port = await openOperatorsPort({ listen, answer, onError: (error) => errors.push(error) });
  return port;
}

afterEach(() => {
  for (const socket of sockets.splice(0)) socket.destroy();
  errors.splice(0);
  port?.close();
});

/** Sends bytes and returns all that comes until the other end closes. */
async function exchange(text: string): Promise<string> {
  const socket = connect(port?.port ?? 0, '127.0.0.1');
  sockets.push(socket);
  let received = '';
  socket.on('data', (bytes: Buffer) => {
    received += bytes.toString();
  });
  socket.write(text);
  await once(socket, 'close');
  return received;
}

const ask = (first: string, more = ''): Promise<string> =>
  exchange(`${first} HTTP/1.1\r\nHost: a\r\nConnection: close\r\n${more}\r\n`);

it('answers GET with a body, and HEAD with the same head alone', async () => {
  await open();
  const [head = '', body] = (await ask('GET /a?b')).split('\r\n\r\n');
  expect(head).toMatch(/^HTTP\/1.1 200 /);
  expect(body).toBe('{"url":"/a?b"}\n');
  const [sameHead = '', nothing] = (await ask('HEAD /a?b')).split('\r\n\r\n');
  expect(sameHead.replace(/^Date.*$/m, '')).toBe(head.replace(/^Date.*$/m, ''));
  expect(nothing).toBe('');
});

it('gives no length with a status that a load balancer wants without content', async () => {
  await open(() => json(204, {}));
  const text = await ask('GET /v1/sys/health?standbycode=204');
  expect(text).toMatch(/^HTTP\/1.1 204 /);
  expect(text).not.toMatch(/content-length|transfer-encoding/i);
  expect(text.endsWith('\r\n\r\n')).toBe(true);
});

it.each(['POST', 'PUT', 'DELETE', 'OPTIONS', 'PATCH'])('refuses %s', async (method) => {
  await open();
  const text = await ask(`${method} /readyz`, 'Content-Length: 2\r\n');
  expect(text).toMatch(/^HTTP\/1.1 405 /);
  expect(text).toContain('GET, HEAD');
});

it('reads no body, however long it is said to be', async () => {
  await open();
  const head = 'GET / HTTP/1.1\r\nHost: a\r\nContent-Length: 1000000000000\r\n\r\n';
  expect(await exchange(`${head}${'x'.repeat(100_000)}`)).toMatch(
    /^HTTP\/1.1 200 (.+\r\n)+connection: close/i,
  );
});

it('refuses headers above its limit, and what is not HTTP', async () => {
  await open();
  expect(await ask('GET /', `X: ${'x'.repeat(9_000)}\r\n`)).toMatch(/^HTTP\/1.1 431 /);
  expect(await exchange('\u0016\u0003\u0001')).toMatch(/^HTTP\/1.1 400 /);
});

it('lets a probe in while others hold all connections', async () => {
  const { port: number } = await open();
  for (let i = 0; i < 80; i += 1) {
    const socket = connect(number, '127.0.0.1');
    socket.on('error', () => undefined);
    sockets.push(socket);
    await once(socket, 'connect');
  }
  expect(await ask('GET /')).toMatch(/^HTTP\/1.1 200 /);
  const ended = sockets.filter((socket) => socket.destroyed || socket.readableEnded).length;
  expect(ended).toBeGreaterThan(0);
});

it('keeps a slow probe while another address opens more connections than there are', async () => {
  const { port: number } = await open();
  const from = async (localAddress: string): Promise<Socket> => {
    const socket = connect({ host: '127.0.0.1', port: number, localAddress });
    sockets.push(socket.on('error', () => undefined));
    await once(socket, 'connect');
    return socket;
  };
  const probe = await from('127.0.0.1');
  for (let i = 0; i < 80; i += 1) await from('127.0.0.2');
  probe.write('GET / HTTP/1.1\r\nHost: a\r\n\r\n');
  const answer = await once(probe, 'data');
  expect(String(answer)).toMatch(/^HTTP\/1.1 200 /);
});

it('goes on when no answer can be made', async () => {
  await open(() => {
    throw new Error('broken');
  });
  expect(await ask('GET /')).toMatch(/^HTTP\/1.1 500 /);
  expect(await ask('GET /')).toMatch(/^HTTP\/1.1 500 /);
  expect(errors).toHaveLength(2);
});

it('says which address is taken', async () => {
  const other = createServer().listen(0, '127.0.0.1');
  await once(other, 'listening');
  const address = other.address();
  const taken = typeof address === 'object' ? (address?.port ?? 0) : 0;
  const listen = { host: '127.0.0.1', port: taken };
  const opened = openOperatorsPort({
    listen,
    answer: () => json(200, {}),
    onError: () => undefined,
  });
  await expect(opened).rejects.toMatchObject({ code: 'LISTEN_FAILED', fields: { port: taken } });
  other.close();
});

it('ends at once, connections that are kept included', async () => {
  const opened = await open();
  const socket = connect(opened.port, '127.0.0.1').on('error', () => undefined);
  sockets.push(socket);
  let received = '';
  socket.on('data', (bytes: Buffer) => (received += bytes.toString()));
  socket.write('GET /first HTTP/1.1\r\nHost: a\r\n\r\nGET /second HTTP/1.1\r\n');
  await once(socket, 'data');
  opened.close();
  socket.write('Host: a\r\n\r\n');
  await new Promise((closed) => socket.on('close', closed));
  expect(received.match(/HTTP\/1.1 \d+/g)).toEqual(['HTTP/1.1 200']);
});
