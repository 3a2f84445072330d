/**
 * Node parses all HTTP/1 requests that arrive in one read, thousands of them, and queues a response
 * for each, which the client need never fetch (I10). No client of these ports pipelines requests.
 */
import type { RequestListener, Server } from 'node:http';
import type { Socket } from 'node:net';
import { Server as TlsServer } from 'node:tls';

/** The parser cannot be stopped within a chunk. This holds about 50 requests. */
const SLICE_BYTES = 1024;

/** Serves requests, and closes a connection that sends one before the last has been answered. */
export function serveWithoutPipelining(server: Server, listener: RequestListener): void {
  const serve =
    (handle: RequestListener): RequestListener =>
    (request, response) => {
      // A queued response has no socket yet.
      if (response.socket === null) request.socket.destroy();
      else handle(request, response);
    };
  server.on('request', serve(listener));
  server.on(
    'checkExpectation',
    serve((_request, response) => void response.writeHead(417).end()),
  );
  // Node would answer a request without a host by itself, and queue that response.
  Object.assign(server, { requireHostHeader: false });
  server.on(server instanceof TlsServer ? 'secureConnection' : 'connection', feedInSlices);
}

function feedInSlices(socket: Socket): void {
  const push = socket.push.bind(socket);
  socket.push = (chunk: Buffer | null): boolean => {
    if (chunk === null) return push(null);
    let hasRoom = true;
    for (let at = 0; at < chunk.length && !socket.destroyed; at += SLICE_BYTES) {
      hasRoom = push(chunk.subarray(at, at + SLICE_BYTES));
    }
    return hasRoom;
  };
  // With a listener, the parser reads from the stream instead of directly from the kernel.
  socket.on('data', () => undefined);
}
