/** The TLS handshake with a pod. It proves only that the server has the key of its certificate. */
import { once } from 'node:events';
import { isIP } from 'node:net';
import { connect, createSecureContext } from 'node:tls';
import type { DetailedPeerCertificate, SecureContext, TLSSocket } from 'node:tls';
import { Secret } from '@witan/core';
import {
  clientCertificatePem,
  loadApprovalKey,
  ownerKeyKindOf,
  POD_CERTIFICATE_PROTOCOL,
  readChain,
  spkiFingerprint,
  spkiOf,
  type Chain,
} from '@witan/keys';
import { parseAddress } from '@witan/transport';
import { ClientError } from '../errors.ts';

const HANDSHAKE_MS = 10_000;
const KEEPALIVE_MS = 30_000;
const SETTINGS = { minVersion: 'TLSv1.3', ca: '' } as const;

/** How a dialer presents itself. */
export interface ClientTls {
  readonly context: SecureContext;
  readonly fingerprint?: string;
}

/** @throws KeysError; ClientError CLIENT_PORT_CLOSED for another type of key */
export function clientTlsOf(text: Uint8Array | undefined): ClientTls {
  if (text === undefined) return { context: createSecureContext(SETTINGS) };
  const key = loadApprovalKey(new Secret(Uint8Array.from(text)));
  const found = ownerKeyKindOf(key);
  if (found !== 'p256') {
    const nextStep = 'create a key with witan owner create, and list it in witan.dev/clients';
    throw new ClientError('CLIENT_PORT_CLOSED', { expected: 'a p256 key', found, nextStep });
  }
  const pair = {
    key: key.export({ type: 'pkcs8', format: 'pem' }),
    cert: clientCertificatePem(key),
  };
  return {
    context: createSecureContext({ ...SETTINGS, ...pair }),
    fingerprint: spkiFingerprint(spkiOf(key)),
  };
}

/** Starts a full handshake; sessions are never resumed. @throws TransportError ADDRESS_MALFORMED */
export function openUnverified(address: string, { context }: ClientTls): TLSSocket {
  const { host, port } = parseAddress(address);
  // The name is only for load balancers that route by it.
  const name = isIP(host) === 0 && { servername: host };
  const options = { host, port, ...name, secureContext: context, allowHalfOpen: true };
  return connect({
    ...options,
    ALPNProtocols: [POD_CERTIFICATE_PROTOCOL],
    rejectUnauthorized: false,
  })
    .on('error', () => undefined)
    .setNoDelay()
    .setKeepAlive(true, KEEPALIVE_MS);
}

/** Waits for the handshake. @throws ClientError CLIENT_POD_UNREACHABLE, CLIENT_POD_REFUSED */
export async function chainOf(socket: TLSSocket, address: string): Promise<Chain> {
  try {
    await once(socket, 'secureConnect', { signal: AbortSignal.timeout(HANDSHAKE_MS) });
  } catch (cause) {
    throw new ClientError('CLIENT_POD_UNREACHABLE', { address }, cause);
  }
  const sent = socket.getPeerCertificate(true) as Partial<DetailedPeerCertificate> | null;
  const chain = readChain([sent?.raw, sent?.issuerCertificate?.raw]);
  if (chain !== undefined) return chain;
  throw new ClientError('CLIENT_POD_REFUSED', { found: 'no mesh certificate' });
}
