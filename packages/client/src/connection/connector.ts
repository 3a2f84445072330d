/**
 * Finds a replica that responds: tries the endpoints in turn, attests each before sending a
 * request, and reuses the connection for the next call. One deadline covers all attempts.
 */
import { backoffMs, type Clock, type ClusterId, type Random } from '@witan/core';
import { createIncarnationIdentity, nodeCrypto, nodeRandom, systemClock } from '@witan/keys';
import { fromHex } from '@witan/core';
import { RecentSnpChains, rememberingSignatures } from '@witan/attestation';
import {
  connectAttested,
  type AttestedConnection,
  type ChannelIdentity,
  type ConnectOptions,
} from '@witan/transport';
import { Admission } from '../admission.ts';
import { connectApproved, UNVERIFIED, type Dial } from './approved-connection.ts';
import { pause, shuffled, withJitter } from './backoff.ts';
import {
  coordinatorVerifier,
  type AppraisalSettings,
  type CoordinatorClaims,
} from '../trust/coordinator-verifier.ts';
import { ClientError } from '../errors.ts';
import { failureOf, isAddress, isSilence, isUnconnected, type Failure } from './failures.ts';
import { Outcomes } from './outcomes.ts';
import { raceConnections, type Connected } from './stalls.ts';
import { whyNotServed } from './why-not-served.ts';
import {
  BACKOFF_MS_MAX,
  BACKOFF_MS_MIN,
  CONNECT_TIMEOUT_MS_DEFAULT,
  ENDPOINTS_MAX,
  REACH_MS,
  SLOW_MS,
  TIMEOUT_MS_DEFAULT,
  type ClientOptions,
} from '../options.ts';

export type Connection = AttestedConnection<CoordinatorClaims>;

/** The context of one attempt. */
export interface Attempt extends Pick<ClientOptions, 'gpuEvidence'> {
  readonly endpoint: string;
  readonly connection: Connection;
  /** Time remaining until the operation's deadline. */
  readonly timeoutMs: number;
  /** Whether to give up early on a replica that stalls. Later attempts wait for a slow one. */
  readonly isImpatient?: boolean;
  /** Time that this attempt spent on connecting. */
  readonly connectMs?: number;
}

/** How long one attempt waits, in milliseconds. */
interface Times {
  readonly leftMs: number;
  /** For the TCP connect alone; absent where there is no other endpoint to try. */
  readonly reachMs?: number | undefined;
  /** The endpoint to race if the handshake stalls; absent to wait instead. */
  readonly rival?: string | undefined;
}

/** A cluster has few replicas, and each of them one chip at a time. */
const SNP_CHAINS_MAX = 8;
/** Reports are appraised on connecting, and again against the manifest in the response. */
const SIGNATURES_MAX = 64;

/** A round that reached no replica caused no load, so it counts this little for the backoff. */
const UNCONNECTED_WEIGHT = 0.25;

/** A workload that waits for changes must notice a replica that has vanished. */
const WORKLOAD_KEEPALIVE = { keepaliveIdleMs: 5_000, keepaliveTimeoutMs: 10_000 };

export class Connector {
  readonly settings: AppraisalSettings;
  readonly random: Random;
  readonly endpoints: readonly string[];
  readonly #options: ClientOptions;
  readonly #clusterId: () => ClusterId | undefined;
  readonly #admission: Admission;
  #identity: Promise<ChannelIdentity> | undefined;
  #current: Connected<CoordinatorClaims> | undefined;

  /** @throws ClientError CLIENT_ENDPOINTS_INVALID */
  constructor(options: ClientOptions, clusterId: () => ClusterId | undefined) {
    this.endpoints = checkEndpoints(options.endpoints);
    this.#options = options;
    this.#clusterId = clusterId;
    const clock: Clock = options.clock ?? systemClock;
    const crypto = rememberingSignatures(options.crypto ?? nodeCrypto, SIGNATURES_MAX);
    const { developmentRoots = 'as-listed', endorsements } = options;
    const snpChainCache = new RecentSnpChains(SNP_CHAINS_MAX);
    this.settings = { clock, crypto, developmentRoots, endorsements, snpChainCache };
    this.random = options.random ?? nodeRandom;
    this.#admission =
      options.shared?.admissionFor(this.timeoutMs) ?? new Admission(() => this.timeoutMs);
  }

