/** The client side of the attested channel: one connection, used until it closes. */
import type {
  DescMessage,
  DescMethodBiDiStreaming,
  DescMethodClientStreaming,
  DescMethodServerStreaming,
  DescMethodUnary,
  MessageInitShape,
  MessageShape,
} from '@bufbuild/protobuf';
import { connectivityState as State } from '@grpc/grpc-js';
import { assert, type Clock } from '@witan/core';
import { resolveAddress } from './address.ts';
import { untilAborted } from '../abortable.ts';
import type {
  AttestedPeer,
  ChannelIdentity,
  ChannelProver,
  ChannelVerifier,
  CloseReason,
  Role,
} from '../channel.ts';
import {
  callNothing,
  callStream,
  callUnary,
  type CallChannel,
  type CallOptions,
  type ResponseStream,
} from './calls.ts';
import { clientContext } from '../handshake/danger-tls.ts';
import { dial, type Dialled } from './dial.ts';
import { raceDials } from './dial-race.ts';
import { TransportError } from '../errors.ts';
import type { OnTransportEvent, TransportEvent } from '../events.ts';
import { asTransportError, type Admission, type ExchangeParty } from '../handshake/exchange.ts';
import { canonicalEvidenceTypes } from '../handshake/hello.ts';
import { clientLimits, type ClientLimits } from '../limits.ts';
import { Trust } from '../handshake/peer-trust.ts';

/** Options of an outgoing connection. */
export interface ConnectOptions<Claims> {
  /** `host:port`; IPv6 addresses in brackets. */
  readonly address: string;
  /** Role of this endpoint. */
  readonly role: Role;
  readonly identity: ChannelIdentity;
  /** Needed for replica and initializer, absent for client. */
  readonly prover?: ChannelProver;
  /** Verifies the server, which is always a replica. */
  readonly verifier: ChannelVerifier<Claims>;
  /** Clock for verdict expiry. The connection closes when the peer's evidence stops being valid. */
  readonly clock: Clock;
  /** Cluster ID to send in HELLO, 32 bytes. */
  readonly clusterId?: Uint8Array;
  /** Timeout from DNS lookup to the peer's verdict, or to its HELLO if `turnTimeoutMs` is set. */
  readonly timeoutMs: number;
  /**
   * Timeout from the peer's HELLO to its verdict, while the server may be serving others first. If
   * absent, `timeoutMs` covers this phase too.
   */
  readonly turnTimeoutMs?: number;
  /**
   * TCP connect timeout for each IP address of `address`, for callers that have other endpoints to
   * try. Defaults to the rest of `timeoutMs`.
   */
  readonly reachTimeoutMs?: number;
  /** Called when the peer's HELLO has arrived. */
  readonly onGreeted?: () => void;
  /** Lets an overloaded server defer this connection with PEER_OVERLOADED. For workloads. */
  readonly asksAdmission?: boolean;
  readonly signal?: AbortSignal;
  readonly limits?: Partial<ClientLimits>;
  readonly onEvent?: OnTransportEvent;
}

/** A method on which the client sends or receives a stream. */
export type StreamingMethod<Input extends DescMessage, Output extends DescMessage> =
  | DescMethodBiDiStreaming<Input, Output>
  | DescMethodClientStreaming<Input, Output>
  | DescMethodServerStreaming<Input, Output>;

/** An established outgoing connection. It is used until it ends and never reconnects by itself. */
export interface AttestedConnection<Claims> {
  readonly peer: AttestedPeer<Claims>;
  /** @throws RemoteError if the server returned an error; TransportError if the transport failed */
  unary<Input extends DescMessage, Output extends DescMessage>(
    method: DescMethodUnary<Input, Output>,
    request: MessageInitShape<Input>,
    options?: CallOptions,
  ): Promise<MessageShape<Output>>;
  /**
   * Starts the call immediately and pulls requests with backpressure. For a method with a single
   * request, pass an iterable of one.
   *
   * @throws TransportError CONNECTION_CLOSED
   */
  stream<Input extends DescMessage, Output extends DescMessage>(
    method: StreamingMethod<Input, Output>,
    requests: AsyncIterable<MessageInitShape<Input>>,
    options?: CallOptions,
  ): ResponseStream<MessageShape<Output>>;
  /** Resolves when the peer's process has responded or the connection has ended; never rejects. */
  ping(): Promise<void>;
  /** Reverifies the peer against the current policy, and closes the connection on failure. */
  reverify(): Promise<boolean>;
  /** Settles once, when the connection has ended; never rejects. */
  readonly closed: Promise<CloseReason>;
  /** Closes the connection immediately; running calls fail. */
  close(reason?: string): void;
}

/**
 * Connects, proves and verifies.
 *
 * @throws TransportError with the code of the step that failed
 */
export async function connectAttested<Claims>(
  options: ConnectOptions<Claims>,
): Promise<AttestedConnection<Claims>> {
  const { role, prover, timeoutMs, turnTimeoutMs } = options;
  assert((role === 'client') === (prover === undefined), 'every role but client has a prover');
  clientContext(options.identity);
  const startedAtMs = performance.now();
  const abort = new AbortController();
  const limit = (ms: number): NodeJS.Timeout => setTimeout(() => abort.abort(tooSlow(ms)), ms);
  let timer = limit(timeoutMs);
  const onGreeted = (): void => {
    options.onGreeted?.();
    if (turnTimeoutMs === undefined) return;
    clearTimeout(timer);
    timer = limit(turnTimeoutMs);
  };
  const onAbort = (): void => {
    abort.abort(new TransportError('CONNECT_ABORTED', 'connection attempt was aborted locally'));
  };
  options.signal?.addEventListener('abort', onAbort, { once: true });
  if (options.signal?.aborted === true) onAbort();
  try {
    const dialled = await dialAny(options, abort.signal, onGreeted);
    return new Connection(dialled, options, performance.now() - startedAtMs);
  } catch (caught) {
    const error = asTransportError(caught);
    emit(options, { kind: 'handshake-failed', remoteAddress: options.address, error });
    throw error;
  } finally {
    clearTimeout(timer);
    options.signal?.removeEventListener('abort', onAbort);
  }
}

