/**
 * One end of a relayed connection: a socket or an HTTP/2 stream. Node reports some aborted streams
 * as ended normally, so `pipe()` would turn a truncated stream into a shorter one. A channel
 * reports the end only if the peer really sent it.
 */
import type { Http2Stream } from 'node:http2';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import type { Account } from '@witan/transport';
import { costOf } from '../../shared/buffers.ts';
import { flushOnClose, keepAlive, resetOnClose, wasReset } from './socket-options.ts';
import { ignore } from '../ignore.ts';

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
  /** Counts what arrives before `read`, which then closes the account. */
  countEarly(account: Account): void;
  read(reader: Reader): void;
  resume(): void;
  /** Closes the channel. Unless its sending side is complete, the peer gets a reset. */
  abort(): void;
}

/** Without an error, Node would close a stream or session with NO_ERROR. */
export const ABORTED: Error = new Error('the connection was aborted');

/**
 * Passes data to the reader directly, and keeps what arrives before there is one. Channels replace
 * their stream's `push` method with it, so that nothing waits uncounted in Node's read buffer.
 */
class Inbox {
  #reader: Reader | undefined;
  /** Null is the end. */
  #early: (Buffer | null)[] | undefined;
  #account: Account | undefined;

  countEarly(account: Account): void {
    this.#account = account;
    for (const chunk of this.#early ?? []) if (chunk !== null) account.add(costOf(chunk));
  }

  open(reader: Reader): void {
    this.#reader = reader;
    this.#account?.close();
    this.#account = undefined;
    for (const chunk of this.#early ?? []) this.deliver(chunk);
    this.#early = undefined;
  }

  /** Returns false if the stream has to stop reading. */
  deliver(chunk: Buffer | null): boolean {
    if (this.#reader === undefined) {
      (this.#early ??= []).push(chunk);
      if (chunk !== null) this.#account?.add(costOf(chunk));
    } else if (chunk === null) this.#reader.end();
    else return this.#reader.data(chunk);
    return false;
  }
}

/** A connected TCP or TLS socket that allows half-open connections. */
export class SocketChannel implements Channel {
  readonly duplex: Socket;
  readonly #inbox = new Inbox();
  #hasEnded = false;

  constructor(socket: Socket) {
    this.duplex = socket;
    resetOnClose(socket);
    keepAlive(socket);
    socket.on('error', ignore).on('finish', () => flushOnClose(socket));
    while (socket.readableLength > 0) this.#inbox.deliver(socket.read() as Buffer);
    const push = socket.push.bind(socket);
    socket.push = (chunk: Buffer | null): boolean => {
      if (chunk !== null) return this.#inbox.deliver(chunk);
      this.#hasEnded = true;
      return push(null);
    };
  }

  countEarly(account: Account): void {
    this.#inbox.countEarly(account);
  }

  read(reader: Reader): void {
    const socket = this.duplex;
    this.#inbox.open(reader);
    const onEnd = (): void => (wasReset(socket) ? this.abort() : reader.end());
    if (socket.readableEnded) return onEnd();
    socket.on('end', onEnd).resume();
    this.resume();
  }

  resume(): void {
    const socket = this.duplex;
    if (!socket.destroyed && !socket.readableEnded && !this.#hasEnded) socket._read(0);
  }

  abort(): void {
    this.duplex.destroy();
  }
}

/**
 * An HTTP/2 stream; create the channel together with the stream. END_STREAM differs from a reset
 * only at the moment when `push` is called: for a reset, Node closes the stream first.
 */
export class StreamChannel implements Channel {
  readonly duplex: Http2Stream;
  readonly #inbox = new Inbox();

  /** @param mayReceive data that arrives while it returns false resets the stream */
  constructor(stream: Http2Stream, mayReceive: () => boolean = () => true) {
    this.duplex = stream;
    const push = stream.push.bind(stream);
    stream.push = (chunk: Buffer | null): boolean => {
      if (chunk === null) {
        if (!stream.closed && !stream.destroyed) this.#inbox.deliver(null);
        return push(null);
      }
      if (mayReceive()) return this.#inbox.deliver(chunk);
      this.abort();
      return false;
    };
    stream.on('error', ignore);
  }

  countEarly(account: Account): void {
    this.#inbox.countEarly(account);
  }

  read(reader: Reader): void {
    this.#inbox.open(reader);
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
}
