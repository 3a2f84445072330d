/** Handles the connections that arrive from the network: tunnels, and declared ingress. */
import type { Socket } from 'node:net';
import { createServer, type Server, type TLSSocket } from 'node:tls';
import { POD_CERTIFICATE_PROTOCOL, spkiFingerprint } from '@witan/keys';
import type { MeshIngress } from '@witan/manifest';
import { OUTSIDE_CALLER } from '../addresses.ts';
import { SocketChannel } from './channel.ts';
import { ignore } from '../ignore.ts';
import { readClientHello, RECORD_HEADER_BYTES, recordLength } from './client-hello.ts';
import type { ProxyContext } from './state.ts';
import { OUTSIDE, type Denial, type Edge } from './telemetry.ts';
import { TunnelServer, type Applications } from './tunnel-server.ts';
import { TUNNEL_PROTOCOL, TUNNEL_SERVER_NAME } from './tunnel.ts';

/** Connections whose peer is not known yet. A new one replaces the oldest. */
const PENDING_MAX = 512;
const HANDSHAKE_TIMEOUT_MS = 10_000;
/** After this silence on an `open` port, the caller is taken to wait for the server's greeting. */
const FIRST_BYTES_TIMEOUT_MS = 250;
/** Outside callers cannot use up the connections that mesh callers need. */
const OUTSIDE_SHARE = 0.5;
const TLS_HANDSHAKE_RECORD = 22;

/** The inbound side of the proxy. */
export class Inbound {
  readonly tunnels: TunnelServer;
  readonly #context: ProxyContext;
  readonly #applications: Applications;
  /** These servers never listen. They only run handshakes. */
  readonly #tunnelTls: Server;
  readonly #ingressTls = new Map<string, Server>();
  readonly #clientsTls: Server;
  readonly #pending = new Set<Socket>();
  readonly #handshakes = new Map<Socket, (secure: TLSSocket) => void>();