  get timeoutMs(): number {
    return this.#options.timeoutMs ?? TIMEOUT_MS_DEFAULT;
  }

  /**
   * Runs an operation on some replica. It may run more than once, so it must be safe to repeat.
   *
   * @throws ClientError
   */
  async run<Value>(operation: (attempt: Attempt) => Promise<Value>): Promise<Value> {
    this.#options.shared?.throwIfRefused();
    const ended = new AbortController();
    const slow = setTimeout(() => {
      this.#options.onEvent?.({ kind: 'slow', ended: ended.signal });
    }, SLOW_MS);
    try {
      return await this.#search(operation);
    } finally {
      clearTimeout(slow);
      ended.abort();
    }
  }

  async #search<Value>(operation: (attempt: Attempt) => Promise<Value>): Promise<Value> {
    const endsAtMs = performance.now() + this.timeoutMs;
    let queue = this.#order();
    const outcomes = new Outcomes();
    let reason: ClientError | undefined;
    const giveUp = (): ClientError => {
      const error = outcomes.error();
      return error.code === 'CLIENT_NOT_SERVED' ? (reason ?? error) : error;
    };
    let backoffRounds = 0;
    for (let round = 1; ; round += 1) {
      const hints: string[] = [];
      let allRefused = true;
      let allSilent = true;
      let noneReached = true;
      for (const [at, endpoint] of queue.entries()) {
        const leftMs = endsAtMs - performance.now();
        if (leftMs <= 0) throw giveUp();
        // The timeout for a silent endpoint doubles every other round, so it does not delay the
        // others. A single endpoint may be a Service that routes the next attempt to another
        // replica.
        const doubled = Math.floor((round - 1) / 2);
        const reachMs = Math.min(REACH_MS * 2 ** doubled, CONNECT_TIMEOUT_MS_DEFAULT);
        // Race only until a replica has been reached, to add no load to a busy cluster.
        const rival = outcomes.hasReached ? undefined : (queue[at + 1] ?? queue[0]);
        const outcome = await this.#attempt(endpoint, { leftMs, reachMs, rival }, operation);
        if (outcome.kind === 'done') return outcome.value;
        if (outcome.kind === 'final') throw outcome.error;
        outcomes.add(endpoint, outcome);
        allSilent &&= isSilence(outcome);
        noneReached &&= isUnconnected(outcome);
        if (outcome.kind === 'elsewhere') {
          allRefused = false;
          if (outcome.hint !== undefined) hints.push(outcome.hint);
        } else if (outcome.kind === 'deferred') {
          allRefused = false;
          // Timers can fire a millisecond early.
          const asksMs =
            Math.max(0, Math.ceil(this.#admission.asksUntilMs - performance.now())) + 2;
          const delayMs = Math.min(withJitter(outcome.retryAfterMs, this.random), asksMs);
          if (!(await this.#pause(delayMs, endsAtMs))) throw giveUp();
          // Retrying on the open connection saves the cluster an attestation.
          if (this.#endpoint !== undefined) break;
        }
      }
      if (allRefused) throw this.#refusedByAll(giveUp());
      const refused = outcomes.error();
      if (refused.code === 'CLIENT_NOT_SERVED') {
        // The reason can change. Asking costs a connection, so do it at growing intervals.
        if (Number.isInteger(Math.log2(round))) {
          const now = await this.#whyNotServed(refused, endsAtMs - performance.now());
          reason = now === refused ? (reason ?? now) : now;
        }
      }
      // Connect timeouts caused no load and already acted as a delay.
      backoffRounds += noneReached ? UNCONNECTED_WEIGHT : 1;
      if (!allSilent && !(await this.#wait(Math.ceil(backoffRounds), endsAtMs))) throw giveUp();
      // A hint is an address like any other: the Coordinator behind it is attested first.
      queue = [...new Set([...hints, ...this.#order()])];
    }
  }

  /**
   * Runs an operation on exactly one endpoint, once.
   *
   * @throws ClientError
   */
  async runAt<Value>(
    endpoint: string,
    operation: (attempt: Attempt) => Promise<Value>,
  ): Promise<Value> {
    const outcome = await this.#attempt(endpoint, { leftMs: this.timeoutMs }, operation);
    if (outcome.kind === 'done') return outcome.value;
    throw outcome.error;
  }

  /** Closes the cached connection, unless it is shared. */
  close(): void {
    this.#current?.connection.close('client closed');
    this.#current = undefined;
  }

  /** Of the open connection. */
  get #endpoint(): string | undefined {
    return (this.#options.shared ?? this.#current)?.endpoint;
  }

  #refusedByAll(error: ClientError): ClientError {
    this.#options.shared?.refused(error);
    return error;
  }

  async #attempt<Value>(
    first: string,
    times: Times,
    operation: (attempt: Attempt) => Promise<Value>,
  ): Promise<{ readonly kind: 'done'; readonly value: Value } | Failure> {
    const startedAtMs = performance.now();
    const { shared } = this.#options;
    // Running pods rely on keepalive: after a rotation, all of them would leave a busy replica.
    const isImpatient = times.rival !== undefined && shared?.endpoint === undefined;
    let endpoint = first;
    let connected: Connected<CoordinatorClaims> | undefined;
    try {
      connected = await this.#connect(first, times);
      this.#admission.connected();
      ({ endpoint } = connected);
      const connectMs = performance.now() - startedAtMs;
      const leftMs = Math.max(1, times.leftMs - connectMs);
      const attempt = { ...connected, timeoutMs: leftMs, isImpatient, connectMs };
      const value = await operation({ ...attempt, gpuEvidence: this.#options.gpuEvidence });
      return { kind: 'done', value };
    } catch (caught) {
      if (this.#options.signal?.aborted === true) {
        return { kind: 'final', error: new ClientError('CLIENT_ABORTED', {}, caught) };
      }
      const failure = failureOf(caught, endpoint);
      if (connected !== undefined) shared?.failed(connected, failure.error, times.leftMs);
      // Do not start with a failed replica next time.
      const isUsable = failure.kind === 'final' || failure.kind === 'deferred';
      if (!isUsable && this.#current?.endpoint === endpoint) this.close();
      this.#options.onEvent?.({ kind: 'attempt-failed', endpoint, error: failure.error });
      return failure;
    }
  }

  async #connect(first: string, times: Times): Promise<Connected<CoordinatorClaims>> {
    const { shared, signal } = this.#options;
    if (shared !== undefined) {
      const dial = (leftMs: number) => this.#dial(first, { ...times, leftMs });
      return await shared.get(dial, times.leftMs, signal);
    }
    if (this.#current?.endpoint === first) return this.#current;
    const current = await this.#dial(first, times);
    this.close();
    this.#current = current;
    void current.connection.closed.then(() => {
      if (this.#current === current) this.#current = undefined;
    });
    return current;
  }

  async #dial(first: string, times: Times): Promise<Connected<CoordinatorClaims>> {
    const { prover, onEvent, locate, approvedBuilds } = this.#options;
    const asksAdmission = prover !== undefined && performance.now() < this.#admission.asksUntilMs;
    const options: ConnectOptions<CoordinatorClaims> = {
      ...(await this.#connectOptions(first, times)),
      ...(prover === undefined ? {} : { role: 'initializer', prover, limits: WORKLOAD_KEEPALIVE }),
      asksAdmission,
    };
    // Locating a second endpoint can be expensive, such as starting a port forward.
    const dial: Dial = async (own) =>
      times.rival === undefined || locate !== undefined
        ? { endpoint: first, connection: await connectAttested(own) }
        : await raceConnections(own, times.rival);
    const dialing =
      approvedBuilds === undefined
        ? dial(options)
        : connectApproved(approvedBuilds, dial, options, this.settings, times.leftMs);
    const { endpoint, connection } = await dialing.catch((error: unknown) => {
      const failure = failureOf(error, first);
      if (asksAdmission) {
        if (failure.kind === 'deferred')
          this.#admission.deferred(this.endpoints.length, this.random);
      } else if (!isUnconnected(failure)) this.#admission.skipFailed();
      throw error;
    });
    onEvent?.({ kind: 'connected', endpoint, incarnation: connection.peer.spkiSha256 });
    if (connection.peer.claims?.claims.simulated === true) {
      onEvent?.({ kind: 'simulated-tee', endpoint });
    }
    return { endpoint, connection };
  }

  /** Options for a channel on which this client presents no evidence. */
  async #connectOptions(
    endpoint: string,
    { leftMs, reachMs }: Times,
  ): Promise<ConnectOptions<CoordinatorClaims>> {
    const { signal, connectTimeoutMs, coordinators, locate } = this.#options;
    const clusterId = this.#clusterId();
    this.#identity ??= this.#makeIdentity();
    return {
      address: locate === undefined ? endpoint : await locate(endpoint),
      role: 'client',
      identity: await this.#identity,
      verifier: coordinatorVerifier(coordinators, this.settings),
      clock: this.settings.clock,
      timeoutMs: Math.min(leftMs, connectTimeoutMs ?? CONNECT_TIMEOUT_MS_DEFAULT),
      // Leave half the time for other replicas, in case this one stalls after its HELLO.
      ...(connectTimeoutMs === undefined ? { turnTimeoutMs: leftMs / 2 } : {}),
      ...(reachMs === undefined ? {} : { reachTimeoutMs: reachMs }),
      ...(clusterId === undefined ? {} : { clusterId: fromHex(clusterId) }),
      ...(signal === undefined ? {} : { signal }),
    };
  }

  async #whyNotServed(refused: ClientError, leftMs: number): Promise<ClientError> {
    const endpoint = String(refused.fields['endpoint']);
    const options = this.#connectOptions(endpoint, { leftMs: Math.max(1, leftMs) });
    // A replica that serves no history cannot prove its build. Its status is only logged.
    const unverified = this.#options.approvedBuilds && { verifier: UNVERIFIED };
    const reason = await whyNotServed(
      refused,
      options.then((own) => ({ ...own, ...unverified })),
    );
    this.#options.onEvent?.({ kind: 'attempt-failed', endpoint, error: reason });
    return reason;
  }

  async #makeIdentity(): Promise<ChannelIdentity> {
    const { identity } = this.#options;
    if (identity !== undefined) return identity;
    const made = createIncarnationIdentity();
    return {
      privateKeyPem: made.tlsKeyPem,
      certificatePem: made.tlsCertificatePem,
      spkiDer: made.spkiDer,
    };
  }

  /** The replica in use first, then the others in random order. */
  #order(): readonly string[] {
    const current = this.#endpoint;
    const others = this.endpoints.filter((endpoint) => endpoint !== current);
    const order = shuffled(others, this.random);
    return current === undefined ? order : [current, ...order];
  }

  /** @returns false if too little time is left */
  #wait(round: number, endsAtMs: number): Promise<boolean> {
    const limits = { minMs: BACKOFF_MS_MIN, maxMs: BACKOFF_MS_MAX };
    return this.#pause(backoffMs(round, limits, this.random), endsAtMs);
  }

  async #pause(delayMs: number, endsAtMs: number): Promise<boolean> {
    if (performance.now() + delayMs >= endsAtMs) return false;
    const { onEvent, signal } = this.#options;
    onEvent?.({ kind: 'waiting', delayMs });
    await pause(delayMs, signal);
    if (signal?.aborted === true) throw new ClientError('CLIENT_ABORTED');
    return true;
  }
}

function checkEndpoints(endpoints: readonly string[]): readonly string[] {
  const distinct = [...new Set(endpoints)];
  const bad = distinct.find((endpoint) => !isAddress(endpoint));
  if (bad !== undefined || distinct.length === 0 || distinct.length > ENDPOINTS_MAX) {
    const found = bad?.slice(0, 80) ?? `${distinct.length} endpoints`;
    const expected = `1 to ${ENDPOINTS_MAX} of host:port`;
    throw new ClientError('CLIENT_ENDPOINTS_INVALID', { expected, found });
  }
  return distinct;
}
