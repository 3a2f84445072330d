/** Serves DNS over UDP and TCP to the pod's own programs. */
import { createSocket, type Socket as UdpSocket } from 'node:dgram';
import { createServer, type Server, type Socket } from 'node:net';
import { accountOf, writeCounted } from '../shared/buffers.ts';
import type { Family } from './addresses.ts';
import { respond, type Answerer } from './dns-message.ts';

const UDP_BYTES_MAX = 512;
/** Responses that wait for the kernel. Further queries are dropped. */
const UDP_QUEUE_MAX = 256;
const TCP_BYTES_MAX = 0xffff;
const TCP_CONNECTIONS_MAX = 256;
const TCP_IDLE_MS = 10_000;

/** Creates an unbound socket. */
export function createUdpResolver(answer: Answerer, family: Family): UdpSocket {
  let isOpen = true;
  const socket: UdpSocket = createSocket(`udp${family}`, (query, { address, port }) => {
    if (socket.getSendQueueCount() >= UDP_QUEUE_MAX) return;
    respond(query, answer, UDP_BYTES_MAX, (response) => {
      // If the response is lost, the client asks again.
      if (isOpen && port !== 0) socket.send(response, port, address, () => undefined);
    });
  }).once('close', () => (isOpen = false));
  return socket;
}

/** Creates a server that is not listening yet. */
export function createTcpResolver(answer: Answerer): Server {
  const server = createServer({ noDelay: true }, (socket) => {
    socket.on('error', () => undefined).setTimeout(TCP_IDLE_MS, () => socket.destroy());
    serve(socket, answer);
  });
  server.maxConnections = TCP_CONNECTIONS_MAX;
  return server;
}

/** Each message is preceded by its length in two bytes. */
function serve(socket: Socket, answer: Answerer): void {
  const account = accountOf(socket, 'DNS clients');
  let pending: Buffer = Buffer.alloc(0);
  let heldBytes = 0;
  const send = (response: Buffer): void => {
    const length = Buffer.of(response.length >> 8, response.length);
    if (socket.writable) writeCounted(socket, Buffer.concat([length, response]), account);
  };
  socket.on('data', (chunk: Buffer) => {
    pending = Buffer.concat([pending, chunk]);
    while (pending.length >= 2 && pending.length >= 2 + pending.readUInt16BE(0)) {
      const end = 2 + pending.readUInt16BE(0);
      const isQuery = respond(pending.subarray(2, end), answer, TCP_BYTES_MAX, send);
      if (!isQuery || socket.destroyed) return void socket.destroy();
      pending = pending.subarray(end);
    }
    account.add(pending.buffer.byteLength - heldBytes);
    heldBytes = pending.buffer.byteLength;
  });
}
