/**
 * One end of a relayed connection: a socket or an HTTP/2 stream. Node reports some aborted streams
 * as ended normally, so `pipe()` would turn a truncated stream into a shorter one. A channel
 * reports the end only if the peer really sent it.
 */
import type { Http2Stream } from 'node:http2';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { flushOnClose, keepAlive, resetOnClose, wasReset } from './socket-options.ts';

/** Receives what a channel reads. */
export interface Reader {
  /** Returns false to pause the channel until `resume` is called. */
  readonly data: (chunk: Buffer) => boolean;
  /** The peer has finished sending, and nothing is missing. */
  readonly end: () => void;
}

/** A connection with exact end-of-stream reporting. */
export interface Channel {
  /** For writing and for the `close` event. Never read from it directly. */
  readonly duplex: Duplex;
  read(reader: Reader): void;
  resume(): void;
  /** Closes the channel. Unless its sending side is complete, the peer gets a reset. */
  abort(): void;
}

/** Without an error, Node would close a stream or session with NO_ERROR. */
export const ABORTED: Error = new Error('the connection was aborted');

/** For `error` events. A `close` event always follows. */
export function ignore(): void {}

/** A connected TCP or TLS socket that allows half-open connections. */
export class SocketChannel implements Channel {
  readonly duplex: Socket;

  constructor(socket: Socket) {
    this.duplex = socket;
    resetOnClose(socket);
    keepAlive(socket);
    socket.on('error', ignore).on('finish', () => flushOnClose(socket));
  }

  read(reader: Reader): void {
    const socket = this.duplex;
    const onEnd = (): void => (wasReset(socket) ? this.abort() : reader.end());
    if (socket.readableEnded) return onEnd();
    socket.on('end', onEnd).on('data', (chunk: Buffer) => {
      if (!reader.data(chunk)) socket.pause();
    });
    socket.resume();
  }

  resume(): void {
    this.duplex.resume();
  }

  abort(): void {
    this.duplex.destroy();
  }
}

/**
 * An HTTP/2 stream; create the channel together with the stream. It replaces the stream's `push`
 * method, because END_STREAM differs from a reset only at the moment of that call: for a reset,
 * Node closes the stream first. Data therefore also bypasses the stream's read buffer.
 */
export class StreamChannel implements Channel {
  readonly duplex: Http2Stream;
  #reader: Reader | undefined;
  /** What arrived before `read` was called; null is the end. Flow control limits its size. */
  #early: (Buffer | null)[] | undefined;

  constructor(stream: Http2Stream) {
    this.duplex = stream;
    const push = stream.push.bind(stream);
    stream.push = (chunk: Buffer | null): boolean => {
      if (chunk !== null) return this.#deliver(chunk);
      if (!stream.closed && !stream.destroyed) this.#deliver(null);
      return push(null);
    };
    stream.on('error', ignore);
  }

  read(reader: Reader): void {
    this.#reader = reader;
    for (const chunk of this.#early ?? []) this.#deliver(chunk);
    this.#early = undefined;
    this.duplex.resume();
    this.resume();
  }

  resume(): void {
    if (!this.duplex.destroyed) this.duplex._read(0);
  }

  abort(): void {
    // Not `close(code)`, which sends END_STREAM before the reset.
    this.duplex.destroy(ABORTED);
  }

  #deliver(chunk: Buffer | null): boolean {
    if (this.#reader === undefined) (this.#early ??= []).push(chunk);
    else if (chunk === null) this.#reader.end();
    else return this.#reader.data(chunk);
    return false;
  }
}