/** Races connection attempts to the IP addresses of a host name; see `raceDials`. */
async function dialAny<Claims>(
  options: ConnectOptions<Claims>,
  signal: AbortSignal,
  onGreeted: () => void,
): Promise<Dialled<Claims>> {
  const reason = (): TransportError => asTransportError(signal.reason);
  const addresses = await untilAborted(resolveAddress(options.address), signal, reason);
  const limits = { ...clientLimits(options.role), ...options.limits };
  const party = { ...partyOf(options), onGreeted };
  if (addresses.length === 0)
    throw new TransportError('ADDRESS_UNRESOLVED', 'host name has no IP address');
  const { reachTimeoutMs: reachMs = Infinity, asksAdmission = false } = options;
  return await raceDials(addresses, { reachMs, signal }, async (one) => {
    try {
      return await dial({ ...one, party, limits, asksAdmission });
    } catch (error) {
      if (!(error instanceof TransportError) || error.code !== 'ADMISSION_UNSUPPORTED') throw error;
      return await dial({ ...one, party, limits, asksAdmission: false });
    }
  });
}

function partyOf<Claims>(options: ConnectOptions<Claims>): ExchangeParty<Claims> {
  const { role, identity, clock, prover, clusterId, verifier } = options;
  return {
    side: 'client',
    role,
    identity,
    clock,
    prover,
    clusterId,
    verifiableTypes: canonicalEvidenceTypes(verifier.evidenceTypes ?? []),
    admit: (peerRole): Admission<Claims> => {
      if (peerRole === 'replica') return { kind: 'must-prove', role: peerRole, verifier };
      throw new TransportError('ROLE_REFUSED', 'a server must be a replica', { role: peerRole });
    },
  };
}

class Connection<Claims> implements AttestedConnection<Claims> {
  readonly closed: Promise<CloseReason>;
  readonly #dialled: Dialled<Claims>;
  readonly #trust: Trust<Claims>;
  #reason: CloseReason = { kind: 'lost' };
  #ended = false;
  #callsRunning = 0;

  constructor(dialled: Dialled<Claims>, options: ConnectOptions<Claims>, handshakeMs: number) {
    this.#dialled = dialled;
    const { socket, client, remoteAddress, result } = dialled;
    this.#trust = new Trust(result, remoteAddress, options.clock, (reason) => this.close(reason));
    const about = { remoteAddress, role: result.role, spkiSha256: this.peer.spkiSha256 };
    const { promise, resolve } = Promise.withResolvers<CloseReason>();
    this.closed = promise;
    const onClose = (): void => {
      this.#ended = true;
      this.#trust.stop();
      client.close();
      resolve(this.#reason);
      emit(options, { kind: 'connection-closed', ...about, reason: this.#reason });
    };
    emit(options, { kind: 'connection-established', ...about, handshakeMs });
    if (socket.closed) {
      onClose();
      return;
    }
    socket.once('close', onClose);
    client.getChannel().watchConnectivityState(State.READY, Infinity, () => this.#leave());
  }

  get peer(): AttestedPeer<Claims> {
    return this.#trust.peer;
  }

  async unary<Input extends DescMessage, Output extends DescMessage>(
    method: DescMethodUnary<Input, Output>,
    request: MessageInitShape<Input>,
    options: CallOptions = {},
  ): Promise<MessageShape<Output>> {
    return await callUnary(this.#channel(), method, request, options);
  }

  stream<Input extends DescMessage, Output extends DescMessage>(
    method: StreamingMethod<Input, Output>,
    requests: AsyncIterable<MessageInitShape<Input>>,
    options: CallOptions = {},
  ): ResponseStream<MessageShape<Output>> {
    return callStream(this.#channel(), method, requests, options);
  }

  async ping(): Promise<void> {
    if (!this.#ended) await callNothing(this.#channel());
  }

  reverify(): Promise<boolean> {
    return this.#trust.reverify();
  }

  close(reason: string = 'closed'): void {
    if (this.#reason.kind === 'lost') this.#reason = { kind: 'closed-here', reason };
    this.#ended = true;
    this.#trust.stop();
    this.#dialled.client.close();
    this.#dialled.socket.destroy();
  }

  #channel(): CallChannel {
    if (this.#ended) throw new TransportError('CONNECTION_CLOSED');
    return {
      client: this.#dialled.client,
      ended: () => this.#ended,
      begin: () => {
        this.#callsRunning += 1;
        return () => {
          this.#callsRunning -= 1;
          if (this.#ended) this.#leave();
        };
      },
    };
  }

  /**
   * Handles a server that is going away or has missed a keepalive ping. Running calls may finish.
   * New calls are refused, because they would make grpc-js reconnect. grpc-js only half-closes the
   * socket of a silent peer, which would then stay open for as long as TCP retransmits.
   */
  #leave(): void {
    this.#ended = true;
    if (this.#callsRunning === 0) this.#dialled.socket.destroy();
  }
}

function tooSlow(timeoutMs: number): TransportError {
  return new TransportError('HANDSHAKE_DEADLINE_EXCEEDED', {
    timeoutMs,
  });
}

function emit<Claims>(options: ConnectOptions<Claims>, event: TransportEvent): void {
  try {
    options.onEvent?.(event);
  } catch {
    // An event listener must not break the channel.
  }
}
