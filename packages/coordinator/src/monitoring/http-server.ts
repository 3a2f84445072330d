/**
 * The metrics port: plain HTTP for health probes, load balancers and monitoring. It is read-only,
 * serves only public information, and accepts no request bodies or credentials. A host can at worst
 * slow it down: every connection has a deadline, and at the limit the client with the most
 * connections loses its oldest, so that a probe always gets through (I10).
 */
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import {
  callerOf,
  chooseEvicted,
  serveWithoutPipelining,
  TransportError,
  type Caller,
} from '@witan/transport';

/** Maximum number of concurrent connections. */
const CONNECTIONS_MAX = 64;
/** All headers of a request, in bytes. */
const HEADER_BYTES_MAX = 8 * 1024;
/** The request timeout, the keep-alive timeout, and the interval for checking them. */
const REQUEST_MS = 5_000;
const CHECK_MS = 1_000;

/** Status code and body. */
export interface Answer {
  readonly status: number;
  readonly contentType: string;
  readonly body: string;
  /** Headers in addition to the default ones. */
  readonly headers?: Readonly<Record<string, string>>;
}

/** Options of the metrics port. */
export interface OperatorsPortOptions {
  readonly listen: { readonly host: string; readonly port: number };
  /** @param url path and query */
  readonly answer: (url: string) => Answer;
  /** Called when a response or a connection fails. The server keeps running. */
  readonly onError: (error: unknown) => void;
}

/** The server that listens on the metrics port. */
export interface OperatorsPort {
  readonly port: number;
  /** Closes all connections immediately. */
  readonly close: () => void;
}

/** @throws TransportError LISTEN_FAILED */
export async function openOperatorsPort(options: OperatorsPortOptions): Promise<OperatorsPort> {
  const server = createServer({
    maxHeaderSize: HEADER_BYTES_MAX,
    headersTimeout: REQUEST_MS,
    requestTimeout: REQUEST_MS,
    keepAliveTimeout: REQUEST_MS,
    connectionsCheckingInterval: CHECK_MS,
  });
  serveWithoutPipelining(server, (request, response) => respond(request, response, options));
  server.setTimeout(REQUEST_MS * 2);
  return openPort(server, options.listen, CONNECTIONS_MAX, options.onError);
}

/** Starts an HTTP server with a limit on connections. @throws TransportError LISTEN_FAILED */
export async function openPort(
  server: Server,
  wanted: OperatorsPortOptions['listen'],
  connectionsMax: number,
  onError: OperatorsPortOptions['onError'],
): Promise<OperatorsPort> {
  limitConnections(server, connectionsMax);
  await listen(server, wanted);
  server.on('error', onError);
  const address = server.address();
  return {
    port: typeof address === 'object' && address !== null ? address.port : wanted.port,
    close: () => {
      server.close();
      server.closeAllConnections();
    },
  };
}

/** A human-readable JSON response. */
export function json(status: number, value: Readonly<Record<string, unknown>>): Answer {
  return { status, contentType: 'application/json', body: `${JSON.stringify(value)}\n` };
}

function respond(
  request: IncomingMessage,
  response: ServerResponse,
  options: Pick<OperatorsPortOptions, 'answer' | 'onError'>,
): void {
  const { method = '', headers } = request;
  const isRead = method === 'GET' || method === 'HEAD';
  const hasBody = headers['content-length'] !== undefined || 'transfer-encoding' in headers;
  const {
    status,
    contentType,
    body,
    headers: more,
  } = isRead ? answered(request, options) : refused(method);
  response.writeHead(status, {
    ...more,
    'content-type': contentType,
    // Proxies refuse a length where there is no content (RFC 9110 section 8.6).
    ...(status === 204 ? {} : { 'content-length': Buffer.byteLength(body) }),
    'cache-control': 'no-store',
    ...(isRead ? {} : { allow: 'GET, HEAD' }),
    // A request body is never read.
    ...(hasBody ? { connection: 'close' } : {}),
  });
  response.end(body);
}

/** Catches errors, so that a probe can never crash the process. */
function answered(
  { url = '' }: IncomingMessage,
  { answer, onError }: Pick<OperatorsPortOptions, 'answer' | 'onError'>,
): Answer {
  try {
    return answer(url);
  } catch (error) {
    onError(error);
    return json(500, { error: 'internal error; see the log' });
  }
}

function refused(method: string): Answer {
  return json(405, { expected: 'GET or HEAD', found: method });
}

function limitConnections(server: Server, connectionsMax: number): void {
  const held = new Set<{ readonly socket: Socket; readonly caller: Caller }>();
  server.on('connection', (socket) => {
    const added = { socket, caller: callerOf(socket.remoteAddress) };
    held.add(added);
    socket.once('close', () => held.delete(added));
    const evicted = held.size > connectionsMax ? chooseEvicted([...held]) : undefined;
    if (evicted === undefined) return;
    held.delete(evicted);
    evicted.socket.destroy();
  });
}

function listen(server: Server, { host, port }: OperatorsPortOptions['listen']): Promise<void> {
  return new Promise((resolve, reject) => {
    const onError = (cause: unknown): void => {
      reject(new TransportError('LISTEN_FAILED', { host, port }, cause));
    };
    server.once('error', onError);
    server.listen({ host, port }, () => {
      server.off('error', onError);
      resolve();
    });
  });
}
