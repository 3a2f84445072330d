/**
 * Renews credentials for as long as the workload runs. Keeps a request for the trust bundle open,
 * which a Coordinator answers when something changes, and polls Coordinators that answer at once.
 * `rule.ts` decides when to request new credentials. The private key stays the same.
 */
import { randomInt, X509Certificate } from 'node:crypto';
import { ClientError, pause, type Trust, type TrustRequest } from '@witan/client';
import { explainError, backoffMs } from '@witan/core';
import { nodeRandom } from '@witan/keys';
import type { CurrentCredentials } from '../shared/session.ts';
import { isDueAt, isListed, mustRenew, renewAfterMs, type Validity } from './rule.ts';

/** Dependencies and settings of the renewal loop. */
export interface RenewalOptions {
  /** Poll interval, in milliseconds. */
  readonly checkMs: number;
  readonly signal: AbortSignal;
  readonly stderr: (text: string) => void;
  /** Gets and writes new credentials. */
  readonly renew: () => Promise<CurrentCredentials>;
  readonly trust: (request: Omit<TrustRequest, 'workload'>) => Promise<Trust>;
  /** Writes the bundle, unless the files already hold it. */
  readonly writeTrust: (trust: Trust) => Promise<void>;
  /** Closes the connection to the Coordinator. */
  readonly disconnect: () => void;
}

/** Poll up to this fraction earlier, to spread out pods that started together. */
const JITTER = 0.2;
const MIN_WAIT_MS = 500;
/**
 * Delay between receiving a new CA's CRL and getting a certificate from that CA. A verifier that
 * checks CRLs rejects the certificate until it has the CRL too.
 */
const SETTLE_MS = 1_000;
/** Further changes extend the delay, up to this total. */
const SETTLE_MS_MAX = 10_000;
/** Minimum interval and timeout of the checks that `checkNow` requests. */
const CHECK_NOW = { intervalMs: 1_000, timeoutMs: 5_000 };
/** While the pod's clock and the cluster's disagree, each new certificate is issued in vain. */
const INVALID_BACKOFF = { firstMs: 1_000, factor: 4, checksMax: 10 };
/** A pod whose replica is too full to hold its request tries another after this many polls. */
const POLLS_PER_REPLICA = 60;

/** The renewal loop of one pod. Times that end in `Ms` are on the monotonic clock. */
export class Renewal {
  readonly #options: RenewalOptions;
  #current: CurrentCredentials;
  /** The tag that came with the certificate. */
  #issuedTag: string | undefined;
  #validity: Validity;
  #receivedAt = Date.now();
  /** New certificates in a row that were invalid here, and when to request the next. */
  #invalid = { count: 0, retryMs: 0 };
  #polls = 0;
  /** When to renew at the latest. */
  #dueMs: number;
  /** When to renew because the bundle has changed. */
  #settledMs = Number.POSITIVE_INFINITY;
  /** Ends the current wait. */
  #interrupt = new AbortController();
  #requested: PromiseWithResolvers<void> | undefined;
  #requestedAtMs = Number.NEGATIVE_INFINITY;
  /** Whether `checkNow` has interrupted a wait, and no check has started since. */
  #isRequestDue = false;

  /** @param first credentials that were just issued */
  constructor(first: CurrentCredentials, options: RenewalOptions) {
    this.#options = options;
    this.#current = first;
    this.#issuedTag = first.trust.keeps?.tag;
    this.#validity = validityOf(first);
    this.#dueMs = performance.now() + renewAfterMs(this.#validity, this.#receivedAt);
  }

  /** Takes over a certificate that another process obtained, under an unknown bundle version. */
  static async takeOver(current: CurrentCredentials, options: RenewalOptions): Promise<Renewal> {
    const renewal = new Renewal(current, options);
    await options.writeTrust(current.trust);
    const delayMs = Math.min(options.checkMs, (current.notAfter - Date.now()) / 2);
    renewal.#dueMs = performance.now() + delayMs;
    const { certificate, trust } = current;
    const isRevoked = isListed(certificate, trust.revocationLists);
    if (isRevoked || !isIssuedBy(certificate, trust.meshCas[0])) renewal.#scheduleRenewal();
    return renewal;
  }

