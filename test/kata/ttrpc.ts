/**
 * Unary ttrpc calls over a Unix socket, the protocol of Kata's shim and agent. Payloads stay
 * encoded. This file has no dependencies, because it also runs in guests.
 */
import { once } from 'node:events';
import { connect, createServer, type Server, type Socket } from 'node:net';

/** A request. */
export interface Call {
  readonly service: string;
  readonly method: string;
  readonly payload: Uint8Array;
  /** Default: 0, which means none. */
  readonly timeoutNs?: number;
}

/** A response. `code` is a gRPC status code. */
export interface Reply {
  readonly code: number;
  readonly message: string;
  readonly payload: Uint8Array;
}

/** A connection to a server. After it has closed, calls return the code UNAVAILABLE. */
export interface Connection {
  readonly call: (call: Call) => Promise<Reply>;
  readonly close: () => void;
}

type Fields = ReadonlyMap<number, Buffer | number>;

const HEADER_BYTES = 10;
const [REQUEST, RESPONSE] = [1, 2];
const INTERNAL = 13;
const CLOSED: Reply = { code: 14, message: 'the connection closed', payload: new Uint8Array() };

/** Reads a protobuf message that has only integers and length-delimited fields. */
export function fieldsOf(bytes: Uint8Array): Fields {
  let at = 0;
  const integer = (): number => {
    const byte = bytes[at++] ?? 0;
    return byte < 128 ? byte : byte - 128 + 128 * integer();
  };
  const fields = new Map<number, Buffer | number>();
  while (at < bytes.length) {
    const [tag, value] = [integer(), integer()];
    fields.set(tag >> 3, tag % 8 === 0 ? value : Buffer.from(bytes.subarray(at, (at += value))));
  }
  return fields;
}

/** A length-delimited field; empty if it is absent. */
export function bytesOf(fields: Fields, number: number): Buffer {
  const value = fields.get(number);
  return typeof value === 'object' ? value : Buffer.alloc(0);
}

function varint(value: number): number[] {
  return value < 128 ? [value] : [(value % 128) + 128, ...varint(Math.floor(value / 128))];
}

/** Encodes the values as the fields 1, 2 and so on. */
export function encode(...values: readonly (Uint8Array | string | number)[]): Buffer {
  const parts = values.flatMap((value, index) => {
    const tag = (index + 1) * 8;
    if (typeof value === 'number') return [Buffer.from([tag, ...varint(value)])];
    const bytes = Buffer.from(value);
    return [Buffer.from([tag + 2, ...varint(bytes.length)]), bytes];
  });
  return Buffer.concat(parts);
}

function send(socket: Socket, stream: number, type: number, body: Buffer): void {
  const header = Buffer.alloc(HEADER_BYTES);
  header.writeUInt32BE(body.length);
  header.writeUInt32BE(stream, 4);
  header[8] = type;
  socket.write(Buffer.concat([header, body]));
}

function receive(socket: Socket, onFrame: (stream: number, fields: Fields) => void): void {
  let pending = Buffer.alloc(0);
  socket.on('error', () => undefined);
  socket.on('data', (data: Buffer) => {
    pending = Buffer.concat([pending, data]);
    while (pending.length >= HEADER_BYTES) {
      const end = HEADER_BYTES + pending.readUInt32BE(0);
      if (pending.length < end) break;
      onFrame(pending.readUInt32BE(4), fieldsOf(pending.subarray(HEADER_BYTES, end)));
      pending = pending.subarray(end);
    }
  });
}

/** Rejects if nothing listens at the path. */
export async function dial(
  target: string | { readonly host: string; readonly port: number },
): Promise<Connection> {
  const socket = connect(
    typeof target === 'string' ? { path: target } : { ...target, noDelay: true },
  );
  await once(socket, 'connect');
  const waiting = new Map<number, (reply: Reply) => void>();
  let stream = -1;
  receive(socket, (id, fields) => {
    const status = fieldsOf(bytesOf(fields, 1));
    const message = bytesOf(status, 2).toString();
    waiting.get(id)?.({ code: Number(status.get(1) ?? 0), message, payload: bytesOf(fields, 2) });
    waiting.delete(id);
  });
  socket.on('close', () => waiting.forEach((resolve) => resolve(CLOSED)));
  return {
    close: () => socket.destroy(),
    call: async ({ service, method, payload, timeoutNs = 0 }) => {
      if (socket.destroyed) return CLOSED;
      stream += 2;
      send(socket, stream, REQUEST, encode(service, method, payload, timeoutNs));
      return await new Promise((resolve) => waiting.set(stream, resolve));
    },
  };
}

/** @param handle returns the response's payload or a whole reply; a rejection becomes INTERNAL */
export function serve(path: string, handle: (call: Call) => Promise<Uint8Array | Reply>): Server {
  const answer = async (socket: Socket, stream: number, fields: Fields): Promise<void> => {
    const [service, method] = [bytesOf(fields, 1).toString(), bytesOf(fields, 2).toString()];
    const timeoutNs = Number(fields.get(4) ?? 0);
    const result = await handle({ service, method, payload: bytesOf(fields, 3), timeoutNs }).catch(
      (error: unknown) => ({ ...CLOSED, code: INTERNAL, message: String(error) }),
    );
    const reply = 'code' in result ? result : { code: 0, message: '', payload: result };
    send(socket, stream, RESPONSE, encode(encode(reply.code, reply.message), reply.payload));
  };
  return createServer((socket) => {
    receive(socket, (stream, fields) => void answer(socket, stream, fields));
  }).listen(path);
}
