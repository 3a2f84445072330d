/**
 * The key broker's HTTPS port. Anyone can connect, so each connection carries one request, has a
 * deadline, and counts its body against the memory budget of all callers (I10).
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import { createServer } from 'node:https';
import type { Socket } from 'node:net';
import { clip, describeError, explainError } from '@witan/core';
import { INITDATA_BYTES_MAX } from '@witan/manifest';
import type { EventLog } from '@witan/telemetry';
import {
  callerOf,
  ConcurrencyLimiter,
  networkOf,
  PublicError,
  serveWithoutPipelining,
  type Account,
  type GrpcStatus,
  type MemoryBudget,
} from '@witan/transport';
import { RefusalLog } from '../monitoring/channel-log.ts';
import { json, openPort, type Answer, type OperatorsPort } from '../monitoring/http-server.ts';
import type { ServiceContext } from '../services/context.ts';
import { attest, challenge, release, TICKET_MS } from './broker.ts';
import { BrokerCertificate } from './certificate.ts';

const CONNECTIONS_MAX = 256;
const CONNECTION_MS = 20_000;
const CONCURRENT_REQUESTS_MAX = 8;
const HEADER_BYTES_MAX = 8 * 1024;
const AUTH_BYTES_MAX = 4 * 1024;
/** Guests send their initdata with the evidence, and on TDX their event log. */
export const ATTEST_BYTES_MAX: number = INITDATA_BYTES_MAX + 512 * 1024;

const PREFIX = '/kbs/v0/';
const RESOURCE_PREFIX = `${PREFIX}resource/`;
const COOKIE = /(?:^|; )kbs-session-id=([\w.-]+)/;
const BEARER = /^Bearer ([\w.-]+)$/i;

/** On 401 a guest attests again. */
const HTTP_STATUS: Readonly<Partial<Record<GrpcStatus, number>>> = {
  INVALID_ARGUMENT: 400,
  UNAUTHENTICATED: 401,
  PERMISSION_DENIED: 403,
  NOT_FOUND: 404,
  RESOURCE_EXHAUSTED: 413,
  UNAVAILABLE: 503,
};

/** @throws TransportError LISTEN_FAILED */
export function openKeyBroker(
  context: ServiceContext,
  listen: { readonly host: string; readonly port: number },
  log: EventLog,
  memory: MemoryBudget,
): Promise<OperatorsPort> {
  const certificate = new BrokerCertificate();
  const requests = new Requests(context, log, memory);
  const server = createServer({
    minVersion: 'TLSv1.3',
    maxHeaderSize: HEADER_BYTES_MAX,
    // Without a certificate the handshake fails.
    SNICallback: (name, done) => {
      done(null, certificate.contextFor(context.replica.cluster, name));
    },
  });
  serveWithoutPipelining(server, (request, response) => void requests.respond(request, response));
  server.on('connection', (socket: Socket) => {
    const deadline = setTimeout(() => socket.destroy(), CONNECTION_MS).unref();
    socket.once('close', () => clearTimeout(deadline));
  });
  return openPort(server, listen, CONNECTIONS_MAX, (error) => {
    log.warn('key broker failed', { error: describeError(error) });
  });
}

class Requests {
  readonly #context: ServiceContext;
  readonly #log: EventLog;
  readonly #memory: MemoryBudget;
  readonly #refusals: RefusalLog;
  readonly #limiter = new ConcurrencyLimiter(CONCURRENT_REQUESTS_MAX);

  constructor(context: ServiceContext, log: EventLog, memory: MemoryBudget) {
    this.#memory = memory;
    this.#context = context;
    this.#log = log;
    this.#refusals = new RefusalLog(log);
  }

