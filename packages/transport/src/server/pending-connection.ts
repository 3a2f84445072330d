/**
 * An incoming TCP connection that is still in its handshake. It has one deadline at a time: the
 * handshake timeout, or a separate timeout while it is queued.
 */
import type { Socket } from 'node:net';
import { TransportError } from '../errors.ts';
import type { Activity } from './activity.ts';
import { callerOf, type Caller } from './fair-share.ts';
import type { FrameSocket } from '../handshake/frame-socket.ts';

export class Attempt {
  readonly raw: Socket;
  /** See `addressKey`. */
  readonly key: string;
  readonly remoteAddress: string;
  readonly caller: Caller;
  readonly startedAtMs: number = performance.now();
  frames: FrameSocket | undefined;
  /** Set once the connection is established. */
  activity: Activity | undefined;
  failure: TransportError | undefined;
  state: 'handshake' | 'failed' | 'established' = 'handshake';
  /** Exempt from eviction: its handshake is being processed, or it is an attested replica. */
  isProtected = false;
  #deadline: NodeJS.Timeout | undefined;

  constructor(raw: Socket, key: string) {
    this.key = key;
    this.raw = raw;
    this.remoteAddress = `${raw.remoteAddress}:${raw.remotePort}`;
    this.caller = callerOf(raw.remoteAddress);
  }

  /** Sets the timeout, replacing any earlier one. Does nothing once the attempt is over. */
  limit(timeoutMs: number): void {
    this.over();
    if (this.raw.destroyed) return;
    this.#deadline = setTimeout(() => {
      const fields = { timeoutMs };
      this.fail(new TransportError('HANDSHAKE_DEADLINE_EXCEEDED', fields));
    }, timeoutMs);
  }

  /** Clears the timeout. */
  over(): void {
    clearTimeout(this.#deadline);
  }

  /** Fails the attempt from outside its exchange. */
  fail(error: TransportError): void {
    this.failure ??= error;
    this.frames?.fail(error);
    this.raw.destroy();
  }
}

/** The 4-tuple that identifies a TCP connection; undefined once it is closed. */
export function addressKey(socket: Socket): string | undefined {
  const { remoteAddress, remotePort, localAddress, localPort } = socket;
  if (remoteAddress === undefined || remotePort === undefined) return undefined;
  return `${remoteAddress}|${remotePort}|${localAddress}|${localPort}`;
}
