/** The client end of tunnels: one for each peer address and port, shared by all connections. */
import { connect as connectHttp2, type ClientHttp2Session } from 'node:http2';
import { connect as connectTls, type TLSSocket } from 'node:tls';
import type { Peer } from '@witan/keys';
import { StreamChannel } from './channel.ts';
import { ignore } from '../ignore.ts';
import type { Endpoint } from './socket-options.ts';
import type { ProxyContext } from './state.ts';
import {
  authenticate,
  CHAIN_HEADER,
  CHAIN_PATH,
  READY_HEADER,
  SESSION_OPTIONS,
  Tunnel,
  TUNNEL_PROTOCOL,
  TUNNEL_SERVER_NAME,
} from './tunnel.ts';

const CONNECT_TIMEOUT_MS = 2500;
/** Long enough for the server to ask the Coordinators about a new CA or a new edge. */
const RESPONSE_TIMEOUT_MS = 8000;
const IDLE_TIMEOUT_MS = 300_000;
/** An HTTP/2 client has 2^30 stream IDs. */
const STREAMS_MAX = 2 ** 29;
const TUNNELS_MAX = 2048;
/** How long new connections to a cluster IP go to the pod that the node chose last. */
const CHOICE_MS = 1000;

/** Why a pod did not accept a connection. */
export interface Failure {
  readonly reason: 'unreachable' | 'wrong_peer' | 'revoked' | 'no_edge';
  readonly detail: string;
  /** Whether it may go away within seconds, once both pods have renewed. */
  readonly isTransient?: boolean;
  /** Whether a server accepted the connection, but did not answer as a proxy does. */
  readonly isStranger?: boolean;
}

/** A tunnel that this pod opened. */
export class ClientTunnel {
  readonly peer: Peer;
  /** When a new connection to its endpoint last reached this peer. */
  chosenMs: number = performance.now();
  readonly #tunnel: Tunnel<ClientHttp2Session>;
  readonly #context: ProxyContext;
  /** The last of this pod's chains that the peer was sent. */
  #announced: string;
  #isExchanging = false;
  #streamsOpened = 0;
  #streamsActive = 0;
  #lastUsedMs = performance.now();

  constructor(tunnel: Tunnel<ClientHttp2Session>, announced: string, context: ProxyContext) {
    this.peer = tunnel.peer;
    this.#tunnel = tunnel;
    this.#announced = announced;
    this.#context = context;
    tunnel.onInvalid = () => this.#exchangeChains();
    tunnel.onTick = () => {
      if (this.#streamsActive > 0) this.#lastUsedMs = performance.now();
      else if (performance.now() - this.#lastUsedMs > IDLE_TIMEOUT_MS) tunnel.session.close();
    };
  }

  get isUsable(): boolean {
    const { closed, destroyed } = this.#tunnel.session;
    return !closed && !destroyed && this.#streamsOpened < STREAMS_MAX;
  }

  /** Resolves with a channel once the peer's application has accepted the connection. */
  open(port: number, needsReady: boolean): Promise<StreamChannel | Failure> {
    const lost: Failure = { reason: 'unreachable', detail: 'the tunnel was closed' };
    if (!this.isUsable) return Promise.resolve(lost);
    const stream = this.#tunnel.session.request({
      ':method': 'CONNECT',
      ':authority': `pod:${port}`,
      ...(needsReady && { [READY_HEADER]: '1' }),
    });
    const channel = new StreamChannel(stream);
    this.#streamsOpened += 1;
    this.#streamsActive += 1;
    this.#lastUsedMs = performance.now();
    return new Promise((resolve) => {
      let timer: NodeJS.Timeout | undefined = setTimeout(
        () => channel.abort(),
        RESPONSE_TIMEOUT_MS,
      );
      stream.on('close', () => {
        this.#streamsActive -= 1;
        clearTimeout(timer);
        resolve(lost);
      });
      stream.once('response', ({ ':status': status }) => {
        clearTimeout(timer);
        timer = undefined;
        if (status === 200) return resolve(channel);
        resolve(refusalOf(status, this.peer, port));
        channel.abort();
      });
    });
  }

