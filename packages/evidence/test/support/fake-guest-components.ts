/**
 * The guest components' REST service on a port of its own, as its sources behave: what it takes,
 * what it refuses and how it writes evidence (guest-components, api-server-rest and attester).
 */
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';

/** What the attestation agent answers: the text of its evidence, or why there is none. */
export type Agent = (reportData: Uint8Array) => string | { readonly refuses: string };

export interface FakeGuestComponents {
  readonly port: number;
  /** Requests in the order of their coming. */
  readonly log: readonly string[];
  readonly close: () => Promise<void>;
}

export interface ServiceKnobs {
  /** The value of agent.guest_components_rest_api. Default `attestation`. */
  readonly feature?: 'resource' | 'attestation' | 'all';
  /** Before May 2026 `encoding` was ignored, and the text itself was the runtime data. */
  readonly isOld?: boolean;
}

export async function serveGuestComponents(
  agent: Agent,
  knobs: ServiceKnobs = {},
): Promise<FakeGuestComponents> {
  const log: string[] = [];
  const server = createServer((request, response) => {
    log.push(request.url ?? '');
    const [status, body] = answer(agent, knobs, request);
    end(response, status, body);
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  return {
    port: (server.address() as AddressInfo).port,
    log,
    close: async () => {
      server.closeAllConnections();
      await new Promise((resolve) => server.close(resolve));
    },
  };
}

function answer(
  agent: Agent,
  { feature = 'attestation', isOld = false }: ServiceKnobs,
  request: IncomingMessage,
): readonly [number, string] {
  const url = new URL(request.url ?? '', 'http://localhost');
  if (request.method !== 'GET' || url.pathname !== '/aa/evidence') return [404, 'URL NOT FOUND'];
  if (feature === 'resource') return [404, 'Attestation Feature Not Enabled'];
  const text = url.searchParams.get('runtime_data');
  if (text === null) return [400, 'BAD REQUEST'];
  const isEncoded = !isOld && url.searchParams.get('encoding') === 'base64';
  if (isEncoded && !/^[\w-]*$/.test(text)) return [400, 'BAD REQUEST'];
  const runtimeData = Buffer.from(text, isEncoded ? 'base64url' : 'utf8');
  if (runtimeData.byteLength > 64) {
    return [500, 'SNP Attester: Report data must be no more than 64 bytes'];
  }
  const padded = new Uint8Array(64);
  padded.set(runtimeData);
  const evidence = agent(padded);
  return typeof evidence === 'string' ? [200, evidence] : [500, evidence.refuses];
}

function end(response: ServerResponse, status: number, body: string): void {
  response.writeHead(status, { 'Content-Type': 'application/octet-stream' });
  response.end(body);
}
