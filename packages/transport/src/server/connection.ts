/**
 * One established incoming connection. Each has its own gRPC server, so the services bound to one
 * peer cannot be reached from another connection. This costs 0.04 ms of the 2.4 ms that a
 * connection costs each end.
 */
import type { TLSSocket } from 'node:tls';
import { Server, ServerCredentials, type ServerOptions } from '@grpc/grpc-js';
import type { Clock } from '@witan/core';
import { Activity } from './activity.ts';
import type { CallGuard } from './call-guard.ts';
import { meterCalls } from './call-meter.ts';
import type { CloseReason } from '../channel.ts';
import { TransportError, throwIfBroken } from '../errors.ts';
import type { ExchangeResult } from '../handshake/exchange.ts';
import { raiseWindows } from './flow-control.ts';
import { addService } from './grpc-service.ts';
import type { ConnectionLimits } from '../limits.ts';
import type { AttestedServerOptions, ServerConnection } from './server.ts';
import { Trust } from '../handshake/peer-trust.ts';

/** The server's settings and callbacks for a connection. */
export interface ConnectionHost<Claims> {
  readonly services: AttestedServerOptions<Claims>['services'];
  readonly clock: Clock;
  /** Undefined for a replica. */
  readonly guard: CallGuard | undefined;
  /** Idle timeout; undefined disables it. */
  readonly idleMs: number | undefined;
  readonly onPrivateError: (
    connection: ServerConnection<Claims>,
    method: string,
    error: unknown,
  ) => void;
  readonly onEnded: (connection: EstablishedConnection<Claims>, reason: CloseReason) => void;
}

export class EstablishedConnection<Claims> {
  readonly view: ServerConnection<Claims>;
  readonly activity: Activity;
  readonly #trust: Trust<Claims>;
  readonly #socket: TLSSocket;
  readonly #server: Server;
  readonly #injector: ReturnType<Server['createConnectionInjector']>;
  #reason: CloseReason = { kind: 'lost' };

  /** Takes over the socket, which must have no listener and no write in flight. */
  constructor(
    id: number,
    socket: TLSSocket,
    remoteAddress: string,
    result: ExchangeResult<Claims>,
    limits: ConnectionLimits,
    host: ConnectionHost<Claims>,
  ) {
    this.#socket = socket;
    this.#trust = new Trust(result, remoteAddress, host.clock, (reason) => this.close(reason));
    const { peer } = this.#trust;
    this.view = { id, peer, establishedAtMs: host.clock.now() };
    this.#server = new Server(serverOptions(limits, host.guard));
    this.#addServices(host);
    this.activity = new Activity(host.idleMs, () => this.close('idle'));
    socket.on('error', () => undefined);
    socket.once('close', () => {
      this.#trust.stop();
      this.activity.stop();
      this.#server.forceShutdown();
      host.onEnded(this, this.#reason);
    });
    this.#injector = this.#server.createConnectionInjector(ServerCredentials.createInsecure());
    this.#injector.injectConnection(socket);
  }

  /** Reverifies the peer, and closes the connection on failure. */
  reverify(): Promise<boolean> {
    return this.#trust.reverify();
  }

  /** Closes the connection immediately. */
  close(reason: string): void {
    this.#closedHere(reason);
    this.#server.forceShutdown();
    this.#socket.destroy();
  }

  /**
   * Rejects new calls and closes the connection when running calls have finished. Avoids
   * `tryShutdown`: since Node 24, closing an HTTP/2 server closes its sessions first, and grpc-js
   * treats a closing session as already closed.
   */
  drain(reason: string, graceMs: number): void {
    this.#closedHere(reason);
    this.#injector.drain(graceMs);
  }

  /** @throws TransportError SERVICES_FAILED */
  #addServices(host: ConnectionHost<Claims>): void {
    const { peer } = this.view;
    try {
      for (const registration of host.services(peer)) {
        addService(this.#server, registration, {
          peer,
          guard: host.guard,
          onCall: (call) => this.activity.track(call),
          onPrivateError: (method, error) => host.onPrivateError(this.view, method, error),
        });
      }
    } catch (cause) {
      this.#trust.stop();
      throwIfBroken(cause);
      throw new TransportError('SERVICES_FAILED', {}, cause);
    }
  }

  #closedHere(reason: string): void {
    if (this.#reason.kind === 'lost') this.#reason = { kind: 'closed-here', reason };
  }
}

function serverOptions(limits: ConnectionLimits, guard: CallGuard | undefined): ServerOptions {
  const options: ServerOptions = {
    'grpc.enable_channelz': 0,
    'grpc.max_receive_message_length': limits.updateBytesMax ?? limits.messageBytesMax,
    'grpc.max_send_message_length': limits.responseBytesMax ?? limits.messageBytesMax,
    'grpc.max_concurrent_streams': limits.concurrentCallsMax,
    interceptors: [guard === undefined ? raiseWindows() : meterCalls(() => guard.account, limits)],
  };
  if (limits.keepaliveIdleMs > 0) {
    options['grpc.keepalive_time_ms'] = limits.keepaliveIdleMs;
    options['grpc.keepalive_timeout_ms'] = limits.keepaliveTimeoutMs;
  }
  return options;
}
