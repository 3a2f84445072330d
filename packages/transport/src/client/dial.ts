/**
 * One connection attempt to one IP address: grpc-js opens TCP, this file runs TLS and the
 * attestation exchange, then grpc-js starts HTTP/2. The result is a ready gRPC client over an
 * attested socket, or the first error with the socket closed.
 */
import type { Socket } from 'node:net';
import { connect as connectTls, type TLSSocket } from 'node:tls';
import { Client, connectivityState as State } from '@grpc/grpc-js';
import { untilAborted } from '../abortable.ts';
import { askAdmission } from '../admission/admission.ts';
import { AttestingCredentials } from './credentials.ts';
import { clientTlsOptions, tlsFailure } from '../handshake/danger-tls.ts';
import { TransportError } from '../errors.ts';
import {
  asTransportError,
  exchange,
  type ExchangeParty,
  type ExchangeResult,
} from '../handshake/exchange.ts';
import { FrameSocket } from '../handshake/frame-socket.ts';
import type { ClientLimits } from '../limits.ts';
import { addressText, tcpTarget, type TcpAddress } from './tcp-address.ts';
import { verdictOf } from '../handshake/verdict.ts';

/** Effectively infinite. A Node timer holds at most 2^31-1 ms. */
const NEVER_MS = 7 * 24 * 3_600_000;

/** Idle time before TCP keepalive probes start. The connection fails 10 s later (libuv). */
const PROBE_MS = 5_000;

/** Options of one connection attempt. */
export interface DialOptions<Claims> {
  readonly address: TcpAddress;
  /** TCP connect timeout in milliseconds; with Infinity only the signal applies. */
  readonly reachMs: number;
  readonly party: ExchangeParty<Claims>;
  readonly limits: ClientLimits;
  /** Cancels the attempt; the abort reason is a TransportError. */
  readonly signal: AbortSignal;
  readonly asksAdmission: boolean;
  /** Called when TCP is connected. */
  readonly onReached: () => void;
}

/** A ready client with its socket. */
export interface Dialled<Claims> {
  readonly client: Client;
  readonly socket: TLSSocket;
  readonly remoteAddress: string;
  readonly result: ExchangeResult<Claims>;
}

/** @throws TransportError; CONNECT_FAILED has the field `waitedMs` if no address responded */
export async function dial<Claims>(options: DialOptions<Claims>): Promise<Dialled<Claims>> {
  const { signal, address, reachMs } = options;
  const reaching = new PendingConnect(reachMs);
  let attested: Omit<Dialled<Claims>, 'client'> | undefined;
  const failed = Promise.withResolvers<never>();
  failed.promise.catch(() => undefined);
  const attest = async (tcp: Socket): Promise<Socket> => {
    reaching.done();
    options.onReached();
    // Without keepalive, a queued client would not notice that the server is gone.
    tcp.setKeepAlive(true, PROBE_MS);
    const remoteAddress = `${tcp.remoteAddress}:${tcp.remotePort}`;
    if (options.asksAdmission) {
      await untilAdmitted(tcp, options).catch((error: unknown) => {
        failed.reject(error);
        tcp.destroy();
        throw error;
      });
    }
    const socket = connectTls(clientTlsOptions(options.party.identity, tcp));
    // grpc-js removes its own listener, and an error event must always have one.
    socket.on('error', () => undefined);
    try {
      const result = await runExchange(socket, options);
      attested = { socket, remoteAddress, result };
      return socket;
    } catch (error) {
      failed.reject(error);
      // On rejection grpc-js destroys the TCP socket, which would drop our final VERDICT frame.
      await untilClosed(socket);
      throw error;
    }
  };
  const { target, options: addressOptions } = tcpTarget(address, reaching.signal);
  const client = new Client(target, new AttestingCredentials(attest, reaching.signal), {
    ...channelOptions(options.limits),
    ...addressOptions,
  });
  const notConnected = (): TransportError => {
    const waited = reaching.isLate ? { waitedMs: reachMs } : {};
    const fields = { target: addressText(address), ...waited };
    return new TransportError('CONNECT_FAILED', 'cannot connect', fields);
  };
  try {
    const ready = untilReady(client, notConnected);
    await untilAborted(Promise.race([ready, failed.promise]), signal, () => reasonOf(signal));
    if (attested === undefined) throw notConnected();
    return { client, ...attested };
  } catch (error) {
    client.close();
    reaching.giveUp();
    attested?.socket.destroy();
    throw error;
  }
}

/** A pending TCP connect that can be cancelled or time out. */
class PendingConnect {
  readonly #abort = new AbortController();
  readonly #timer: NodeJS.Timeout | undefined;
  #isDone = false;
  #isLate = false;