  /** Never rejects. */
  async respond(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { remoteAddress: host = '', remotePort = 0 } = request.socket;
    const closed = new AbortController();
    const account = this.#memory.open({
      caller: callerOf(host),
      evict: () => request.socket.destroy(),
    });
    response.once('close', () => {
      closed.abort();
      account.close();
    });
    let answer: Answer;
    try {
      const route = await this.#receive(request, account);
      answer = await this.#limiter.run(networkOf(host), closed.signal, route);
    } catch (error) {
      if (closed.signal.aborted) return;
      answer = this.#refuse(error, `${host}:${remotePort}`);
    }
    // Closing with unread data resets the connection, and the client would lose the response.
    if (!request.readableEnded) await new Promise((ended) => request.resume().once('close', ended));
    const { status, contentType, body, headers } = answer;
    account.add(2 * body.length);
    response.writeHead(status, {
      ...headers,
      'content-type': contentType,
      'content-length': Buffer.byteLength(body),
      'cache-control': 'no-store',
      connection: 'close',
    });
    response.end(body);
  }

  /**
   * Reads the body at once, because Node would keep an object for each piece while it waits.
   *
   * @returns the work that has to wait for a turn
   */
  async #receive(request: IncomingMessage, account: Account): Promise<() => Promise<Answer>> {
    const { method = '', url = '', headers } = request;
    const cookie = COOKIE.exec(headers.cookie ?? '')?.[1] ?? '';
    if (method === 'POST' && url === `${PREFIX}auth`) {
      const body = await readBody(request, AUTH_BYTES_MAX, account);
      return async () => {
        const { nonce, ticket } = await challenge(this.#context, body);
        return withCookie(ticket, json(200, { nonce, 'extra-params': {} }));
      };
    }
    if (method === 'POST' && url === `${PREFIX}attest`) {
      const body = await readBody(request, ATTEST_BYTES_MAX, account);
      return async () => {
        const token = await attest(this.#context, cookie, () => Promise.resolve(body));
        return withCookie(token, json(200, { token }));
      };
    }
    if (method === 'GET' && url.startsWith(RESOURCE_PREFIX)) {
      request.resume();
      // The confidential data hub sends the token. A client that attests by itself has the cookie.
      const token = BEARER.exec(headers.authorization ?? '')?.[1] ?? cookie;
      const secret = url.slice(RESOURCE_PREFIX.length);
      return async () => {
        const { workload, version, jwe } = await release(this.#context, token, secret);
        this.#context.counters.count('key_broker_secrets_released');
        this.#log.info('key broker released a secret', {
          workload,
          secret: `${secret}@${version}`,
        });
        return json(200, jwe);
      };
    }
    throw new PublicError('NOT_FOUND', 'KEY_BROKER_ROUTE_UNKNOWN', 'there is no such route', {
      expected: `POST ${PREFIX}auth, POST ${PREFIX}attest or GET ${RESOURCE_PREFIX}NAME`,
      found: clip(`${method} ${url}`),
    });
  }

  #refuse(cause: unknown, remoteAddress: string): Answer {
    const error =
      cause instanceof PublicError
        ? cause
        : new PublicError('INTERNAL', 'INTERNAL', "see the Coordinator's log", {}, cause);
    this.#context.counters.count('key_broker_requests_refused');
    this.#refusals.refused({ kind: 'broker-request-refused', remoteAddress, error });
    const { code, message, fields, status, nextStep } = error;
    // Without the cause, which is only for the log.
    const text = nextStep === undefined ? message : `${message}; ${nextStep}`;
    const detail = explainError(new PublicError(status, code, text, fields));
    return json(HTTP_STATUS[status] ?? 500, { type: code, detail });
  }
}

function withCookie(ticket: string, answer: Answer): Answer {
  const attributes = `Path=${PREFIX}; Max-Age=${TICKET_MS / 1000}; Secure; HttpOnly`;
  return { ...answer, headers: { 'set-cookie': `kbs-session-id=${ticket}; ${attributes}` } };
}

async function readBody(
  request: IncomingMessage,
  bytesMax: number,
  account: Account,
): Promise<Uint8Array> {
  // Node.js reads exactly the declared length, and rejects a request that is also chunked.
  const declared = request.headers['content-length'];
  if (declared === undefined || Number(declared) > bytesMax) {
    const fields = { expected: `a Content-Length of at most ${bytesMax}`, found: declared ?? '' };
    const message = 'the request body is too large, or its length is unknown';
    throw new PublicError('RESOURCE_EXHAUSTED', 'KEY_BROKER_BODY_TOO_LARGE', message, fields);
  }
  // The second half is for its text and its parsed form.
  account.add(2 * Number(declared));
  // One buffer, because a list of tiny chunks would take far more memory than their bytes.
  const body = new Uint8Array(Number(declared));
  let at = 0;
  for await (const chunk of request as AsyncIterable<Uint8Array>) {
    body.set(chunk, at);
    at += chunk.byteLength;
  }
  return body;
}
