/**
 * Raises the HTTP/2 receive windows for a replica. The default of 64 KiB per round trip is too slow
 * between regions. grpc-js has no server option for it, so this uses a private member of its calls.
 */
import type { ServerHttp2Stream } from 'node:http2';
import type { ServerInterceptingCall, ServerInterceptor } from '@grpc/grpc-js';
import { REPLICA_WINDOW_BYTES } from '../limits.ts';

/** The interceptor must be the first of a server that has one connection. */
export function raiseWindows(): ServerInterceptor {
  let isRaised = false;
  return (_method, call) => {
    const { session } = (call as unknown as { readonly stream: ServerHttp2Stream }).stream;
    if (!isRaised && session?.destroyed === false) {
      isRaised = true;
      session.settings({ initialWindowSize: REPLICA_WINDOW_BYTES });
      // One busy stream must leave room for heartbeats.
      session.setLocalWindowSize(2 * REPLICA_WINDOW_BYTES);
    }
    return call as ServerInterceptingCall;
  };
}