  /** Runs until the signal aborts. Rejected requests are retried. */
  async run(): Promise<void> {
    const { signal, stderr, checkMs } = this.#options;
    signal.addEventListener('abort', () => this.#interrupt.abort(), { once: true });
    let failures = 0;
    while (!signal.aborted) {
      try {
        await this.#step();
        failures = 0;
      } catch (error) {
        if (!(error instanceof ClientError)) throw error;
        if (error.code === 'CLIENT_ABORTED') continue;
        const until = new Date(this.#current.notAfter).toISOString();
        stderr(`witan-initializer: not renewed, valid until ${until}: ${explainError(error)}\n`);
        failures += 1;
        const delayMs = backoffMs(failures, { minMs: MIN_WAIT_MS, maxMs: checkMs }, nodeRandom);
        await pause(delayMs, this.#interrupt.signal);
      }
    }
  }

  /**
   * Asks a Coordinator for changes now, at most once per second. Never rejects.
   *
   * @returns a promise that resolves when the files are up to date, or after a timeout
   */
  checkNow(): Promise<void> {
    if (this.#requested !== undefined) return this.#requested.promise;
    const requested = Promise.withResolvers<void>();
    this.#requested = requested;
    const delayMs = Math.max(0, this.#requestedAtMs + CHECK_NOW.intervalMs - performance.now());
    this.#requestedAtMs = performance.now() + delayMs;
    const start = setTimeout(() => {
      this.#isRequestDue = true;
      this.#interrupt.abort();
    }, delayMs).unref();
    const timeout = setTimeout(requested.resolve, CHECK_NOW.timeoutMs).unref();
    void requested.promise.then(() => {
      clearTimeout(start);
      clearTimeout(timeout);
      this.#requested = undefined;
    });
    return requested.promise;
  }

  /** Waits for one change, poll interval or renewal time, and updates the files. */
  async #step(): Promise<void> {
    const { checkMs, signal } = this.#options;
    const { isWatched } = this.#current.trust;
    const early = checkMs * (1 - (JITTER * randomInt(1000)) / 1000);
    const untilDueMs = this.#untilDueMs();
    const waitMs = Math.max(0, Math.min(early, untilDueMs));
    this.#interrupt = new AbortController();
    if (!isWatched && !this.#isRequestDue && waitMs > 0) await this.#awaitPoll(waitMs);
    if (signal.aborted) return;
    const requested = this.#isRequestDue ? this.#requested : undefined;
    const isWatching = isWatched && !this.#isRequestDue && waitMs > 0;
    this.#isRequestDue = false;
    const trust = await (isWatching ? this.#watch(early, untilDueMs) : this.#options.trust({}));
    if (trust !== undefined) await this.#accept(trust);
    if (trust === undefined || this.#untilDueMs() <= 0) await this.#renew();
    requested?.resolve();
  }

  /**
   * Waits for a change. When the renewal is due, it cancels the request and returns undefined:
   * the certificate comes with the bundle, and a response would cost the cluster a quorum read.
   */
  async #watch(waitMs: number, untilDueMs: number): Promise<Trust | undefined> {
    const [interrupted, due] = [this.#interrupt.signal, new AbortController()];
    const signal = AbortSignal.any([interrupted, due.signal]);
    const timer = untilDueMs < waitMs ? setTimeout(() => due.abort(), untilDueMs) : undefined;
    try {
      return await this.#options.trust({ changedFrom: this.#current.trust.tag, waitMs, signal });
    } catch (error) {
      const isCancelled = error instanceof ClientError && error.code === 'CLIENT_ABORTED';
      if (isCancelled && due.signal.aborted && !interrupted.aborted) return undefined;
      throw error;
    } finally {
      clearTimeout(timer);
    }
  }

  async #accept(trust: Trust): Promise<void> {
    const before = this.#current.trust;
    // Owners can retire a CA once its last holder was issued a new certificate, which that pod may
    // not have loaded yet.
    const isRetired =
      trust.roots.length < before.roots.length || trust.meshCas.length < before.meshCas.length;
    if (isRetired) await pause(SETTLE_MS, this.#options.signal);
    // Even if it is unchanged: the host can rerun the initializer and delay its response.
    await this.#options.writeTrust(trust);
    this.#current = { ...this.#current, trust };
    const { certificate, generation } = this.#current;
    const isRevoked = isListed(certificate, trust.revocationLists);
    const held = { generation, issuedTag: this.#issuedTag, isRevoked };
    if (mustRenew(held, before, trust)) this.#scheduleRenewal();
  }

  #scheduleRenewal(): void {
    const now = performance.now();
    // Waiting does not help a pod whose certificate is already revoked.
    const { certificate, trust } = this.#current;
    this.#settledMs = isListed(certificate, trust.revocationLists) ? now : now + SETTLE_MS;
    this.#dueMs = Math.min(this.#dueMs, now + SETTLE_MS_MAX);
  }

  /** The wall clock is read anew each time, so a jump that is undone costs no renewal. */
  #untilDueMs(): number {
    const isDue = isDueAt(this.#validity, this.#receivedAt, Date.now());
    const dueMs = isDue ? 0 : Math.min(this.#dueMs, this.#settledMs);
    return Math.max(dueMs, this.#invalid.retryMs) - performance.now();
  }

  async #renew(): Promise<void> {
    this.#current = await this.#options.renew().catch((error: unknown) => {
      if (error instanceof ClientError && error.code === 'CLIENT_CERTIFICATE_INVALID') {
        const { firstMs, factor, checksMax } = INVALID_BACKOFF;
        const { count } = this.#invalid;
        const delayMs = Math.min(firstMs * factor ** count, checksMax * this.#options.checkMs);
        this.#invalid = { count: count + 1, retryMs: performance.now() + delayMs };
      }
      throw error;
    });
    this.#issuedTag = this.#current.trust.keeps?.tag;
    [this.#validity, this.#receivedAt] = [validityOf(this.#current), Date.now()];
    this.#dueMs = performance.now() + renewAfterMs(this.#validity, this.#receivedAt);
    this.#settledMs = Number.POSITIVE_INFINITY;
    this.#invalid = { count: 0, retryMs: 0 };
  }

  async #awaitPoll(delayMs: number): Promise<void> {
    this.#polls += 1;
    if (this.#polls % POLLS_PER_REPLICA === 0) this.#options.disconnect();
    await pause(delayMs, this.#interrupt.signal);
  }
}

function validityOf({ certificate, notAfter }: CurrentCredentials): Validity {
  return { notBefore: Date.parse(new X509Certificate(certificate).validFrom), notAfter };
}

function isIssuedBy(certificate: Uint8Array, ca: Uint8Array | undefined): boolean {
  return ca !== undefined && new X509Certificate(certificate).checkIssued(new X509Certificate(ca));
}
