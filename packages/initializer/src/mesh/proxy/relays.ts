/** Copies bytes between applications and peers, within fixed limits on memory (I10). */
import type { Duplex } from 'node:stream';
import { MemoryBudget, type Account } from '@witan/transport';
import { BUFFERS, writeCounted } from '../../shared/buffers.ts';
import { countBuffer } from './buffer-collector.ts';
import type { Channel, Reader } from './channel.ts';
import { OUTSIDE, type Denial, type Edge, type EdgeCounters, type Telemetry } from './telemetry.ts';

/** Limits for all connections of a pod together. */
export interface RelayLimits {
  /** Established connections, and those that are being set up. */
  readonly connections: number;
  /** Replaces the budget that relays share with the rest of the process. */
  readonly bufferedBytes?: number;
}

const RELAY_LIMITS: RelayLimits = { connections: 16_384 };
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

/** What both directions of a connection share. */
interface Relay {
  readonly counters: EdgeCounters;
  readonly account: Account;
  readonly onClose: (isComplete: boolean) => void;
}

/** All relayed connections of a pod. */
export class Relays {
  readonly #telemetry: Telemetry;
  readonly #limits: RelayLimits;
  readonly #open = new Set<Connection>();
  readonly #buffers: MemoryBudget;
  #admitted = 0;

  constructor(telemetry: Telemetry, limits: RelayLimits = RELAY_LIMITS) {
    this.#telemetry = telemetry;
    this.#limits = limits;
    const { bufferedBytes } = limits;
    this.#buffers = bufferedBytes === undefined ? BUFFERS : new MemoryBudget(bufferedBytes);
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
    const account = this.#account(edge, (denial) => {
      this.#telemetry.deny(denial);
      channel.abort();
    });
    channel.duplex.on('close', () => {
      this.#admitted -= 1;
      account.close();
    });
    channel.countEarly(account);
    return !channel.duplex.destroyed;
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
    const account = this.#account(connection.edge, (cause) => this.#cut(connection, cause));
    let [openChannels, isReset] = [2, false];
    const onClose = (isComplete: boolean): void => {
      isReset ||= !isComplete;
      openChannels -= 1;
      if (openChannels > 0) return;
      this.#open.delete(connection);
      account.close();
      counters.active -= 1;
      if (isReset) counters.reset += 1;
    };
    this.#forward(peer, application, { counters, account, onClose }, 'receivedBytes');
    this.#forward(application, peer, { counters, account, onClose }, 'sentBytes');
  }

  /** Resets every connection that the current rules do not allow. */
  enforce(): void {
    for (const connection of this.#open) {
      const denial = connection.check();
      if (denial !== undefined) this.#cut(connection, denial);
    }
  }

  close(): void {
    for (const connection of this.#open) abort(connection);
  }

  #forward(
    from: Channel,
    to: Channel,
    { counters, account, onClose }: Relay,
    counter: 'sentBytes' | 'receivedBytes',
  ): void {
    const sink = to.duplex;
    let hasEnded = false;
    const reader: Reader = {
      data: (chunk) => {
        counters[counter] += chunk.length;
        countBuffer(chunk.length);
        return write(sink, chunk, account);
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

  #account(edge: Edge, cut: (denial: Denial) => void): Account {
    return this.#buffers.open({
      caller: [edge.caller],
      isExpendable: edge.caller === OUTSIDE,
      evict: () => {
        const { limitBytes } = this.#buffers;
        const detail = `slow receivers hold more than ${limitBytes} bytes in the proxy`;
        cut({ ...edge, reason: 'overloaded', detail });
      },
    });
  }

  #cut(connection: Connection, denial: Denial): void {
    this.#open.delete(connection);
    this.#telemetry.deny(denial, 'cut');
    abort(connection);
  }
}

/** Returns false if the sender has to wait for `drain`. */
function write(sink: Duplex, chunk: Buffer, account: Account): boolean {
  // Bulk data arrives one TLS record at a time. Send several with one system call.
  if (chunk.length >= BULK_BYTES && sink.writableCorked === 0) {
    sink.cork();
    setImmediate(() => sink.uncork());
  }
  return writeCounted(sink, chunk, account) || sink.writableLength < BACKLOG_BYTES;
}

function abort({ application, peer }: Connection): void {
  application.abort();
  peer.abort();
}
