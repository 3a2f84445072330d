/**
 * The server side of the attested channel: accepts TCP, runs TLS and the attestation exchange, and
 * gives each accepted connection its own gRPC server. All input before the verdict is untrusted, so
 * every connection is counted from its first packet and has a deadline. When a limit is reached,
 * the caller with the most connections loses one to the new connection.
 */
import { setImmediate } from 'node:timers/promises';
import { createServer as createTcpServer, type Server as TcpServer, type Socket } from 'node:net';
import {
  createServer as createTlsServer,
  type Server as TlsServer,
  type TLSSocket,
} from 'node:tls';
import { assert, unreachable, type Clock } from '@witan/core';
import { CALL_OVER } from '../abortable.ts';
import { AdmissionControl } from '../admission/admission-control.ts';
import { addressKey, Attempt } from './pending-connection.ts';
import { CallGuards, type CallGuard } from './call-guard.ts';
import type {
  AttestedPeer,
  ChannelIdentity,
  ChannelProver,
  ChannelVerifier,
  ProvingRole,
  Role,
} from '../channel.ts';
import { serverTlsOptions, tlsFailure } from '../handshake/danger-tls.ts';
import { TransportError, throwIfBroken } from '../errors.ts';
import type { OnTransportEvent, TransportEvent } from '../events.ts';
import {
  asTransportError,
  exchange,
  reverifyPeer,
  type Admission,
  type ExchangeResult,
} from '../handshake/exchange.ts';
import { chooseEvicted, networkOf, type Caller } from './fair-share.ts';
import { FrameSocket } from '../handshake/frame-socket.ts';
import { canonicalEvidenceTypes } from '../handshake/hello.ts';
import { SERVER_LIMITS, type ServerLimits } from '../limits.ts';
import { MemoryBudget, type Account } from './memory-budget.ts';
import { EstablishedConnection } from './connection.ts';
import type { ServiceRegistration } from './services.ts';
import { ConcurrencyLimiter } from '../admission/concurrency-limiter.ts';
import { verdictOf } from '../handshake/verdict.ts';

/** Options of a server. */
export interface AttestedServerOptions<Claims> {
  readonly identity: ChannelIdentity;
  readonly prover: ChannelProver;
  /** A proving role without a verifier is refused. */
  readonly verifiers: Readonly<Partial<Record<ProvingRole, ChannelVerifier<Claims>>>>;
  /** Clock for verdict expiry. A connection closes when the peer's evidence stops being valid. */
  readonly clock: Clock;
  /** Whether peers of role client are served; default true. */
  readonly acceptClients?: boolean;
  /** Cluster ID to send in HELLO, 32 bytes; undefined while this server is in no cluster. */
  readonly helloClusterId: () => Uint8Array | undefined;
  /** Called once per connection. The peer can reach only the services returned. */
  readonly services: (peer: AttestedPeer<Claims>) => readonly ServiceRegistration<Claims>[];
  readonly limits?: Partial<ServerLimits>;
  readonly onEvent: OnTransportEvent;
}

/** An established incoming connection. */
export interface ServerConnection<Claims> {
  /** Unique in this server. */
  readonly id: number;
  readonly peer: AttestedPeer<Claims>;
  /** Unix time in milliseconds. */
  readonly establishedAtMs: number;
}

/** Where to listen; port 0 picks a free one. */
export interface ListenAddress {
  readonly host: string;
  readonly port: number;
}

/** A server of attested connections. */
export interface AttestedServer<Claims> {
  /** The budget of all peers but replicas. Other listeners of the process may share it. */
  readonly memory: MemoryBudget;
  /** @throws TransportError LISTEN_FAILED, SERVER_CLOSED */
  listen(address: ListenAddress): Promise<{ readonly port: number }>;
  connections(): readonly ServerConnection<Claims>[];
  /** Closes the matching connections immediately. @returns the number closed */
  closeConnections(
    predicate: (connection: ServerConnection<Claims>) => boolean,
    reason: string,
  ): number;
  /**
   * Reverifies every attested peer against the current policy and closes the connections that fail.
   * Peers still in their handshake are reverified before they are served.
   * @param isUnaffected selects established workloads for which the policy has not changed
   * @returns the number of connections closed
   */
  reverifyConnections(isUnaffected?: (peer: AttestedPeer<Claims>) => boolean): Promise<number>;
  /** Stops listening, lets running calls finish for `graceMs` (default 1000), then ends all. */
  close(graceMs?: number): Promise<void>;
}

