/**
 * Reads and writes frames on a TLS socket. The first failure (peer closed, timeout, malformed
 * frame) rejects every pending operation.
 *
 * Data moves to the parser as it arrives, up to the size of a whole exchange. The socket's own
 * buffer would keep an object for every TLS record, however short.
 * Every write is awaited until its callback, because Node aborts the process
 * (`is_write_in_progress`) if a write is in flight when HTTP/2 takes over the socket. A peer that
 * does not read runs into the deadline, which destroys the socket.
 */
import type { TLSSocket } from 'node:tls';
import { TransportError } from '../errors.ts';
import { FrameParser, encodeFrame, type Frame, type FrameLimits } from './frames.ts';
import { decodeVerdict, encodeVerdict, type Verdict } from './verdict.ts';

/** Time that a rejected peer has to read the verdict before the socket is destroyed. */
const LINGER_MS = 500;
/** What may follow the largest frame before that is read: a verdict, and the first requests. */
const AHEAD_BYTES_MAX = 512 * 1024;

export class FrameSocket {
  readonly limits: FrameLimits;
  readonly #socket: TLSSocket;
  readonly #parser: FrameParser;
  readonly #failed: PromiseWithResolvers<never> = Promise.withResolvers<never>();
  readonly #aborted = new AbortController();
  readonly #onReceived: (bytes: number) => void;
  readonly #onReadable = (): void => {
    this.#pull();
    this.#wake();
  };
  readonly #onEnd = (): void => this.#peerClosed(undefined);
  readonly #onClose = (): void => this.#peerClosed(undefined);
  readonly #onError = (cause: unknown): void => this.#peerClosed(cause);
  #waiter: (() => void) | undefined;
  #failure: TransportError | undefined;

  /** @param onReceived is told the size of each chunk */
  constructor(
    socket: TLSSocket,
    limits: FrameLimits,
    onReceived: (bytes: number) => void = () => undefined,
  ) {
    this.#onReceived = onReceived;
    this.limits = limits;
    this.#socket = socket;
    this.#parser = new FrameParser(limits);
    this.#failed.promise.catch(() => undefined);
    socket.on('error', this.#onError);
    socket.on('end', this.#onEnd);
    socket.on('close', this.#onClose);
    socket.on('readable', this.#onReadable);
    if (socket.destroyed) this.#peerClosed(undefined);
  }

  /** Aborted when the exchange fails, to cancel work that is no longer needed. */
  get signal(): AbortSignal {
    return this.#aborted.signal;
  }

  /** Rejects all pending and future operations with the first failure. */
  fail(error: TransportError): void {
    if (this.#failure !== undefined) return;
    this.#failure = error;
    // Reject before aborting: operations cancelled by the signal would report a vaguer error.
    this.#failed.reject(error);
    this.#aborted.abort();
  }

  /** The value of a step, unless the exchange fails first. */
  guard<Value>(step: Promise<Value>): Promise<Value> {
    return Promise.race([step, this.#failed.promise]);
  }

  /** @throws TransportError an error of FrameParser, PEER_CLOSED, or the failure of the exchange */
  async read(): Promise<Frame> {
    for (;;) {
      if (this.#failure !== undefined) throw this.#failure;
      const frame = this.#parser.next();
      if (frame !== undefined) return frame;
      if (this.#pull()) continue;
      const { promise, resolve } = Promise.withResolvers<void>();
      this.#waiter = resolve;
      await this.guard(promise);
    }
  }

  /** Number of bytes received but not yet consumed by a frame. */
  pendingBytes(): number {
    this.#pull();
    return this.#parser.pendingBytes;
  }

  /** Settles when the bytes have left this process. */
  write(frame: Frame): Promise<void> {
    return this.guard(
      new Promise((resolve, reject) => {
        this.#socket.write(encodeFrame(frame), (error) => {
          if (error === undefined || error === null) resolve();
          else reject(new TransportError('PEER_CLOSED', 'connection broke', {}, error));
        });
      }),
    );
  }

  /** Releases the socket and pushes back any bytes read beyond the last frame. */
  release(): void {
    if (this.#failure !== undefined) throw this.#failure;
    this.#detach();
    const rest = this.#parser.takeRest();
    if (rest.byteLength > 0) this.#socket.unshift(rest);
  }

  /** Closes the connection, first sending the verdict if there is one. */
  end(error: TransportError, verdict: Verdict | undefined): void {
    this.fail(error);
    const socket = this.#socket;
    this.#detach();
    socket.on('error', () => undefined);
    if (verdict === undefined || socket.destroyed || !socket.writable) {
      socket.destroy();
      return;
    }
    socket.end(encodeFrame({ type: 'verdict', payload: encodeVerdict(verdict) }));
    // Closing with unread data would send a TCP reset, which could discard the verdict.
    socket.resume();
    const timer = setTimeout(() => socket.destroy(), LINGER_MS);
    socket.once('close', () => clearTimeout(timer));
  }

  #detach(): void {
    this.#socket.off('readable', this.#onReadable);
    this.#socket.off('end', this.#onEnd);
    this.#socket.off('close', this.#onClose);
    this.#socket.off('error', this.#onError);
  }

  /** Moves buffered socket data to the parser. @returns whether there was any */
  #pull(): boolean {
    const chunk = this.#socket.read() as Uint8Array | null;
    if (chunk === null) return false;
    if (this.#failure !== undefined) return true;
    this.#parser.push(chunk);
    this.#onReceived(chunk.byteLength);
    if (this.#parser.pendingBytes > this.limits.evidenceBytesMax + AHEAD_BYTES_MAX) {
      this.fail(new TransportError('APPLICATION_DATA_EARLY'));
    }
    return true;
  }

  #wake(): void {
    const waiter = this.#waiter;
    this.#waiter = undefined;
    waiter?.();
  }

  #peerClosed(cause: unknown): void {
    this.fail(
      this.#lastWords() ??
        new TransportError('PEER_CLOSED', 'peer closed the connection', {}, cause),
    );
  }

  /** Returns an unread rejection that arrived just before the connection closed. */
  #lastWords(): TransportError | undefined {
    try {
      for (let frame = this.#parser.next(); frame !== undefined; frame = this.#parser.next()) {
        if (frame.type === 'verdict') return refusalOf(frame);
      }
    } catch {
      // Ignore malformed trailing data and report the closed connection.
    }
    return undefined;
  }
}

/** The peer's rejection, unless the VERDICT accepts. @throws TransportError VERDICT_MALFORMED */
export function refusalOf(frame: Frame): TransportError | undefined {
  const verdict = decodeVerdict(frame.payload);
  if (verdict === 'accepted') return undefined;
  return new TransportError('PEER_REFUSED', 'peer rejected the connection', { verdict });
}
