/**
 * Admission control for workloads. It precedes TLS, because a handshake for every rejected caller
 * would use up an overloaded server. The client sends eight bytes, and the server answers with the
 * milliseconds after which to retry (4 bytes, big-endian), or with 0 to proceed.
 *
 * Nothing here is authenticated or grants anything: an attacker on the path can only delay a
 * client. Replicas, owners and released initializers start with TLS, and are never deferred.
 */
import type { Socket } from 'node:net';
import { TransportError } from '../errors.ts';

/** No TLS record starts with these bytes, so a released server closes the connection. */
export const REQUEST: Buffer = Buffer.from('witan/1?');
export const ANSWER_BYTES = 4;
/** Longest delay that a server may ask for. */
export const RETRY_AFTER_MS_MAX = 15_000;

/**
 * The client's side. Resolves when TLS may take over the socket.
 *
 * @throws TransportError PEER_OVERLOADED, ADMISSION_UNSUPPORTED
 */
export async function askAdmission(tcp: Socket): Promise<void> {
  tcp.on('error', () => undefined);
  tcp.write(REQUEST);
  const retryAfterMs = (await read(tcp, ANSWER_BYTES))?.readUInt32BE() ?? Infinity;
  // A TLS alert also reads as a larger number.
  if (retryAfterMs > RETRY_AFTER_MS_MAX) throw new TransportError('ADMISSION_UNSUPPORTED');
  if (retryAfterMs > 0) throw new TransportError('PEER_OVERLOADED', { retryAfterMs });
}

/** @returns undefined if the connection ends first */
export function read(socket: Socket, length: number): Promise<Buffer | undefined> {
  return new Promise((resolve) => {
    const finish = (bytes?: Buffer): void => {
      socket.off('readable', onReadable).off('close', onClose);
      resolve(bytes?.byteLength === length ? bytes : undefined);
    };
    const onClose = (): void => finish();
    const onReadable = (): void => {
      const bytes = socket.read(length) as Buffer | null;
      if (bytes !== null) finish(bytes);
    };
    socket.on('readable', onReadable).on('close', onClose);
  });
}
