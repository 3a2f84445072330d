/** The plaintext ports of a meshed pod: readiness and probe results, and optionally metrics. */
import { createServer, type Server } from 'node:http';
import type { Probes } from './probes.ts';
import type { Telemetry } from './telemetry.ts';

const CONNECTIONS_MAX = 256;
const REQUEST_TIMEOUT_MS = 5000;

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
  const server = createServer(options, ({ url = '' }, response) => {
    handle(url, (status, body) => response.writeHead(status, headers).end(body));
  });
  server.maxConnections = CONNECTIONS_MAX;
  server.maxRequestsPerSocket = 1;
  return server;
}
