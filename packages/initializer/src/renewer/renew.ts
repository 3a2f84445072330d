/**
 * Renews credentials for as long as the workload runs. Keeps a request for the trust bundle open,
 * which a Coordinator answers when something changes, and polls Coordinators that answer at once.
 * Requests new credentials when a third of their lifetime is left or the bundle's version changes:
 * a rotation proceeds only once every workload has renewed. The bundle can exempt a pod that an
 * update does not change. The private key stays the same.
 */
import { randomInt, X509Certificate } from 'node:crypto';
import { ClientError, pause, type Trust, type TrustRequest } from '@witan/client';
import { bytesEqual, explainError, backoffMs } from '@witan/core';
import { nodeRandom } from '@witan/keys';
import type { CurrentCredentials } from '../shared/session.ts';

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
/** The renewal loop of one pod. All times are on the monotonic clock. */
export class Renewal {
  readonly #options: RenewalOptions;
  #current: CurrentCredentials;
  /** The tag that came with the certificate. */
  #issuedTag: string | undefined;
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
    this.#dueMs = performance.now() + dueInMs(first);
  }

  /** Takes over a certificate that another process obtained, under an unknown bundle version. */
  static async takeOver(current: CurrentCredentials, options: RenewalOptions): Promise<Renewal> {
    const renewal = new Renewal(current, options);
    await options.writeTrust(current.trust);
    renewal.#dueMs = Math.min(renewal.#dueMs, performance.now() + options.checkMs);
    if (!isIssuedBy(current.certificate, current.trust.meshCas[0])) renewal.#scheduleRenewal();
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
        await this.#sleep(delayMs);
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
    const untilDueMs = Math.min(this.#dueMs, this.#settledMs) - performance.now();
    const waitMs = Math.max(0, Math.min(early, untilDueMs));
    this.#interrupt = new AbortController();
    if (!isWatched && !this.#isRequestDue && waitMs > 0) await this.#sleep(waitMs);
    if (signal.aborted) return;
    const requested = this.#isRequestDue ? this.#requested : undefined;
    const isWatching = isWatched && !this.#isRequestDue && waitMs > 0;
    this.#isRequestDue = false;
    const trust = await (isWatching ? this.#watch(early, untilDueMs) : this.#options.trust({}));
    if (trust !== undefined) await this.#accept(trust);
    const isDue = performance.now() >= Math.min(this.#dueMs, this.#settledMs);
    if (trust === undefined || isDue) await this.#renew();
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
    // After a restore, a cluster can reach the same version again with another CA.
    const isNew =
      trust.version !== before.version ||
      trust.keeps?.tag !== before.keeps?.tag ||
      !isSame(trust.meshCas, before.meshCas);
    // Owners can retire a CA once its last holder was issued a new certificate, which that pod may
    // not have loaded yet.
    const isRetired =
      trust.roots.length < before.roots.length || trust.meshCas.length < before.meshCas.length;
    if (isRetired) await pause(SETTLE_MS, this.#options.signal);
    // Even if it is unchanged: the host can rerun the initializer and delay its response.
    await this.#options.writeTrust(trust);
    this.#current = { ...this.#current, trust };
    if (isNew && !this.#mayKeep()) this.#scheduleRenewal();
  }

  #mayKeep(): boolean {
    const { certificate, generation, trust } = this.#current;
    const { keeps, revocationLists } = trust;
    if (keeps === undefined || generation === undefined) return false;
    const isCurrent = keeps.tag === this.#issuedTag && generation >= keeps.generation;
    return isCurrent && !isListed(certificate, revocationLists);
  }

  #scheduleRenewal(): void {
    const now = performance.now();
    // Waiting does not help a pod whose certificate is already revoked.
    const { certificate, trust } = this.#current;
    this.#settledMs = isListed(certificate, trust.revocationLists) ? now : now + SETTLE_MS;
    this.#dueMs = Math.min(this.#dueMs, now + SETTLE_MS_MAX);
  }

  async #renew(): Promise<void> {
    this.#current = await this.#options.renew();
    this.#issuedTag = this.#current.trust.keeps?.tag;
    this.#dueMs = performance.now() + Math.max(MIN_WAIT_MS, dueInMs(this.#current));
    this.#settledMs = Number.POSITIVE_INFINITY;
  }

  /** Waits without a connection, because Coordinators limit their number. */
  async #sleep(delayMs: number): Promise<void> {
    this.#options.disconnect();
    await pause(delayMs, this.#interrupt.signal);
  }
}

/** Milliseconds until a third of the certificate's lifetime is left. */
function dueInMs({ notAfter }: CurrentCredentials): number {
  return Math.max(0, ((notAfter - Date.now()) * 2) / 3);
}

function isIssuedBy(certificate: Uint8Array, ca: Uint8Array | undefined): boolean {
  return ca !== undefined && new X509Certificate(certificate).checkIssued(new X509Certificate(ca));
}

/** Whether a CRL contains the certificate's serial number, which is 16 random bytes. */
export function isListed(certificate: Uint8Array, lists: readonly Uint8Array[]): boolean {
  const serial = Buffer.from(new X509Certificate(certificate).serialNumber, 'hex');
  return lists.some((list) => Buffer.from(list).includes(serial));
}

function isSame(one: readonly Uint8Array[], other: readonly Uint8Array[]): boolean {
  const pairs = one.map((bytes, at) => [bytes, other[at]] as const);
  return (
    one.length === other.length &&
    pairs.every(([left, right]) => right !== undefined && bytesEqual(left, right))
  );
}
