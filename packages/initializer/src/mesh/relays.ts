/** Copies bytes between applications and peers, within fixed limits on memory (I10). */
import type { Duplex } from 'node:stream';
import { countBuffer } from './buffer-collector.ts';
import type { Channel, Reader } from './channel.ts';
import { OUTSIDE, type Denial, type Edge, type EdgeCounters, type Telemetry } from './telemetry.ts';

/** Limits for all connections of a pod together. */
export interface RelayLimits {
  /** Established connections, and those that are being set up. */
  readonly connections: number;
  /** Bytes that wait for slow receivers. Above it, connections are reset. */
  readonly bufferedBytes: number;
}

export const RELAY_LIMITS: RelayLimits = { connections: 16_384, bufferedBytes: 128 * 1024 * 1024 };
const SWEEP_INTERVAL_MS = 100;
const BULK_BYTES = 8 * 1024;
/** A sender is paused when this much waits for its receiver. */
const BACKLOG_BYTES = 256 * 1024;

/** A connection to relay. */
export interface Connection {
  readonly application: Channel;
  readonly peer: Channel;
  readonly edge: Edge;
  /** Applies the current rules. Returns undefined while they allow the connection. */
  readonly check: () => Denial | undefined;
}

/** All relayed connections of a pod. */
export class Relays {
  readonly #telemetry: Telemetry;
  readonly #limits: RelayLimits;
  readonly #open = new Set<Connection>();
  #admitted = 0;
  #sweep: NodeJS.Timeout | undefined;

  constructor(telemetry: Telemetry, limits: RelayLimits = RELAY_LIMITS) {
    this.#telemetry = telemetry;
    this.#limits = limits;
  }

  /** The number of connections that are established or being set up. */
  get size(): number {
    // A relay can outlast the channel that was admitted, until its last bytes are delivered.
    return Math.max(this.#admitted, this.#open.size);
  }

  /**
   * Counts a new connection until its channel closes, or aborts it if there are too many.
   *
   * @param share the part of the limit that may be in use; lower for unauthenticated callers
   */
  admit(channel: Channel, edge: Edge, share: number = 1): boolean {
    if (this.#admitted >= this.#limits.connections * share) {
      const detail = `the proxy already has ${this.#admitted} connections`;
      this.#telemetry.deny({ ...edge, reason: 'overloaded', detail });
      channel.abort();
      return false;
    }
    if (channel.duplex.destroyed) return false;
    this.#admitted += 1;
    channel.duplex.on('close', () => (this.#admitted -= 1));
    return true;
  }

  start(connection: Connection): void {
    const { application, peer } = connection;
    // The rules may have changed while the connection was set up.
    const denial = connection.check();
    if (denial !== undefined) this.#telemetry.deny(denial);
    if (denial !== undefined || application.duplex.destroyed) return abort(connection);
    const counters = this.#telemetry.counters(connection.edge);
    counters.opened += 1;
    counters.active += 1;
    this.#open.add(connection);
    let [openChannels, isReset] = [2, false];
    const onClose = (isComplete: boolean): void => {
      isReset ||= !isComplete;
      openChannels -= 1;
      if (openChannels > 0) return;
      this.#open.delete(connection);
      counters.active -= 1;
      if (isReset) counters.reset += 1;
    };
    this.#forward(peer, application, counters, 'receivedBytes', onClose);
    this.#forward(application, peer, counters, 'sentBytes', onClose);
  }

  /** Resets every connection that the current rules do not allow. */
  enforce(): void {
    for (const connection of this.#open) {
      const denial = connection.check();
      if (denial !== undefined) this.#cut(connection, denial);
    }
  }

  close(): void {
    clearTimeout(this.#sweep);
    for (const connection of this.#open) abort(connection);
  }

  #forward(
    from: Channel,
    to: Channel,
    counters: EdgeCounters,
    counter: 'sentBytes' | 'receivedBytes',
    onClose: (isComplete: boolean) => void,
  ): void {
    const sink = to.duplex;
    let hasEnded = false;
    const reader: Reader = {
      data: (chunk) => {
        counters[counter] += chunk.length;
        countBuffer(chunk.length);
        this.#sweep ??= setTimeout(() => this.#limitMemory(), SWEEP_INTERVAL_MS).unref();
        return write(sink, chunk);
      },
      end: () => {
        hasEnded = true;
        sink.end();
      },
    };
    const closed = (): void => {
      const isComplete = hasEnded && from.duplex.writableEnded && from.duplex.errored === null;
      if (!hasEnded || (!isComplete && sink.writableFinished)) to.abort();
      // What `from` sent is complete, so deliver it before the reset.
      else if (!isComplete) sink.once('finish', () => to.abort());
      onClose(isComplete);
    };
    sink.on('drain', () => from.resume());
    from.read(reader);
    if (from.duplex.destroyed) closed();
    else from.duplex.on('close', closed);
  }

  #limitMemory(): void {
    this.#sweep = undefined;
    let total = 0;
    for (const connection of this.#open) total += bufferedBytes(connection);
    if (total <= this.#limits.bufferedBytes) return;
    const detail = `slow receivers hold more than ${this.#limits.bufferedBytes} bytes in the proxy`;
    const isOutside = ({ edge }: Connection): number => Number(edge.caller === OUTSIDE);
    const victims = [...this.#open]
      .filter((connection) => bufferedBytes(connection) > 0)
      .sort((a, b) => isOutside(b) - isOutside(a) || bufferedBytes(b) - bufferedBytes(a));
    for (const connection of victims) {
      if (total <= this.#limits.bufferedBytes) return;
      total -= bufferedBytes(connection);
      this.#cut(connection, { ...connection.edge, reason: 'overloaded', detail });
    }
  }

  #cut(connection: Connection, denial: Denial): void {
    this.#open.delete(connection);
    this.#telemetry.deny(denial, 'cut');
    abort(connection);
  }
}

/** Returns false if the sender has to wait for `drain`. */
function write(sink: Duplex, chunk: Buffer): boolean {
  // Bulk data arrives one TLS record at a time. Send several with one system call.
  if (chunk.length >= BULK_BYTES && sink.writableCorked === 0) {
    sink.cork();
    setImmediate(() => sink.uncork());
  }
  // A chunk can be a small view of a large buffer. Copy it if it has to wait.
  const isView = sink.writableLength > 0 && chunk.length * 2 < chunk.buffer.byteLength;
  return sink.write(isView ? Buffer.from(chunk) : chunk) || sink.writableLength < BACKLOG_BYTES;
}

function abort({ application, peer }: Connection): void {
  application.abort();
  peer.abort();
}

function bufferedBytes({
  application: { duplex: one },
  peer: { duplex: other },
}: Connection): number {
  return one.readableLength + one.writableLength + other.readableLength + other.writableLength;
}