const GRACE_MS = 1_000;
/** On a full server, a handshake that takes longer is evicted before established connections. */
const HANDSHAKE_GRACE_MS = 3_000;
const LISTEN_BACKLOG = 4_096;
const REVERIFIED_PER_TURN = 16;
/** A frame is held in the parser's buffer, which doubles as it grows, and as its payload. */
const FRAME_COPIES = 3;
/** Ordinary evidence, and one small call, are part of the cost of a connection. */
const EVIDENCE_ALLOWANCE_BYTES = 64 * 1024;
const CALL_ALLOWANCE_BYTES = 16 * 1024;

/**
 * Makes a server; it listens once `listen` is called.
 *
 * @throws TransportError IDENTITY_MISMATCH
 */
export function createAttestedServer<Claims>(
  options: AttestedServerOptions<Claims>,
): AttestedServer<Claims> {
  return new Listener(options);
}

class Listener<Claims> implements AttestedServer<Claims> {
  readonly memory: MemoryBudget;
  readonly #guards: CallGuards;
  readonly #options: AttestedServerOptions<Claims>;
  readonly #limits: ServerLimits;
  readonly #verifiableTypes: readonly string[];
  readonly #tcp: TcpServer;
  readonly #tls: TlsServer;
  /** Keyed by TCP 4-tuple, because a TLS socket does not expose its underlying socket. */
  readonly #attempts = new Map<string, Attempt>();
  readonly #connections = new Set<EstablishedConnection<Claims>>();
  /** One limiter per role, so that replicas and owners do not queue behind a thousand pods. */
  readonly #turns: Readonly<Record<Role, ConcurrencyLimiter>>;
  readonly #admission: AdmissionControl;
  /** The attempts that are not established yet, oldest first. */
  readonly #handshakes = new Set<Attempt>();
  /** Connections of unattested peers. */
  readonly #clients = new Map<EstablishedConnection<Claims>, Caller>();
  #nextId = 1;
  /** Number of reverification rounds. A verdict from an earlier round may be stale. */
  #reverifications = 0;
  #closed: Promise<void> | undefined;

