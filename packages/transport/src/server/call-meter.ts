/**
 * Counts what grpc-js buffers for a call against its connection's account: the headers, the request
 * from its first bytes, and each response until it has been sent. It uses private members of the
 * pinned version of grpc-js.
 */
import type { Http2Session, ServerHttp2Stream } from 'node:http2';
import type { Metadata, ServerInterceptingCall, ServerInterceptor } from '@grpc/grpc-js';
import type { ConnectionLimits } from '../limits.ts';
import type { Account } from './memory-budget.ts';
import { MessageReader } from './message-reader.ts';

/** The objects of an open call. */
export const CALL_BYTES: number = 8 * 1024;
const HEADER_OVERHEAD_BYTES = 128;
/** A response is held as plaintext and as TLS records. */
export const RESPONSE_COPIES: number = 2;

const UPDATES = [
  '/witan.user.v1.UserService/SetManifest',
  '/witan.user.v1.ApprovalService/Approve',
];

interface BaseCall extends Pick<ServerInterceptingCall, 'getHost'> {
  readonly stream: ServerHttp2Stream;
  readonly metadata: Metadata;
  decoder: MessageReader;
  sendMessage(message: Buffer, onSent: () => void): void;
}

/** The interceptor must be a server's first. */
export function meterCalls(
  accountOf: (session: Http2Session) => Account,
  limits: Pick<ConnectionLimits, 'messageBytesMax' | 'updateBytesMax'>,
): ServerInterceptor {
  return ({ requestStream, path }, given) => {
    const raised = UPDATES.includes(path) ? limits.updateBytesMax : undefined;
    const messageBytesMax = raised ?? limits.messageBytesMax;
    const call = given as unknown as BaseCall;
    const { session } = call.stream;
    let account = session && accountOf(session);
    let heldBytes = 0;
    const hold = (bytes: number): void => {
      heldBytes += bytes;
      account?.add(bytes);
    };
    call.stream.once('close', () => {
      hold(-heldBytes);
      account = undefined;
    });
    call.decoder = new MessageReader({ messageBytesMax, isStream: requestStream, hold });
    const send = call.sendMessage.bind(call);
    call.sendMessage = (message, onSent) => {
      const bytes = message.length * RESPONSE_COPIES;
      hold(bytes);
      send(message, () => {
        hold(-bytes);
        onSent();
      });
    };
    hold(CALL_BYTES + headerBytes(call));
    return given as ServerInterceptingCall;
  };
}

function headerBytes(call: BaseCall): number {
  // A request need not name a host.
  let bytes = (call.getHost() as string | undefined)?.length ?? 0;
  for (const [name, values] of Object.entries(call.metadata.toJSON())) {
    for (const value of values) bytes += HEADER_OVERHEAD_BYTES + name.length + value.length;
  }
  return bytes;
}
