/** A caller that completes the attested handshake, and then writes HTTP/2 as it likes. */
import { once } from 'node:events';
import {
  connect as connectHttp2,
  type ClientHttp2Session,
  type ClientHttp2Stream,
} from 'node:http2';
import { connect as connectTcp, type Socket } from 'node:net';
import { connect as connectTls, type TLSSocket } from 'node:tls';
import { createIncarnationIdentity, systemClock } from '@witan/keys';
import { SERVER_LIMITS, type ChannelProver } from '@witan/transport';
import { clientTlsOptions } from '../../packages/transport/src/handshake/danger-tls.ts';
import { exchange } from '../../packages/transport/src/handshake/exchange.ts';
import { FrameSocket } from '../../packages/transport/src/handshake/frame-socket.ts';

const { tlsKeyPem, tlsCertificatePem, spkiDer } = createIncarnationIdentity();
const identity = { privateKeyPem: tlsKeyPem, certificatePem: tlsCertificatePem, spkiDer };
const verifier = {
  verify: () => Promise.resolve({ ok: true as const, claims: undefined, validUntilMs: Infinity }),
};

export function ignore(): void {}

/** Connects to a loopback address from another one, so that the server sees a separate caller. */
export function connectFrom(source: number, address: string): Socket {
  const { hostname: host, port } = new URL(`tcp://${address}`);
  return connectTcp({ host, port: Number(port), localAddress: `127.0.1.${source}` }).on(
    'error',
    ignore,
  );
}

/** Completes TLS and nothing more. */
export async function secured(tcp: Socket): Promise<TLSSocket> {
  await once(tcp, 'connect');
  const socket = connectTls(clientTlsOptions(identity, tcp)).on('error', ignore);
  await once(socket, 'secureConnect');
  return socket;
}

/** @param prover makes the caller a workload */
export async function openSession(
  tcp: Socket,
  prover?: ChannelProver,
): Promise<ClientHttp2Session> {
  const socket = await secured(tcp);
  const frames = new FrameSocket(socket, SERVER_LIMITS);
  await exchange(socket, frames, {
    side: 'client',
    role: prover === undefined ? 'client' : 'initializer',
    identity,
    clock: systemClock,
    prover,
    clusterId: undefined,
    verifiableTypes: [],
    admit: () => ({ kind: 'must-prove', role: 'replica', verifier }),
  });
  frames.release();
  const options = { createConnection: () => socket, maxSessionMemory: 1024 };
  return connectHttp2('http://replica', options).on('error', ignore);
}

/** Adds the prefix of a gRPC message. */
export function framed(message: Uint8Array, isCompressed: boolean = false): Buffer {
  const prefix = Buffer.of(Number(isCompressed), 0, 0, 0, 0);
  prefix.writeUInt32BE(message.length, 1);
  return Buffer.concat([prefix, message]);
}

/** Starts a call. The caller writes the request. */
export function startCall(session: ClientHttp2Session, path: string): ClientHttp2Stream {
  const headers = { 'content-type': 'application/grpc', 'grpc-encoding': 'gzip', te: 'trailers' };
  return session.request({ ':method': 'POST', ':path': path, ...headers }).on('error', ignore);
}

/** Resolves with the gRPC status, or undefined if the connection was closed. */
export function statusOf(call: ClientHttp2Stream): Promise<number | undefined> {
  return new Promise((resolve) => {
    const onHeaders = (headers: Record<string, unknown>): void => {
      if ('grpc-status' in headers) resolve(Number(headers['grpc-status']));
    };
    call.on('response', onHeaders).on('trailers', onHeaders);
    call.on('close', () => resolve(undefined)).resume();
  });
}