  constructor(options: AttestedServerOptions<Claims>) {
    this.#options = options;
    this.#limits = { ...SERVER_LIMITS, ...options.limits };
    this.memory = new MemoryBudget(this.#limits.memoryBytesMax);
    this.#guards = new CallGuards(this.memory);
    const turns = (): ConcurrencyLimiter => new ConcurrencyLimiter(this.#limits.turnsAtOnceMax);
    this.#turns = { replica: turns(), initializer: turns(), client: turns() };
    this.#admission = new AdmissionControl(this.#turns.initializer, this.#limits);
    this.#verifiableTypes = canonicalEvidenceTypes(
      Object.values(options.verifiers).flatMap((verifier) => verifier.evidenceTypes ?? []),
    );
    this.#tls = createTlsServer(
      serverTlsOptions(options.identity, this.#limits.handshakeTimeoutMs),
    );
    // Session resumption is disabled: every lookup misses.
    this.#tls.on('resumeSession', (_id, found) => found(null, undefined));
    this.#tls.on('secureConnection', (socket) => void this.#attest(socket));
    this.#tls.on('tlsClientError', (error, socket) => this.#tlsFailed(error, socket));
    this.#tcp = createTcpServer({ noDelay: true }, (raw) => this.#accept(raw));
  }

  listen({ host, port }: ListenAddress): Promise<{ readonly port: number }> {
    return new Promise((resolve, reject) => {
      if (this.#closed !== undefined) {
        reject(new TransportError('SERVER_CLOSED'));
        return;
      }
      const onError = (cause: unknown): void => {
        reject(new TransportError('LISTEN_FAILED', { host, port }, cause));
      };
      this.#tcp.once('error', onError);
      this.#tcp.listen({ host, port, backlog: LISTEN_BACKLOG }, () => {
        this.#tcp.off('error', onError);
        this.#tcp.on('error', (error) => this.#emit({ kind: 'listener-failed', error }));
        const address = this.#tcp.address();
        assert(address !== null && typeof address === 'object', 'a TCP server has a TCP address');
        resolve({ port: address.port });
      });
    });
  }

  connections(): readonly ServerConnection<Claims>[] {
    return [...this.#connections].map((connection) => connection.view);
  }

  closeConnections(
    predicate: (connection: ServerConnection<Claims>) => boolean,
    reason: string,
  ): number {
    const matching = [...this.#connections].filter((connection) => predicate(connection.view));
    for (const connection of matching) connection.close(reason);
    return matching.length;
  }

  async reverifyConnections(
    isUnaffected?: (peer: AttestedPeer<Claims>) => boolean,
  ): Promise<number> {
    this.#reverifications += 1;
    const all: Promise<boolean>[] = [];
    const workloads: EstablishedConnection<Claims>[] = [];
    for (const connection of this.#connections) {
      if (connection.view.peer.role === 'initializer') workloads.push(connection);
      else all.push(connection.reverify());
    }
    // Thousands of workloads at once would block the event loop past an election timeout.
    for (const [at, connection] of workloads.entries()) {
      if (at > 0 && at % REVERIFIED_PER_TURN === 0) await setImmediate();
      if (isUnaffected?.(connection.view.peer) === true) continue;
      if (this.#connections.has(connection)) all.push(connection.reverify());
    }
    const stillGood = await Promise.all(all);
    return stillGood.filter((good) => !good).length;
  }

  close(graceMs: number = GRACE_MS): Promise<void> {
    this.#closed ??= new Promise((resolve) => {
      const timer = setTimeout(() => {
        for (const connection of this.#connections) connection.close('server closed');
      }, graceMs);
      const done = (): void => {
        clearTimeout(timer);
        resolve();
      };
      this.#tcp.close(done);
      for (const attempt of this.#attempts.values()) {
        if (attempt.state !== 'established') {
          attempt.fail(new TransportError('SERVER_CLOSED'));
        }
      }
      for (const connection of this.#connections) connection.drain('server closed', graceMs);
    });
    return this.#closed;
  }

  #accept(raw: Socket): void {
    raw.on('error', () => undefined);
    const key = addressKey(raw);
    if (key === undefined) {
      raw.destroy();
      return;
    }
    const attempt = new Attempt(raw, key);
    this.#attempts.set(key, attempt);
    this.#handshakes.add(attempt);
    this.#enforceLimits();
    if (raw.destroyed) return;
    attempt.limit(this.#limits.handshakeTimeoutMs);
    const closed = new AbortController();
    raw.once('close', () => {
      closed.abort(CALL_OVER);
      this.#forget(attempt);
      attempt.over();
      this.#report(attempt, new TransportError('PEER_CLOSED', 'peer closed the connection'));
    });
    this.#startTls(attempt, closed.signal).catch(throwIfBroken);
  }

  async #startTls(attempt: Attempt, closed: AbortSignal): Promise<void> {
    const { raw, remoteAddress } = attempt;
    const outcome = await this.#admission.admit(raw, networkOf(raw.remoteAddress), closed);
    if (outcome === 'deferred') {
      attempt.state = 'failed';
      this.#emit({ kind: 'connection-deferred', remoteAddress });
    }
    if (outcome === 'admitted' && !raw.destroyed) this.#tls.emit('connection', raw);
    else raw.destroy();
  }

  #forget(attempt: Attempt): void {
    this.#handshakes.delete(attempt);
    this.#admission.release(attempt.raw);
    if (this.#attempts.get(attempt.key) === attempt) this.#attempts.delete(attempt.key);
  }

  #enforceLimits(): void {
    const { connectionsMax, handshakesInFlightMax } = this.#limits;
    if (this.#handshakes.size > handshakesInFlightMax) {
      const fields = { expected: handshakesInFlightMax };
      this.#evict([...this.#handshakes], new TransportError('TOO_MANY_HANDSHAKES', fields));
    } else if (this.#attempts.size > connectionsMax) {
      const fields = { expected: connectionsMax };
      const error = new TransportError('TOO_MANY_CONNECTIONS', fields);
      // An idle pod returns at its next poll. One that waits for a change would return at once.
      const nowMs = performance.now();
      const activeMs = ({ activity, startedAtMs }: Attempt): number =>
        activity?.lastActiveMs(nowMs) ?? (nowMs - startedAtMs > HANDSHAKE_GRACE_MS ? 0 : nowMs);
      this.#evict(
        [...this.#attempts.values()].sort((a, b) => activeMs(a) - activeMs(b)),
        error,
      );
    }
  }

  /** @param attempts most expendable first; the last is the new one, which is never protected */
  #evict(attempts: readonly Attempt[], error: TransportError): void {
    const evicted = chooseEvicted(attempts.filter(({ isProtected }) => !isProtected));
    assert(evicted !== undefined, 'the new connection can be evicted');
    this.#forget(evicted);
    if (evicted.state === 'handshake') evicted.state = 'failed';
    evicted.fail(error);
    this.#emit({ kind: 'connection-dropped', remoteAddress: evicted.remoteAddress, error });
  }

  #tlsFailed(cause: unknown, socket: TLSSocket): void {
    const attempt = this.#attemptOf(socket);
    if (attempt !== undefined) attempt.failure ??= tlsFailure(cause);
    socket.destroy();
  }

  #attemptOf(socket: TLSSocket): Attempt | undefined {
    const key = addressKey(socket);
    return key === undefined ? undefined : this.#attempts.get(key);
  }

  /** Reports a failed attempt, once. */
  #report(attempt: Attempt, otherwise: TransportError): void {
    if (attempt.state !== 'handshake') return;
    attempt.state = 'failed';
    const error = attempt.failure ?? otherwise;
    this.#emit({ kind: 'handshake-failed', remoteAddress: attempt.remoteAddress, error });
  }

  async #attest(socket: TLSSocket): Promise<void> {
    const attempt = this.#attemptOf(socket);
    if (attempt === undefined || attempt.failure !== undefined) {
      socket.on('error', () => undefined);
      socket.destroy();
      return;
    }
    const account = this.#accountOf(attempt, EVIDENCE_ALLOWANCE_BYTES);
    const frames = new FrameSocket(socket, this.#limits, (bytes) =>
      account.add(bytes * FRAME_COPIES),
    );
    attempt.frames = frames;
    try {
      let judgedAt = this.#reverifications;
      let result = await exchange(socket, frames, {
        side: 'server',
        caller: networkOf(attempt.raw.remoteAddress),
        role: 'replica',
        identity: this.#options.identity,
        clock: this.#options.clock,
        prover: this.#options.prover,
        clusterId: this.#options.helloClusterId(),
        verifiableTypes: this.#verifiableTypes,
        admit: (role) => this.#admit(role),
        onGreeted: () => attempt.limit(this.#limits.handshakeTimeoutMs),
        inTurn: (role, work) => this.#inTurn(attempt, frames, role, work),
      });
      // The peer may have delayed its own verdict while the policy changed (I1).
      while (judgedAt !== this.#reverifications) {
        judgedAt = this.#reverifications;
        result = await frames.guard(reverifyPeer(result, this.#options.clock));
      }
      frames.release();
      account.close();
      this.#establish(attempt, socket, result);
    } catch (caught) {
      const error = attempt.failure ?? asTransportError(caught);
      attempt.failure = error;
      attempt.isProtected = false;
      this.#report(attempt, error);
      account.close();
      frames.end(error, verdictOf(error.code));
    }
  }

  #accountOf(attempt: Attempt, allowanceBytes: number): Account {
    const { caller, remoteAddress } = attempt;
    const evict = (): void => {
      const error = new TransportError('MEMORY_BUDGET_EXCEEDED', {
        expected: this.memory.limitBytes,
      });
      if (attempt.state === 'handshake') attempt.state = 'failed';
      attempt.fail(error);
      this.#emit({ kind: 'connection-dropped', remoteAddress, error });
    };
    return this.memory.open({ caller, allowanceBytes, evict });
  }

  #guardOf(attempt: Attempt, role: Role): CallGuard | undefined {
    if (role === 'replica') return undefined;
    const account = this.#accountOf(attempt, CALL_ALLOWANCE_BYTES);
    if (attempt.raw.destroyed) account.close();
    attempt.raw.once('close', () => account.close());
    return this.#guards.guardOf(role, networkOf(attempt.raw.remoteAddress), account);
  }

  /** Runs `work` under the concurrency limit. The handshake timeout is suspended while queued. */
  #inTurn<Value>(
    attempt: Attempt,
    { signal }: FrameSocket,
    role: Role,
    work: () => Promise<Value>,
  ): Promise<Value> {
    attempt.limit(this.#limits.turnTimeoutMs);
    return this.#turns[role].run(networkOf(attempt.raw.remoteAddress), signal, () => {
      attempt.isProtected = true;
      attempt.limit(this.#limits.handshakeTimeoutMs);
      return work();
    });
  }

  /** @throws TransportError ROLE_REFUSED */
  #admit(role: Role): Admission<Claims> {
    switch (role) {
      case 'client':
        if (!(this.#options.acceptClients ?? true)) break;
        return { kind: 'without-evidence' };
      case 'replica':
      case 'initializer': {
        const verifier = this.#options.verifiers[role];
        if (verifier !== undefined) return { kind: 'must-prove', role, verifier };
        break;
      }
      default:
        return unreachable(role);
    }
    throw new TransportError('ROLE_REFUSED', 'peers of this role are not served', { role });
  }

  /**
   * Unattested peers must not crowd out attested ones. At the limit, closes the longest-idle
   * connection of the caller that has the most unattested connections.
   */
  #addClient(added: EstablishedConnection<Claims>, caller: Caller): void {
    this.#clients.set(added, caller);
    const expected = this.#limits.clientConnectionsMax;
    if (this.#clients.size <= expected) return;
    const nowMs = performance.now();
    const held = [...this.#clients].map(([connection, from]) => ({
      connection,
      caller: from,
      activeMs: connection === added ? nowMs : connection.activity.lastActiveMs(nowMs),
    }));
    const evicted = chooseEvicted(held.toSorted((a, b) => a.activeMs - b.activeMs));
    assert(evicted !== undefined, 'there is a client');
    this.#clients.delete(evicted.connection);
    evicted.connection.close('too many connections of clients');
  }

  #establish(attempt: Attempt, socket: TLSSocket, result: ExchangeResult<Claims>): void {
    attempt.over();
    const { remoteAddress } = attempt;
    const guard = this.#guardOf(attempt, result.role);
    const connection: EstablishedConnection<Claims> = new EstablishedConnection(
      this.#nextId,
      socket,
      remoteAddress,
      result,
      this.#limits.perRole[result.role],
      {
        services: this.#options.services,
        clock: this.#options.clock,
        guard,
        idleMs: result.role === 'client' ? this.#limits.clientIdleMs : undefined,
        onPrivateError: ({ peer }, method, error) => {
          const { role, spkiSha256 } = peer;
          this.#emit({ kind: 'call-failed', method, role, spkiSha256, error });
        },
        onEnded: (ended, reason) => {
          this.#connections.delete(ended);
          this.#clients.delete(ended);
          const { role, spkiSha256 } = ended.view.peer;
          this.#emit({ kind: 'connection-closed', remoteAddress, role, spkiSha256, reason });
        },
      },
    );
    this.#nextId += 1;
    this.#handshakes.delete(attempt);
    this.#admission.release(attempt.raw);
    attempt.state = 'established';
    attempt.activity = connection.activity;
    attempt.isProtected = result.role === 'replica';
    if (result.role === 'client') this.#addClient(connection, attempt.caller);
    this.#connections.add(connection);
    const handshakeMs = performance.now() - attempt.startedAtMs;
    const { role, spkiSha256 } = connection.view.peer;
    this.#emit({ kind: 'connection-established', remoteAddress, role, spkiSha256, handshakeMs });
    // Evidence is kept for reverification.
    const evidenceBytes = result.judged?.request.evidence.byteLength ?? 0;
    guard?.account.add(Math.max(0, evidenceBytes - EVIDENCE_ALLOWANCE_BYTES));
  }

  #emit(event: TransportEvent): void {
    try {
      this.#options.onEvent(event);
    } catch {
      // An event listener must not break the channel.
    }
  }
}
