/**
 * Serves Vault's `seal "transit"` on the pod's loopback interface. It reads the keys and the token
 * from the output directory, so it needs no Coordinator once the pod has started.
 */
import { timingSafeEqual } from 'node:crypto';
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import type { IncomingMessage } from 'node:http';
import { join } from 'node:path';
import { serveWithoutPipelining, type Account } from '@witan/transport';
import { accountOf, costOf } from '../../shared/buffers.ts';
import { InitializerError } from '../../errors.ts';
import { keyFile, TOKEN_FILE } from '../../shared/files/transit.ts';
import { decrypt, encrypt, failure, type Answer } from './operations.ts';

// An import would also load Node's fetch implementation.
const { createServer } = process.getBuiltinModule('node:http');

const ROUTE = /^\/v1\/transit\/(encrypt|decrypt)\/([a-z0-9-]{1,63})$/;
/** Vault sends keys of less than 100 bytes. */
const BODY_BYTES_MAX = 16_384;
const CONNECTIONS_MAX = 64;
const REQUEST_TIMEOUT_MS = 10_000;

/**
 * @returns a function that stops the server
 * @throws InitializerError INITIALIZER_TRANSIT_FAILED
 */
export async function serveTransit(port: number, directory: string): Promise<() => void> {
  const server = createServer({ requestTimeout: REQUEST_TIMEOUT_MS });
  serveWithoutPipelining(server, (request, response) => {
    answer(request, directory).then(
      ({ status, body }) => {
        response.writeHead(status, { 'content-type': 'application/json', connection: 'close' });
        response.end(JSON.stringify(body));
      },
      () => response.destroy(),
    );
  });
  server.maxConnections = CONNECTIONS_MAX;
  await once(server.listen(port, '127.0.0.1'), 'listening').catch((cause: unknown) => {
    throw new InitializerError('INITIALIZER_TRANSIT_FAILED', { fields: { port }, cause });
  });
  return () => {
    server.close();
    server.closeAllConnections();
  };
}

async function answer(request: IncomingMessage, directory: string): Promise<Answer> {
  const read = (name: string): Promise<Buffer | undefined> =>
    readFile(join(directory, name)).catch(() => undefined);
  const body = await readBody(request, accountOf(request.socket, 'transit clients'));
  const token = await read(TOKEN_FILE);
  if (token === undefined) {
    return failure(503, 'this pod has no transit keys; list them in the manifest as transitKeys');
  }
  const given = Buffer.from(String(request.headers['x-vault-token'] ?? ''));
  if (given.length !== token.length || !timingSafeEqual(given, token)) {
    return failure(403, `permission denied; use the token in ${join(directory, TOKEN_FILE)}`);
  }
  const [, operation, name] = ROUTE.exec(request.url ?? '') ?? [];
  if (name === undefined) {
    return failure(404, 'only /v1/transit/encrypt/KEY and /v1/transit/decrypt/KEY are supported');
  }
  if (request.method !== 'PUT' && request.method !== 'POST') return failure(405, 'use PUT or POST');
  if (body === undefined) {
    return failure(413, `the request is larger than ${BODY_BYTES_MAX} bytes`);
  }
  const key = await read(keyFile(name));
  if (key === undefined) {
    return failure(404, `the workload has no transit key ${name}; check key_name`);
  }
  return (operation === 'encrypt' ? encrypt : decrypt)(key, body);
}

/** Discards the rest of a body that is too large, so that its sender receives the error. */
async function readBody(
  request: AsyncIterable<Buffer>,
  account: Account,
): Promise<Buffer | undefined> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of request) {
    bytes += chunk.length;
    if (bytes > BODY_BYTES_MAX) continue;
    chunks.push(chunk);
    account.add(costOf(chunk));
  }
  return bytes <= BODY_BYTES_MAX ? Buffer.concat(chunks) : undefined;
}
