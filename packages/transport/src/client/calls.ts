/**
 * Calls over an established connection. Messages pass through grpc-js as bytes, and its errors are
 * converted in one place.
 */
import { Metadata, type Client, type ClientDuplexStream } from '@grpc/grpc-js';
import {
  create,
  fromBinary,
  toBinary,
  type DescMessage,
  type DescMethod,
  type MessageInitShape,
  type MessageShape,
} from '@bufbuild/protobuf';
import { CALL_OVER, untilAborted } from '../abortable.ts';
import { fromWireError } from '../call-errors.ts';
import { TransportError } from '../errors.ts';

/** Options of one call. */
export interface CallOptions {
  /** Sent to the server as the call's deadline; absent means none. */
  readonly timeoutMs?: number;
  readonly signal?: AbortSignal;
}

/**
 * The responses of a running stream. Iterate it once, to the end; leaving the loop early cancels
 * the call. A failed call throws RemoteError or TransportError out of the loop.
 */
export interface ResponseStream<Message> extends AsyncIterable<Message> {
  cancel(): void;
}

/** The connection state that a call needs. */
export interface CallChannel {
  readonly client: Client;
  /** Whether the connection has ended. */
  readonly ended: () => boolean;
  /** Registers a running call. Call the returned function once when the call ends. */
  readonly begin: () => () => void;
}

/** @throws RemoteError, TransportError */
export function callUnary<Input extends DescMessage, Output extends DescMessage>(
  channel: CallChannel,
  method: DescMethod & { readonly input: Input; readonly output: Output },
  request: MessageInitShape<Input>,
  options: CallOptions,
): Promise<MessageShape<Output>> {
  const { signal } = options;
  return new Promise((resolve, reject) => {
    if (signal?.aborted === true) {
      reject(new TransportError('CALL_CANCELLED', 'call was cancelled locally'));
      return;
    }
    const message = encode(method.input, request);
    const over = channel.begin();
    const onAbort = (): void => call.cancel();
    const call = channel.client.makeUnaryRequest<Buffer, Buffer>(
      pathOf(method),
      asIs,
      asIs,
      message,
      new Metadata(),
      deadlineOf(options),
      (error, response) => {
        over();
        signal?.removeEventListener('abort', onAbort);
        try {
          if (error !== null) throw error;
          resolve(decode(method.output, response));
        } catch (caught) {
          const cancelledHere = signal?.aborted === true;
          reject(fromWireError(caught, { cancelledHere, connectionEnded: channel.ended() }));
        }
      },
    );
    signal?.addEventListener('abort', onAbort, { once: true });
  });
}

/**
 * Calls a method that does not exist, which any gRPC server rejects without queueing. This replaces
 * an HTTP/2 PING, which grpc-js cannot send on demand.
 */
export function callNothing(channel: CallChannel): Promise<void> {
  return new Promise((resolve) => {
    const over = channel.begin();
    channel.client.makeUnaryRequest('/witan.Ping/Ping', asIs, asIs, Buffer.alloc(0), () => {
      over();
      resolve();
    });
  });
}

/** Locally known causes of a stream's failure. */
interface CallState {
  cancelledHere: boolean;
  /** The error that grpc-js reported. */
  failure: unknown;
  /** Error thrown by the caller's request iterable; rethrown unchanged. */
  sourceFailure: { readonly error: unknown } | undefined;
}

/** Starts a streaming call immediately. */
export function callStream<Input extends DescMessage, Output extends DescMessage>(
  channel: CallChannel,
  method: DescMethod & { readonly input: Input; readonly output: Output },
  requests: AsyncIterable<MessageInitShape<Input>>,
  options: CallOptions,
): ResponseStream<MessageShape<Output>> {
  const { signal } = options;
  // On the wire a one-message stream equals a single message, so a bidirectional call serves every
  // kind of stream.
  const call = channel.client.makeBidiStreamRequest<Buffer, Buffer>(
    pathOf(method),
    asIs,
    asIs,
    new Metadata(),
    deadlineOf(options),
  );
  const finish = channel.begin();
  const over = new AbortController();
  const state: CallState = { cancelledHere: false, failure: undefined, sourceFailure: undefined };
  const cancel = (): void => {
    state.cancelledHere = true;
    call.cancel();
  };
  call.on('error', (error) => {
    state.failure ??= error;
  });
  call.once('status', () => {
    signal?.removeEventListener('abort', cancel);
    over.abort(CALL_OVER);
    finish();
  });
  signal?.addEventListener('abort', cancel, { once: true });
  if (signal?.aborted === true) cancel();
  const failWith = (error: unknown): void => {
    state.sourceFailure = { error };
    call.cancel();
  };
  // Before the first read, grpc-js buffers without limit. This read turns on backpressure at its
  // stream buffer of 16 messages.
  call.read(0);
  void pump(call, requests, (init) => encode(method.input, init), over.signal).catch(failWith);
  const fail = (error: unknown): never => {
    if (state.sourceFailure !== undefined) throw state.sourceFailure.error;
    const { cancelledHere } = state;
    throw fromWireError(error, { cancelledHere, connectionEnded: channel.ended() });
  };
  async function* responses(): AsyncGenerator<MessageShape<Output>, void, undefined> {
    let finished = false;
    try {
      for await (const bytes of call.iterator({ destroyOnReturn: false })) {
        yield decode(method.output, bytes as Buffer);
      }
      finished = true;
      if (state.failure !== undefined) fail(state.failure);
    } catch (error) {
      fail(state.failure ?? error);
    } finally {
      if (!finished) call.cancel();
    }
  }
  return { cancel, [Symbol.asyncIterator]: responses };
}

/** Writes requests with backpressure until they run out or the call ends. */
async function pump<Init>(
  call: ClientDuplexStream<Buffer, Buffer>,
  requests: AsyncIterable<Init>,
  encodeOne: (init: Init) => Buffer,
  over: AbortSignal,
): Promise<void> {
  const iterator = requests[Symbol.asyncIterator]();
  try {
    for (;;) {
      const next = await untilAborted(iterator.next(), over, () => CALL_OVER);
      if (next.done === true) break;
      if (!call.write(encodeOne(next.value))) {
        const drained = new Promise<void>((resolve) => call.once('drain', resolve));
        await untilAborted(drained, over, () => CALL_OVER);
      }
    }
    call.end();
  } catch (error) {
    // Not awaited: a generator that is blocked on something else would never return.
    iterator.return?.().catch(() => undefined);
    if (!over.aborted) throw error;
  }
}

function pathOf(method: DescMethod): string {
  return `/${method.parent.typeName}/${method.name}`;
}

function deadlineOf({ timeoutMs }: CallOptions): { readonly deadline?: Date } {
  return timeoutMs === undefined ? {} : { deadline: new Date(Date.now() + timeoutMs) };
}

function asIs(bytes: Buffer): Buffer {
  return bytes;
}

function encode<Schema extends DescMessage>(
  schema: Schema,
  init: MessageInitShape<Schema>,
): Buffer {
  const bytes = toBinary(schema, create(schema, init));
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

function decode<Schema extends DescMessage>(
  schema: Schema,
  bytes: Buffer | undefined,
): MessageShape<Schema> {
  try {
    if (bytes === undefined) throw new TypeError('no message');
    return fromBinary(schema, bytes);
  } catch (cause) {
    throw new TransportError('RESPONSE_MALFORMED', 'response is malformed', {}, cause);
  }
}
