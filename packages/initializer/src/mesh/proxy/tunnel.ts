/**
 * A tunnel is an HTTP/2 session over mutual TLS 1.3 between two proxies. Each relayed connection
 * is a CONNECT stream (RFC 9113, section 8.5).
 *
 * Tunnels outlive certificates. A renewal keeps the pod's key, so the two ends exchange their new
 * certificates inside the tunnel, and no connection is dropped.
 */
import type { Http2Session, IncomingHttpHeaders, SessionOptions } from 'node:http2';
import type { TLSSocket } from 'node:tls';
import { readChain, type Chain, type Peer, type Verdict } from '@witan/keys';
import { countUnread } from '../../shared/buffers.ts';
import { ABORTED } from './channel.ts';
import { ignore } from '../ignore.ts';
import type { ProxyContext } from './state.ts';

/** The ALPN protocol name. */
export const TUNNEL_PROTOCOL: string = 'witan-mesh/1';
/** The TLS server name. It identifies a tunnel on a port that also accepts outside callers. */
export const TUNNEL_SERVER_NAME: string = 'tunnel.mesh.witan.invalid';
/** The client posts its chain to this path in `CHAIN_HEADER`; the response has the server's. */
export const CHAIN_PATH: string = '/certificate';
export const CHAIN_HEADER: string = 'witan-chain';
/** On a CONNECT request that a pod must refuse while it is not ready. */
export const READY_HEADER: string = 'witan-if-ready';

/** Options for both ends. `Relays` limits streams and memory for all tunnels together. */
export const SESSION_OPTIONS: SessionOptions = {
  settings: { enablePush: false, initialWindowSize: 256 * 1024, maxFrameSize: 64 * 1024 },
  maxSessionMemory: 1024,
};
/** So large that only the windows of the streams apply, and a slow stream blocks no other. */
const SESSION_WINDOW_BYTES = 2 ** 30;
/** The time that a peer with an invalid certificate has to present a valid one. */
const GRACE_MS = 1500;
const GRACE_POLL_MS = 100;
const PING_INTERVAL_MS = 5000;
/** A tunnel is dead after this many intervals without a reply. */
const PINGS_MISSED_MAX = 4;

/** The result of `authenticate`. */
export type Authentication = Verdict & { readonly chain: Chain | undefined };

/** Verifies the peer after the handshake. Waits for the Coordinators if its CA is new. */
export async function authenticate(
  socket: TLSSocket,
  context: ProxyContext,
): Promise<Authentication> {
  const sent = socket.getPeerCertificate(true) as Partial<
    ReturnType<TLSSocket['getPeerCertificate']> & {
      raw: Buffer;
      issuerCertificate: { raw?: Buffer };
    }
  > | null;
  const isTunnel = socket.alpnProtocol === TUNNEL_PROTOCOL && !socket.isSessionReused();
  const chain = isTunnel ? readChain([sent?.raw, sent?.issuerCertificate?.raw]) : undefined;
  const verdict = context.state().verifier.verify(chain);
  if (verdict.kind !== 'unknown-ca') return { ...verdict, chain };
  await countUnread(socket, context.refresh());
  return { ...context.state().verifier.verify(chain), chain };
}

/** One end of a tunnel. It closes the tunnel when the peer is no longer valid or reachable. */
export class Tunnel<Session extends Http2Session = Http2Session> {
  readonly session: Session;
  readonly peer: Peer;
  /** Called at every ping interval. */
  onTick: () => void = ignore;
  /** Called repeatedly while the peer's certificate is invalid. */
  onInvalid: () => void = ignore;
  readonly #context: ProxyContext;
  readonly #direction: 'inbound' | 'outbound';
  #chain: Chain;
  /** A newer chain of the peer, which may not be verifiable yet. */
  #offered: Chain | undefined;
  #notAfter = 0;
  #invalidSinceMs: number | undefined;
  #graceTimer: NodeJS.Timeout | undefined;
  #pingsMissed = 0;

  constructor(
    session: Session,
    verified: { readonly peer: Peer; readonly chain: Chain },
    direction: 'inbound' | 'outbound',
    context: ProxyContext,
  ) {
    this.session = session;
    this.peer = verified.peer;
    this.#chain = verified.chain;
    this.#direction = direction;
    this.#context = context;
    const timer = setInterval(() => this.#tick(), PING_INTERVAL_MS).unref();
    session.on('error', ignore).once('close', () => {
      clearInterval(timer);
      clearTimeout(this.#graceTimer);
    });
    session.once('remoteSettings', () => {
      if (!session.destroyed) session.setLocalWindowSize(SESSION_WINDOW_BYTES);
    });
  }

  /** Accepts a newer chain for the key that the peer proved in the handshake. */
  offer(headers: IncomingHttpHeaders): void {
    const parts = String(headers[CHAIN_HEADER]).split(' ', 2);
    const chain = readChain(parts.map((part) => Buffer.from(part, 'base64')));
    if (chain === undefined) return;
    const verdict = this.#context.state().verifier.verify(chain);
    const isSamePeer =
      verdict.kind !== 'foreign' &&
      verdict.peer.workload === this.peer.workload &&
      verdict.peer.ordinal === this.peer.ordinal &&
      chain.leaf.publicKey.equals(this.#chain.leaf.publicKey);
    if (!isSamePeer) return;
    this.#offered = chain;
    // This pod may not have been told of the update that created the CA.
    if (verdict.kind === 'unknown-ca') void this.#context.refresh();
  }

  /** Verifies the peer against the current CRLs. */
  verify(): void {
    clearTimeout(this.#graceTimer);
    if (this.session.destroyed) return;
    const { verifier, rules } = this.#context.state();
    if (this.#offered !== undefined && verifier.verify(this.#offered).kind === 'valid') {
      [this.#chain, this.#offered] = [this.#offered, undefined];
    }
    const verdict = verifier.verify(this.#chain);
    if (verdict.kind === 'valid') {
      [this.#notAfter, this.#invalidSinceMs] = [verdict.notAfter, undefined];
      return;
    }
    this.#invalidSinceMs ??= performance.now();
    if (performance.now() - this.#invalidSinceMs < GRACE_MS) {
      this.#graceTimer = setTimeout(() => this.verify(), GRACE_POLL_MS).unref();
      return this.onInvalid();
    }
    const ends = [this.peer.workload, rules.workload];
    const [caller = '', target = ''] = this.#direction === 'inbound' ? ends : ends.reverse();
    const edge = { direction: this.#direction, caller, target };
    this.#context.telemetry.deny({ ...edge, reason: 'revoked', detail: verdict.detail }, 'cut');
    this.abort();
  }

  /** Closes the tunnel and resets its streams. */
  abort(): void {
    this.session.destroy(ABORTED);
  }

  #tick(): void {
    if (this.session.destroyed) return;
    if (Date.now() + PING_INTERVAL_MS > this.#notAfter) this.verify();
    this.onTick();
    // Node sends no pings after GOAWAY.
    if (this.session.destroyed || this.session.closed) return;
    this.#pingsMissed += 1;
    if (this.#pingsMissed > PINGS_MISSED_MAX) return this.abort();
    this.session.ping((error) => {
      if (error === null) this.#pingsMissed = 0;
    });
  }
}