  /** Call after the pod's credentials have changed. */
  update(): void {
    if (this.#announced !== this.#context.state().chainHeader) this.#exchangeChains();
    this.#tunnel.verify();
  }

  /** Closes the tunnel once its streams have ended. */
  close(): void {
    this.#tunnel.session.close();
  }

  abort(): void {
    this.#tunnel.abort();
  }

  #exchangeChains(): void {
    const { session } = this.#tunnel;
    if (this.#isExchanging || session.closed || session.destroyed) return;
    this.#isExchanging = true;
    this.#announced = this.#context.state().chainHeader;
    const request = { ':method': 'POST', ':path': CHAIN_PATH, [CHAIN_HEADER]: this.#announced };
    session
      .request(request, { endStream: true })
      .on('error', ignore)
      .on('response', (headers) => this.#tunnel.offer(headers))
      .on('close', () => {
        this.#isExchanging = false;
        if (this.#announced !== this.#context.state().chainHeader) this.#exchangeChains();
      })
      .resume();
  }
}

function refusalOf(status: number | undefined, { workload }: Peer, port: number): Failure {
  if (status === 403) return { reason: 'no_edge', detail: `${workload} has no such edge` };
  const cause = status === 502 ? `does not listen on port ${port}` : 'is not ready';
  return { reason: 'unreachable', detail: `the pod of ${workload} ${cause}` };
}

/** The tunnels that this pod has opened. */
export class TunnelPool {
  readonly #context: ProxyContext;
  readonly #byEndpoint = new Map<string, ClientTunnel | Promise<ClientTunnel | Failure>>();
  /** Includes tunnels that take no new streams. */
  readonly #all = new Set<ClientTunnel>();
  /** By endpoint and public key, because a cluster IP leads to several pods. */
  readonly #byPod = new Map<string, ClientTunnel>();

  constructor(context: ProxyContext) {
    this.#context = context;
  }

  /** @param isClusterIp whether the pods behind the address can change while old ones still run */
  get(
    endpoint: Endpoint,
    isClusterIp: boolean,
  ): ClientTunnel | Failure | Promise<ClientTunnel | Failure> {
    const key = `${endpoint.address} ${endpoint.port}`;
    const known = this.#byEndpoint.get(key);
    if (known instanceof Promise) return known;
    const isOutdated = isClusterIp && performance.now() - (known?.chosenMs ?? 0) > CHOICE_MS;
    if (known?.isUsable === true && !isOutdated) return known;
    if (Math.max(this.#byEndpoint.size, this.#byPod.size) >= TUNNELS_MAX) {
      return { reason: 'unreachable', detail: `the proxy already has ${TUNNELS_MAX} tunnels` };
    }
    const pending = this.#dial(endpoint, key)
      .finally(() => this.#byEndpoint.delete(key))
      .then((result) => {
        if (result instanceof ClientTunnel && result.isUsable) this.#byEndpoint.set(key, result);
        return result;
      });
    this.#byEndpoint.set(key, pending);
    return pending;
  }

  [Symbol.iterator](): Iterator<ClientTunnel> {
    return this.#all.values();
  }

  async #dial({ address, port }: Endpoint, key: string): Promise<ClientTunnel | Failure> {
    const { tlsContext, chainHeader } = this.#context.state();
    const socket = connectTls({
      host: address,
      port,
      secureContext: tlsContext,
      servername: TUNNEL_SERVER_NAME,
      ALPNProtocols: [TUNNEL_PROTOCOL],
      // `authenticate` verifies the certificate before anything is sent.
      rejectUnauthorized: false,
      checkServerIdentity: () => undefined,
    });
    let isConnected = false;
    const problem = await handshake(socket.once('connect', () => (isConnected = true)));
    if (problem !== undefined) {
      return { reason: 'unreachable', detail: `${address}: ${problem}`, isStranger: isConnected };
    }
    const result = await authenticate(socket, this.#context);
    if (result.kind !== 'valid' || result.chain === undefined || socket.destroyed) {
      socket.destroy();
      const detail = `${address}: ${result.kind === 'valid' ? 'connection closed' : result.detail}`;
      if (result.kind === 'foreign') return { reason: 'wrong_peer', detail };
      return { reason: 'revoked', detail, isTransient: true };
    }
    const options = { ...SESSION_OPTIONS, createConnection: () => socket };
    const session = connectHttp2(`https://${TUNNEL_SERVER_NAME}`, options);
    const verified = { peer: result.peer, chain: result.chain };
    const tunnel = new Tunnel(session, verified, 'outbound', this.#context);
    if (!(await isAccepted(tunnel))) {
      void this.#context.refresh();
      const detail = `${address} did not accept the certificate of this pod`;
      return { reason: 'revoked', detail, isTransient: true };
    }
    const spki = result.chain.leaf.publicKey.export({ type: 'spki', format: 'der' });
    return this.#add(tunnel, chainHeader, key, `${key} ${spki.toString('base64')}`);
  }

  /** Keeps one tunnel to each pod behind an endpoint. */
  #add(
    tunnel: Tunnel<ClientHttp2Session>,
    chainHeader: string,
    key: string,
    pod: string,
  ): ClientTunnel {
    const earlier = this.#byPod.get(pod);
    if (earlier?.isUsable === true) {
      tunnel.session.close();
      earlier.chosenMs = performance.now();
      return earlier;
    }
    const client = new ClientTunnel(tunnel, chainHeader, this.#context);
    this.#all.add(client);
    this.#byPod.set(pod, client);
    tunnel.session.once('close', () => {
      this.#all.delete(client);
      if (this.#byPod.get(pod) === client) this.#byPod.delete(pod);
      if (this.#byEndpoint.get(key) === client) this.#byEndpoint.delete(key);
    });
    client.update();
    return client;
  }
}

/** Resolves with undefined after the handshake, or with the reason for its failure. */
function handshake(socket: TLSSocket): Promise<string | undefined> {
  return new Promise((resolve) => {
    const settle = (problem?: string): void => {
      clearTimeout(timer);
      if (problem !== undefined) socket.destroy();
      resolve(problem);
    };
    let timer = setTimeout(settle, CONNECT_TIMEOUT_MS, 'connection timed out');
    socket.once('connect', () => {
      socket.setNoDelay(true);
      clearTimeout(timer);
      timer = setTimeout(settle, RESPONSE_TIMEOUT_MS, 'TLS handshake timed out');
    });
    const onError = ({ code }: NodeJS.ErrnoException): void => settle(code ?? 'TLS error');
    socket.on('error', ignore).once('error', onError);
    socket.once('secureConnect', () => {
      socket.off('error', onError);
      settle();
    });
  });
}

/** The server sends its HTTP/2 settings once it has verified this pod. */
function isAccepted(tunnel: Tunnel): Promise<boolean> {
  return new Promise((resolve) => {
    const timer = setTimeout(() => tunnel.abort(), RESPONSE_TIMEOUT_MS);
    const settle = (): void => {
      clearTimeout(timer);
      resolve(!tunnel.session.destroyed);
    };
    tunnel.session.once('remoteSettings', settle).once('close', settle);
  });
}
