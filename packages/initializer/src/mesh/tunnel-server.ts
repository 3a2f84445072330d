/** The server end of tunnels: authorizes each stream and connects it to the application. */
import {
  performServerHandshake,
  type IncomingHttpHeaders,
  type ServerHttp2Session,
  type ServerHttp2Stream,
} from 'node:http2';
import type { TLSSocket } from 'node:tls';
import { ABORTED, ignore, SocketChannel, StreamChannel } from './channel.ts';
import type { DialApplication } from './dial.ts';
import type { Peer } from './peer-verifier.ts';
import type { ProxyContext } from './state.ts';
import type { Denial, Edge } from './telemetry.ts';
import {
  authenticate,
  CHAIN_HEADER,
  CHAIN_PATH,
  READY_HEADER,
  SESSION_OPTIONS,
  Tunnel,
} from './tunnel.ts';

/** Per calling workload, so that one workload cannot lock the others out. */
const TUNNELS_MAX = 1024;
/** Streams per tunnel that may wait for the Coordinators. Further ones are refused at once. */
const HELD_STREAMS_MAX = 256;
const SERVER_OPTIONS = {
  ...SESSION_OPTIONS,
  // Applications reset connections at any rate. The default limit would close the whole tunnel.
  streamResetBurst: 2 ** 30,
  streamResetRate: 2 ** 30,
};

/** How the inbound side reaches the pod's applications. */
export interface Applications {
  readonly dial: DialApplication;
  /** False while a readiness probe fails or the pod shuts down. */
  readonly isReady: () => boolean;
}

/** The tunnels that peers have opened to this pod. */
export class TunnelServer {
  readonly #context: ProxyContext;
  readonly #applications: Applications;
  readonly #tunnels = new Set<Tunnel>();
  readonly #counts = new Map<string, number>();

  constructor(context: ProxyContext, applications: Applications) {
    this.#context = context;
    this.#applications = applications;
  }

  [Symbol.iterator](): Iterator<Tunnel> {
    return this.#tunnels.values();
  }

  /**
   * Verifies the peer of a finished handshake. Only a valid peer reaches the HTTP/2 parser.
   *
   * @param port what the peer connected to; only for the log
   */
  async accept(socket: TLSSocket, port: number): Promise<void> {
    const { state, telemetry } = this.#context;
    const result = await authenticate(socket, this.#context);
    if (result.kind === 'foreign') {
      telemetry.deny(state().rules.outsideDenial(port, result.detail));
      return void socket.destroy();
    }
    const { peer, chain } = result;
    const count = this.#counts.get(peer.workload) ?? 0;
    if (result.kind !== 'valid' || count >= TUNNELS_MAX) {
      const cause =
        result.kind === 'valid'
          ? ({ reason: 'overloaded', detail: `it already has ${count} tunnels` } as const)
          : ({ reason: 'revoked', detail: result.detail } as const);
      telemetry.deny({ ...this.#edge(peer, port), ...cause });
      return void socket.destroy();
    }
    if (chain === undefined || socket.destroyed) return;
    const session = performServerHandshake(socket, SERVER_OPTIONS);
    this.#serve(new Tunnel(session, { peer, chain }, 'inbound', this.#context));
  }

  #serve(tunnel: Tunnel<ServerHttp2Session>): void {
    const { session, peer } = tunnel;
    const count = (change: number): void => {
      this.#counts.set(peer.workload, (this.#counts.get(peer.workload) ?? 0) + change);
    };
    count(1);
    this.#tunnels.add(tunnel);
    session.once('close', () => {
      count(-1);
      this.#tunnels.delete(tunnel);
    });
    const held = { count: 0 };
    session.on('stream', (stream, headers) => {
      if (headers[':method'] === 'CONNECT') {
        return void this.#connect(stream, headers, peer, held).catch((error: unknown) => {
          this.#context.telemetry.fault(error);
          stream.destroy(ABORTED);
        });
      }
      stream.on('error', ignore);
      if (headers[':path'] !== CHAIN_PATH) return respond(stream, 404);
      tunnel.offer(headers);
      respond(stream, 200, { [CHAIN_HEADER]: this.#context.state().chainHeader });
    });
    tunnel.verify();
  }

  async #connect(
    stream: ServerHttp2Stream,
    headers: IncomingHttpHeaders,
    peer: Peer,
    held: { count: number },
  ): Promise<void> {
    const { state, refresh, relays, telemetry } = this.#context;
    const channel = new StreamChannel(stream);
    // The port comes from inside the tunnel, because the host can change the outer one.
    const port = Number(/:(\d{1,5})$/.exec(headers[':authority'] ?? '')?.[1] ?? 0);
    const addressOf = (): number | undefined => state().rules.callerAddress(peer.workload, port);
    if (addressOf() === undefined && held.count < HELD_STREAMS_MAX) {
      // The caller's proxy allowed the call, so it may have a newer manifest.
      held.count += 1;
      await refresh();
      held.count -= 1;
    }
    const check = (): Denial | undefined =>
      addressOf() === undefined ? state().rules.callerDenial(peer.workload, port) : undefined;
    const address = addressOf();
    if (address === undefined) {
      telemetry.deny(state().rules.callerDenial(peer.workload, port));
      return respond(stream, 403);
    }
    if (READY_HEADER in headers && !this.#applications.isReady()) return respond(stream, 503);
    const edge = this.#edge(peer, port);
    if (!relays.admit(channel, edge)) return;
    const socket = await this.#applications.dial(address, port);
    if (socket === undefined) return respond(stream, 502);
    const application = new SocketChannel(socket);
    if (stream.destroyed || stream.closed) return application.abort();
    stream.respond({ ':status': 200 }, NO_DATE);
    relays.start({ application, peer: channel, edge, check });
  }

  #edge({ workload }: Peer, port: number): Edge {
    const target = `${this.#context.state().rules.workload}:${port}`;
    return { direction: 'inbound', caller: workload, target };
  }
}

const NO_DATE = { sendDate: false, endStream: false };

/** Sends a response without a body. Node then closes the stream, because nothing reads it. */
function respond(stream: ServerHttp2Stream, status: number, headers: object = {}): void {
  if (stream.destroyed || stream.closed) return;
  stream.respond({ ':status': status, ...headers }, { endStream: true });
}
