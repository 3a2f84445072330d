/** The plaintext ports of a meshed pod: readiness and probe results, and optionally metrics. */
import type { Server } from 'node:http';
import type { Socket } from 'node:net';
import { networkOf, serveWithoutPipelining } from '@witan/transport';
import { accountOf } from '../../shared/buffers.ts';
import type { Probes } from './probes.ts';
import type { Telemetry } from './telemetry.ts';

// An import would also load Node's fetch implementation.
const { createServer } = process.getBuiltinModule('node:http');

/** Connections that have not sent a request yet. A new one replaces the oldest. */
const IDLE_MAX = 256;
const CONNECTIONS_MAX = 4096;
const REQUEST_TIMEOUT_MS = 5000;
/** A connection with the largest headers that Node accepts. */
const REQUEST_BYTES = 48 * 1024;

type Send = (status: number, body?: string) => void;

/** Creates a server that is not listening yet. */
export function createStatusServer(probes: Probes): Server {
  return createPlainServer((path, send) => {
    if (path === '/ready') return send(200);
    const result = probes.run(Number(/^\/probes\/(\d+)$/.exec(path)?.[1]));
    if (result === undefined) return send(404);
    void result.then((isSuccess) => send(isSuccess ? 200 : 503));
  });
}

/** Creates a server that is not listening yet. */
export function createMetricsServer(telemetry: Telemetry): Server {
  return createPlainServer((path, send) => {
    if (path === '/metrics') send(200, telemetry.render());
    else send(404);
  });
}

function createPlainServer(handle: (path: string, send: Send) => void): Server {
  const options = { requestTimeout: REQUEST_TIMEOUT_MS, connectionsCheckingInterval: 1000 };
  const headers = { 'content-type': 'text/plain; version=0.0.4', connection: 'close' };
  const idle = new Set<Socket>();
  const server = createServer(options);
  serveWithoutPipelining(server, (request, response) => {
    const { url = '', socket } = request.resume();
    idle.delete(socket);
    const account = accountOf(socket, networkOf(socket.remoteAddress));
    account.add(REQUEST_BYTES);
    handle(url, (status, body = '') => {
      account.add(body.length);
      response.writeHead(status, headers).end(body);
    });
  });
  server.on('connection', (socket: Socket) => {
    const [oldest] = idle;
    if (oldest !== undefined && idle.size >= IDLE_MAX) idle.delete(oldest.destroy());
    idle.add(socket.on('close', () => idle.delete(socket)));
  });
  server.maxConnections = CONNECTIONS_MAX;
  return server;
}
