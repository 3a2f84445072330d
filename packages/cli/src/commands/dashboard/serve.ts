/** `witan dashboard`: serves a read-only status page on the loopback interface. */
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import { once } from 'node:events';
import { CLUSTER_PAGE, PAGE_HEADERS, type PageState } from '@witan/telemetry';
import type { CommandContext } from '../../context.ts';
import { CliError, wrongOption } from '../../errors.ts';
import { trusted, type TrustOptions } from '../../trust/trust.ts';
import { surroundingsOf, type ApplicationOptions } from '../../diagnosis/applications.ts';
import { ownerKeyOf, type CallOptions } from '../../diagnosis/calls.ts';
import { stateOf } from './state.ts';

export interface DashboardOptions
  extends TrustOptions, CallOptions, Omit<ApplicationOptions, 'manifest'> {
  readonly port: string;
}

const LOOPBACK = '127.0.0.1';
/** Cache lifetime of the cluster state, which all browsers share. */
const FRESH_MS = 1_500;
/** Cache lifetime of initdata files and of the list of pods, which are expensive to read. */
const SURROUNDINGS_FRESH_MS = 10_000;

/**
 * Serves until it is interrupted.
 *
 * @throws CliError CLI_USAGE, CLI_NOTHING_TO_TRUST, CLI_PORT_TAKEN
 */
export async function dashboard(context: CommandContext, options: DashboardOptions): Promise<void> {
  const port = Number(options.port);
  if (!Number.isInteger(port) || port < 0 || port > 65_535) {
    throw wrongOption({ option: '--port', expected: '0 to 65535', found: options.port });
  }
  const openKey = ownerKeyOf(context, options);
  const surroundings = cached(SURROUNDINGS_FRESH_MS, () =>
    surroundingsOf(context, options, openKey),
  );
  // A passphrase or a wrong option is dealt with now, and not when the page is first opened.
  await openKey?.();
  await surroundings();
  const { client, pinned, expected } = await trusted(context, options);
  const server = dashboardServer(async () =>
    stateOf(client, { ...(await surroundings()), pinned, expected }),
  );
  try {
    await listen(server, port);
    const url = `http://${LOOPBACK}:${portOf(server)}/`;
    context.printer.result<'Dashboard'>({ ok: true, url }, `${url}\nCtrl-C ends it.\n`);
    if (!context.signal.aborted) await once(context.signal, 'abort');
  } finally {
    server.close();
    server.closeAllConnections();
    client.close();
  }
}

/** @throws CliError CLI_PORT_TAKEN */
async function listen(server: Server, port: number): Promise<void> {
  server.listen(port, LOOPBACK);
  try {
    await once(server, 'listening');
  } catch (cause) {
    const fields = { address: `${LOOPBACK}:${port}`, expected: 'a free port' };
    throw new CliError('CLI_PORT_TAKEN', { fields, cause });
  }
}

/** @param look fetches the cluster state */
export function dashboardServer(look: () => Promise<PageState>): Server {
  const newest = cached(FRESH_MS, look);
  const server = createServer((request, response) => {
    void answer(request, response, portOf(server), newest);
  });
  return server;
}

function cached<Value>(freshMs: number, read: () => Promise<Value>): () => Promise<Value> {
  let last: { readonly atMs: number; readonly value: Promise<Value> } | undefined;
  return () => {
    if (last === undefined || performance.now() - last.atMs > freshMs) {
      last = { atMs: performance.now(), value: read() };
    }
    return last.value;
  };
}

async function answer(
  { method, url, headers }: IncomingMessage,
  response: ServerResponse,
  port: number,
  state: () => Promise<PageState>,
): Promise<void> {
  const send = (status: number, type: string, body: string): void => {
    response.writeHead(status, { ...PAGE_HEADERS, 'content-type': `${type}; charset=utf-8` });
    response.end(method === 'HEAD' ? undefined : body);
  };
  // Check the Host header to prevent DNS rebinding.
  const hosts = [`${LOOPBACK}:${port}`, `localhost:${port}`];
  if (!hosts.includes(headers.host ?? '')) return send(403, 'text/plain', 'Unknown host.\n');
  if (method !== 'GET' && method !== 'HEAD') return send(405, 'text/plain', 'Read-only.\n');
  if (url === '/') return send(200, 'text/html', CLUSTER_PAGE);
  if (url !== '/state') return send(404, 'text/plain', 'Not found.\n');
  try {
    return send(200, 'application/json', JSON.stringify(await state()));
  } catch {
    return send(500, 'text/plain', 'The cluster could not be queried.\n');
  }
}

function portOf(server: Server): number {
  const address = server.address();
  return typeof address === 'object' && address !== null ? address.port : 0;
}
