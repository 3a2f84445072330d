/** Limits on the resources that a peer can consume, with their units and defaults. */
import { ATTACHMENTS_BYTES_MAX } from '@witan/manifest';
import type { Role } from './channel.ts';

const MIB = 1024 * 1024;

/** Limits of one established connection. */
export interface ConnectionLimits {
  /** Maximum message size in either direction. A stream buffers up to 16 messages. */
  readonly messageBytesMax: number;
  /** Replaces `messageBytesMax` for responses. */
  readonly responseBytesMax?: number;
  /** Replaces it for the requests that carry a manifest's attachments. */
  readonly updateBytesMax?: number;
  /** Maximum concurrent calls per connection; enforced by the server. */
  readonly concurrentCallsMax: number;
  /** Keepalive ping interval; 0 disables pings. */
  readonly keepaliveIdleMs: number;
  /** The connection is closed if a ping is unanswered for this long. */
  readonly keepaliveTimeoutMs: number;
}

/** Limits of a server. */
export interface ServerLimits {
  /**
   * Timeout of each handshake phase: TCP connect to HELLO, HELLO to the peer's evidence, and
   * leaving the queue to the peer's verdict.
   */
  readonly handshakeTimeoutMs: number;
  /** Maximum time that a handshake waits in the queue. */
  readonly turnTimeoutMs: number;
  /** Maximum handshakes per role that generate and verify evidence concurrently. */
  readonly turnsAtOnceMax: number;
  /** A workload that asks for admission is deferred if this many handshakes are ahead of it. */
  readonly queuedMax: number;
  /** It is also deferred if this many admitted handshakes are in any phase. */
  readonly admittedMax: number;
  /** Replaces `admittedMax` while the event loop is saturated. */
  readonly admittedSaturatedMax: number;
  /** Maximum open TCP connections, established or not. */
  readonly connectionsMax: number;
  /** Maximum connections of unattested peers. */
  readonly clientConnectionsMax: number;
  /** The budget for the handshakes, requests and unsent responses of all peers but replicas. */
  readonly memoryBytesMax: number;
  /** Idle timeout of a client's connection. */
  readonly clientIdleMs: number;
  /** Maximum connections that are still in their handshake. At most `connectionsMax`. */
  readonly handshakesInFlightMax: number;
  /** Largest HELLO or VERDICT frame. */
  readonly helloBytesMax: number;
  /** Largest EVIDENCE frame. */
  readonly evidenceBytesMax: number;
  /** By the peer's role. */
  readonly perRole: Readonly<Record<Role, ConnectionLimits>>;
}

/** Limits of one outgoing connection. */
export interface ClientLimits extends ConnectionLimits {
  readonly helloBytesMax: number;
  readonly evidenceBytesMax: number;
}

/** Maximum size of a peer's certificate. The TLS library parses it before this check. */
export const CERTIFICATE_BYTES_MAX: number = 8 * 1024;

/**
 * Bytes that a replica may have in flight on one stream. A heartbeat can queue behind them, for
 * 84 ms at 100 Mbit/s, so a much larger window would cause elections on slow links.
 */
export const REPLICA_WINDOW_BYTES: number = MIB;

const REPLICA_CONNECTION: ConnectionLimits = {
  messageBytesMax: 64 * MIB,
  concurrentCallsMax: 256,
  keepaliveIdleMs: 2_000,
  keepaliveTimeoutMs: 2_000,
};

const OTHER_CONNECTION: ConnectionLimits = {
  messageBytesMax: 4 * MIB,
  concurrentCallsMax: 16,
  keepaliveIdleMs: 20_000,
  keepaliveTimeoutMs: 10_000,
};

/** Credentials include up to 4 MiB of imported secrets. */
const INITIALIZER_CONNECTION: ConnectionLimits = { ...OTHER_CONNECTION, responseBytesMax: 8 * MIB };

const OWNER_CONNECTION: ConnectionLimits = {
  ...OTHER_CONNECTION,
  updateBytesMax: OTHER_CONNECTION.messageBytesMax + ATTACHMENTS_BYTES_MAX,
};

const EXCHANGE = { helloBytesMax: 64 * 1024, evidenceBytesMax: MIB } as const;

/** Defaults of a server. */
export const SERVER_LIMITS: ServerLimits = {
  ...EXCHANGE,
  handshakeTimeoutMs: 10_000,
  turnTimeoutMs: 60_000,
  turnsAtOnceMax: 16,
  queuedMax: 32,
  admittedMax: 64,
  admittedSaturatedMax: 4,
  connectionsMax: 6_144,
  clientConnectionsMax: 64,
  memoryBytesMax: 48 * MIB,
  clientIdleMs: 60_000,
  handshakesInFlightMax: 512,
  perRole: {
    replica: REPLICA_CONNECTION,
    initializer: INITIALIZER_CONNECTION,
    client: { ...OWNER_CONNECTION, concurrentCallsMax: 4 },
  },
};

/** Defaults of an outgoing connection, by the role of this end. */
export function clientLimits(role: Role): ClientLimits {
  if (role === 'initializer') return { ...EXCHANGE, ...INITIALIZER_CONNECTION };
  return { ...EXCHANGE, ...(role === 'replica' ? REPLICA_CONNECTION : OWNER_CONNECTION) };
}
