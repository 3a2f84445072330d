/**
 * One attested connection for all clients of a pod's process. Each client keeps its own timeout,
 * and checks responses against its own floor. They must all accept the same Coordinators.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { TransportError, type AttestedConnection } from '@witan/transport';
import { Admission } from './admission.ts';
import type { ClientError } from './errors.ts';
import type { CoordinatorClaims } from './trust/coordinator-verifier.ts';

interface Current {
  readonly endpoint: string;
  readonly connection: AttestedConnection<CoordinatorClaims>;
}

/** A call that misses a shorter deadline says little about the replica. */
const PATIENCE_MS = 15_000;
/** Time with a replica that refuses requests, before another is tried. It doubles each time. */
const STAY = { minMs: 5_000, maxMs: 600_000 };
/** A running pod that fails attestation pauses for this share of the time that it has failed. */
const HOLD = { share: 0.1, maxMs: 300_000 };

export class SharedConnection {
  readonly #admission: Admission;
  #current: Current | undefined;
  #dialing: Promise<unknown> | undefined;
  #connectedAtMs: number | undefined;
  #stayMs = STAY.minMs;
  #refusal: { error: ClientError; atMs: number; holdMs: number } | undefined;

  /** @param timeoutMs the startup timeout, if any. A process that outlives it retries forever. */
  constructor(timeoutMs: number = Infinity) {
    const deadlineMs = performance.now() + timeoutMs;
    this.#admission = new Admission(() => {
      const leftMs = deadlineMs - performance.now();
      return leftMs > 0 ? leftMs : Infinity;
    });
  }

  /** Undefined while there is no connection. */
  get endpoint(): string | undefined {
    return this.#current?.endpoint;
  }

  /**
   * Returns the open connection. Without one, clients take turns to dial.
   *
   * @throws as `dial`; TransportError if the time is up or the signal aborts before its turn
   * @internal
   */
  async get(
    dial: (leftMs: number) => Promise<Current>,
    timeoutMs: number,
    signal: AbortSignal | undefined,
  ): Promise<Current> {
    const endsAtMs = performance.now() + timeoutMs;
    const leftMs = (): number => Math.max(1, endsAtMs - performance.now());
    while (this.#dialing !== undefined) {
      const ended = new AbortController();
      void this.#dialing.then(() => ended.abort());
      const either = AbortSignal.any([ended.signal, ...(signal ? [signal] : [])]);
      await sleep(leftMs(), undefined, { signal: either }).catch(() => undefined);
      if (!ended.signal.aborted)
        throw new TransportError('HANDSHAKE_DEADLINE_EXCEEDED', { timeoutMs });
    }
    if (this.#current !== undefined) return this.#current;
    const dialed = dial(leftMs())
      .then((current) => this.#adopt(current))
      .finally(() => (this.#dialing = undefined));
    this.#dialing = dialed.catch(() => undefined);
    return await dialed;
  }

  /** Clients wait for admission together, unless their deadline is short. @internal */
  admissionFor(timeoutMs: number): Admission | undefined {
    return timeoutMs < PATIENCE_MS ? undefined : this.#admission;
  }

  /** Closes the connection of a failed call, if another replica might do better. @internal */
  failed(used: Current, { code, fields }: ClientError, timeoutMs: number): void {
    if (used !== this.#current || 'retryAfterMs' in fields || code === 'CLIENT_ABORTED') return;
    if (fields['reason'] === 'CALL_DEADLINE_EXCEEDED' && timeoutMs < PATIENCE_MS) return;
    if (code === 'CLIENT_REQUEST_REFUSED' || code === 'CLIENT_CERTIFICATE_INVALID') {
      if (performance.now() - (this.#connectedAtMs ?? 0) < this.#stayMs) return;
      this.#stayMs = Math.min(2 * this.#stayMs, STAY.maxMs);
    }
    this.close();
  }

  /** Reports that attestation has failed with every endpoint. */
  refused(error: ClientError): void {
    if (this.#connectedAtMs === undefined) return;
    const nowMs = performance.now();
    const { atMs, holdMs } = this.#refusal ?? { atMs: nowMs, holdMs: 0 };
    // A longer gap was an outage.
    const addedMs = Math.min(nowMs - atMs, HOLD.maxMs) * HOLD.share;
    this.#refusal = { error, atMs: nowMs, holdMs: Math.min(holdMs + addedMs, HOLD.maxMs) };
  }

  /** @throws the ClientError of the last refusal, until it is time to attest again */
  throwIfRefused(): void {
    const last = this.#refusal;
    if (last !== undefined && performance.now() < last.atMs + last.holdMs) throw last.error;
  }

  /** Running calls move to a new connection. */
  close(): void {
    this.#current?.connection.close('client closed');
    this.#current = undefined;
  }

  #adopt(current: Current): Current {
    this.#current = current;
    this.#connectedAtMs = performance.now();
    this.#refusal = undefined;
    this.#admission.connected();
    void current.connection.closed.then(() => {
      if (this.#current === current) this.#current = undefined;
    });
    return current;
  }
}