  constructor(context: ProxyContext, applications: Applications) {
    this.#context = context;
    this.#applications = applications;
    this.tunnels = new TunnelServer(context, applications);
    this.#tunnelTls = this.#tlsServer({
      ALPNProtocols: [TUNNEL_PROTOCOL],
      requestCert: true,
      // `TunnelServer` verifies the certificate before it reads anything.
      rejectUnauthorized: false,
    });
    // TLS proves that the client has the key. The rest of its certificate is ignored.
    this.#clientsTls = this.#tlsServer({ requestCert: true, rejectUnauthorized: false });
    this.update();
  }

  /** Call after the pod's credentials have changed. */
  update(): void {
    const { tlsOptions } = this.#context.state();
    this.#tunnelTls.setSecureContext(tlsOptions);
    this.#clientsTls.setSecureContext(tlsOptions);
    this.#ingressTls.clear();
    for (const tunnel of this.tunnels) tunnel.verify();
  }

  /** @param port what the peer connected to */
  async accept(socket: Socket, port: number): Promise<void> {
    const [oldest] = this.#pending;
    if (oldest !== undefined && this.#pending.size >= PENDING_MAX) {
      this.#pending.delete(oldest);
      oldest.destroy();
    }
    this.#pending.add(socket.on('error', ignore));
    try {
      await this.#dispatch(socket, port);
    } finally {
      this.#pending.delete(socket);
    }
  }

  close(): void {
    for (const socket of this.#pending) socket.destroy();
    for (const tunnel of this.tunnels) tunnel.abort();
  }

  async #dispatch(socket: Socket, port: number): Promise<void> {
    const { state, telemetry } = this.#context;
    const mode = state().rules.ingressMode(port);
    const first = await peek(
      socket,
      mode === 'open' ? FIRST_BYTES_TIMEOUT_MS : HANDSHAKE_TIMEOUT_MS,
    );
    if (socket.destroyed) return;
    // A wrong guess is harmless: a tunnel still has to authenticate, and sends nothing before that.
    if (first?.[0] === TLS_HANDSHAKE_RECORD && first.includes(TUNNEL_SERVER_NAME)) {
      socket.allowHalfOpen = false;
      const secure = await this.#handshake(this.#tunnelTls, socket);
      if (secure !== undefined) return await this.tunnels.accept(secure, port);
      return telemetry.deny(state().rules.outsideDenial(port, 'the TLS handshake failed'));
    }
    if (mode === undefined) {
      const detail = `${socket.remoteAddress ?? 'the caller'} did not open a mesh tunnel`;
      telemetry.deny(state().rules.outsideDenial(port, detail));
      return new SocketChannel(socket).abort();
    }
    if (mode === 'open') {
      this.#pending.delete(socket);
      return await this.#relayOutside(socket, { port, mode }, '');
    }
    const server =
      mode === 'tls'
        ? this.#ingressServer(await peekRecord(socket, first), port)
        : this.#clientsTls;
    if (socket.destroyed) return;
    const secure = await this.#handshake(server, socket);
    this.#pending.delete(socket);
    if (secure !== undefined) await this.#relayOutside(secure, { port, mode }, clientKeyOf(secure));
  }

  /** A client gets a public certificate only if it asks for one of its names. */
  #ingressServer(record: Buffer, port: number): Server {
    const { rules, publicPairs, tlsOptions } = this.#context.state();
    const { serverName, firstProtocol } = readClientHello(record);
    const isPublic = firstProtocol !== POD_CERTIFICATE_PROTOCOL;
    const pair = publicPairs.find(
      ({ leaf }) =>
        isPublic &&
        serverName !== '' &&
        leaf.checkHost(serverName, { subject: 'never' }) !== undefined,
    );
    const hasHttp2 = isPublic && rules.hasHttp2(port);
    const id = `${pair?.name ?? ''} ${hasHttp2}`;
    const { key, cert } = pair ?? tlsOptions;
    const protocols = hasHttp2 && { ALPNProtocols: ['h2', 'http/1.1', 'http/1.0'] };
    const server =
      this.#ingressTls.get(id) ?? this.#tlsServer({ key, cert, ca: tlsOptions.ca, ...protocols });
    this.#ingressTls.set(id, server);
    return server;
  }

  async #relayOutside(outside: Socket, { port, mode }: MeshIngress, key: string): Promise<void> {
    const { state, relays, telemetry } = this.#context;
    const peer = new SocketChannel(outside);
    const check = (): Denial | undefined => {
      const { rules, isCurrent } = state();
      if (rules.ingressMode(port) !== mode) {
        return rules.outsideDenial(port, 'the ingress entry has changed');
      }
      if (mode === 'clients' && !isCurrent()) {
        return rules.outsideDenial(port, "the pod's certificate has expired or is not valid yet");
      }
      if (mode !== 'clients' || rules.isClient(port, key)) return undefined;
      return rules.outsideDenial(port, "witan.dev/clients does not list the caller's key");
    };
    const denial = check();
    if (denial !== undefined) {
      telemetry.deny(denial);
      return peer.abort();
    }
    const target = `${state().rules.workload}:${port}`;
    const edge: Edge = { direction: 'inbound', caller: OUTSIDE, target };
    if (!relays.admit(peer, edge, OUTSIDE_SHARE)) return;
    const socket = await this.#applications.dial(OUTSIDE_CALLER, port);
    if (socket === undefined) {
      telemetry.deny({ ...edge, reason: 'unreachable', detail: 'no program listens on the port' });
      return peer.abort();
    }
    relays.start({ application: new SocketChannel(socket), peer, edge, check });
  }

  /** Resolves with undefined if the handshake fails. */
  #handshake(server: Server, socket: Socket): Promise<TLSSocket | undefined> {
    return new Promise((resolve) => {
      const settle = (secure?: TLSSocket): void => {
        clearTimeout(timer);
        this.#handshakes.delete(socket);
        resolve(secure);
      };
      const timer = setTimeout(() => socket.destroy(), HANDSHAKE_TIMEOUT_MS);
      this.#handshakes.set(socket, settle);
      socket.once('close', () => settle());
      server.emit('connection', socket);
    });
  }

  #tlsServer(options: Parameters<typeof createServer>[0]): Server {
    return createServer(options, (secure) => {
      secure.on('error', ignore);
      // Node has no public link from a TLS socket to the socket that it wraps.
      const settle = this.#handshakes.get((secure as TLSSocket & { _parent: Socket })._parent);
      if (settle === undefined) secure.destroy();
      else settle(secure);
    }).on('tlsClientError', (_error, secure) => secure.destroy());
  }
}

/** The fingerprint of the key that the client has proved in this handshake, or empty. */
function clientKeyOf(secure: TLSSocket): string {
  const key = secure.isSessionReused() ? undefined : secure.getPeerX509Certificate()?.publicKey;
  return key === undefined ? '' : spkiFingerprint(key.export({ type: 'spki', format: 'der' }));
}

/** The first TLS record, or nothing. One with a post-quantum key share spans several packets. */
async function peekRecord(socket: Socket, first: Buffer | undefined): Promise<Buffer> {
  let bytes = first?.[0] === TLS_HANDSHAKE_RECORD ? first : undefined;
  for (const lengthOf of [() => RECORD_HEADER_BYTES, recordLength]) {
    if (bytes !== undefined && bytes.length < lengthOf(bytes))
      bytes = await peek(socket, HANDSHAKE_TIMEOUT_MS, lengthOf(bytes));
  }
  return bytes ?? Buffer.alloc(0);
}

/**
 * The first bytes of a connection, which stay in its buffer. Undefined if there are none.
 *
 * @param length how many to wait for; default: any
 */
function peek(socket: Socket, timeoutMs: number, length?: number): Promise<Buffer | undefined> {
  return new Promise((resolve) => {
    const settle = (isLast: boolean): void => {
      const first = (socket.read(length) as Buffer | null) ?? undefined;
      if (first === undefined && !isLast) return;
      clearTimeout(timer);
      socket.off('readable', onReadable).off('close', giveUp);
      if (first !== undefined) socket.unshift(first);
      resolve(first);
    };
    const onReadable = (): void => settle(length === undefined);
    const giveUp = (): void => settle(true);
    const timer = setTimeout(giveUp, timeoutMs);
    socket.on('readable', onReadable).on('close', giveUp);
    if (length !== undefined) onReadable();
  });
}
