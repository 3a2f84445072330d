/** The server end of tunnels: authorizes each stream and connects it to the application. */
import {
  performServerHandshake,
  type IncomingHttpHeaders,
  type ServerHttp2Session,
  type ServerHttp2Stream,
} from 'node:http2';
import type { TLSSocket } from 'node:tls';
import type { Peer } from '@witan/keys';
import { chooseEvicted } from '@witan/transport';
import { ABORTED, SocketChannel, StreamChannel } from './channel.ts';
import { ignore } from '../ignore.ts';
import type { DialApplication } from './dial.ts';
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
/** Tunnels of all workloads together, and of those that have no edge to this pod. */
const ALL_TUNNELS_MAX = 2048;
const STRANGER_TUNNELS_MAX = 128;
/** Streams that may wait for the Coordinators, per tunnel and in all. Others are refused. */
const HELD_STREAMS_MAX = 256;
const ALL_HELD_STREAMS_MAX = 4096;
/** The host is limited because Node keeps it for the life of the stream. */
const AUTHORITY = /^.{0,255}:(\d{1,5})$/;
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
  #heldStreams = 0;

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
    const { rules } = state();
    const strangers = [...this.#tunnels].filter((one) => !rules.isCaller(one.peer.workload));
    if (strangers.length > STRANGER_TUNNELS_MAX) this.#evict(strangers, port);
    else if (this.#tunnels.size > ALL_TUNNELS_MAX) this.#evict([...this.#tunnels], port);
  }

  /** Closes the oldest tunnel of the workload that has the most. */
  #evict(tunnels: readonly Tunnel[], port: number): void {
    const evicted = chooseEvicted(
      tunnels.map((one) => ({ one, caller: [one.peer.workload] })),
    )?.one;
    if (evicted === undefined) return;
    const cause = { reason: 'overloaded', detail: 'the proxy has too many tunnels' } as const;
    this.#context.telemetry.deny({ ...this.#edge(evicted.peer, port), ...cause }, 'cut');
    this.#tunnels.delete(evicted);
    evicted.abort();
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
        return void this.#connect(stream, requestOf(headers), peer, held).catch(
          (error: unknown) => {
            this.#context.telemetry.fault(error);
            stream.destroy(ABORTED);
          },
        );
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
    { port, needsReady }: ConnectRequest,
    peer: Peer,
    held: { count: number },
  ): Promise<void> {
    const { state, refresh, relays, telemetry } = this.#context;
    // A proxy waits for the response before it sends, so nothing has to be buffered until then.
    const channel = new StreamChannel(stream, () => stream.headersSent);
    const addressOf = (): number | undefined => state().rules.callerAddress(peer.workload, port);
    const mayHold = held.count < HELD_STREAMS_MAX && this.#heldStreams < ALL_HELD_STREAMS_MAX;
    if (addressOf() === undefined && port > 0 && mayHold) {
      // The caller's proxy allowed the call, so it may have a newer manifest.
      held.count += 1;
      this.#heldStreams += 1;
      await refresh();
      this.#heldStreams -= 1;
      held.count -= 1;
    }
    const check = (): Denial | undefined =>
      addressOf() === undefined ? state().rules.callerDenial(peer.workload, port) : undefined;
    const address = addressOf();
    if (address === undefined) {
      telemetry.deny(state().rules.callerDenial(peer.workload, port));
      return respond(stream, 403);
    }
    if (needsReady && !this.#applications.isReady()) return respond(stream, 503);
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

interface ConnectRequest {
  readonly port: number;
  readonly needsReady: boolean;
}

/** Lets go of the headers, which can be large. */
function requestOf(headers: IncomingHttpHeaders): ConnectRequest {
  // The port comes from inside the tunnel, because the host can change the outer one.
  const port = Number(AUTHORITY.exec(headers[':authority'] ?? '')?.[1] ?? 0);
  return { port, needsReady: READY_HEADER in headers };
}

const NO_DATE = { sendDate: false, endStream: false };

/** Sends a response without a body. Node then closes the stream, because nothing reads it. */
function respond(stream: ServerHttp2Stream, status: number, headers: object = {}): void {
  if (stream.destroyed || stream.closed) return;
  stream.respond({ ':status': status, ...headers }, { endStream: true });
}