  constructor(reachMs: number) {
    if (reachMs === Infinity) return;
    this.#timer = setTimeout(() => {
      // After an event loop stall the connect may have completed; let that be handled first.
      setImmediate(() => {
        this.#isLate = !this.#isDone;
        this.giveUp();
      });
    }, reachMs);
  }

  /** Aborting this signal destroys the TCP socket. */
  get signal(): AbortSignal {
    return this.#abort.signal;
  }

  get isLate(): boolean {
    return this.#isLate;
  }

  /** Hands the socket over to the exchange, which may still have to send a final VERDICT. */
  done(): void {
    this.#isDone = true;
    clearTimeout(this.#timer);
  }

  giveUp(): void {
    clearTimeout(this.#timer);
    if (!this.#isDone) this.#abort.abort();
  }
}

async function untilAdmitted<Claims>(
  tcp: Socket,
  { party, signal }: DialOptions<Claims>,
): Promise<void> {
  await untilAborted(askAdmission(tcp), signal, () => reasonOf(signal));
  // Like HELLO, the answer shows that the server is alive, and a queue may follow.
  party.onGreeted?.();
}

async function runExchange<Claims>(
  socket: TLSSocket,
  { party, limits, signal }: DialOptions<Claims>,
): Promise<ExchangeResult<Claims>> {
  const abortTls = (): void => void socket.destroy();
  signal.addEventListener('abort', abortTls, { once: true });
  try {
    await untilAborted(untilSecure(socket), signal, () => reasonOf(signal));
  } catch (error) {
    socket.destroy();
    throw error;
  } finally {
    signal.removeEventListener('abort', abortTls);
  }
  const frames = new FrameSocket(socket, limits);
  const abortExchange = (): void => frames.fail(reasonOf(signal));
  signal.addEventListener('abort', abortExchange, { once: true });
  if (signal.aborted) abortExchange();
  try {
    const result = await exchange(socket, frames, party);
    frames.release();
    return result;
  } catch (caught) {
    const error = asTransportError(caught);
    frames.end(error, verdictOf(error.code));
    throw error;
  } finally {
    signal.removeEventListener('abort', abortExchange);
  }
}

function untilSecure(socket: TLSSocket): Promise<void> {
  return new Promise((resolve, reject) => {
    socket.once('secureConnect', resolve);
    socket.once('error', (cause) => reject(tlsFailure(cause)));
    socket.once('close', () => {
      reject(new TransportError('PEER_CLOSED', 'peer closed the connection'));
    });
  });
}

function untilClosed(socket: TLSSocket): Promise<void> {
  return new Promise((resolve) => {
    if (socket.closed) resolve();
    else socket.once('close', () => resolve());
  });
}

/** Settles when HTTP/2 is up, or when grpc-js gives up on its only address. */
function untilReady(client: Client, notConnected: () => TransportError): Promise<void> {
  const channel = client.getChannel();
  return new Promise((resolve, reject) => {
    // Only the first check may connect: grpc-js would do that even on a closed channel.
    const check = (connects: boolean): void => {
      const state = channel.getConnectivityState(connects);
      if (state === State.READY) resolve();
      else if (state === State.TRANSIENT_FAILURE || state === State.SHUTDOWN) {
        reject(notConnected());
      } else channel.watchConnectivityState(state, Infinity, () => check(false));
    };
    check(true);
  });
}

function reasonOf(signal: AbortSignal): TransportError {
  return asTransportError(signal.reason);
}

function channelOptions(limits: ClientLimits): Record<string, number | string> {
  const options: Record<string, number | string> = {
    'grpc.default_authority': 'witan',
    'grpc.enable_channelz': 0,
    'grpc.enable_http_proxy': 0,
    'grpc.enable_retries': 0,
    // Otherwise a stream without a response retains 1 MiB of sent messages, each in a 64 KiB pool.
    'grpc.per_rpc_retry_buffer_size': 0,
    'grpc.service_config_disable_resolution': 1,
    'grpc.use_local_subchannel_pool': 1,
    // Closing a client does not stop this timer, which retains the failed attempt until it fires.
    // The credentials refuse the reconnect.
    'grpc.initial_reconnect_backoff_ms': 100,
    'grpc.client_idle_timeout_ms': NEVER_MS,
    'grpc.max_receive_message_length': limits.responseBytesMax ?? limits.messageBytesMax,
    'grpc.max_send_message_length': limits.updateBytesMax ?? limits.messageBytesMax,
  };
  if (limits.keepaliveIdleMs > 0) {
    options['grpc.keepalive_time_ms'] = limits.keepaliveIdleMs;
    options['grpc.keepalive_timeout_ms'] = limits.keepaliveTimeoutMs;
    options['grpc.keepalive_permit_without_calls'] = 1;
  }
  return options;
}
