/**
 * Gets one endorsement: from the cache while it is valid, otherwise from the vendor's service.
 * Concurrent requests share one download.
 *
 * A cached endorsement is `current` (used as is), `due` (used, and refreshed in the background),
 * `expired` or `too-old` (fetched too long ago). The last two are downloaded again before use. If
 * that fails, a document supplied by a peer is returned if there is one, and otherwise the expired
 * one with its error, so that the verifier can report the expiry. A `too-old` one is withheld.
 *
 * If a caller's timeout elapses, the endorsement is reported as missing and the download continues
 * for later callers.
 */
import { backoffMs, LruMap, type Clock, type Random, type UnixMillis } from '@witan/core';
import type { HeldItem } from './cache/memory.ts';
import { EndorsementsError } from './errors.ts';
import type { OnEndorsementEvent } from './events.ts';
import type { EndorsementCache } from './endorsement-cache.ts';
import { FAILURES_MAX } from './limits.ts';
import { download, type DownloadContext, type DownloadOptions } from './net/download.ts';
import type { HttpFetch } from './net/http.ts';
import type { RateLimiter } from './net/rate-limiter.ts';
import type { Timer } from './net/timer.ts';
import { keyOf, type EndorsementRequest } from './request.ts';
import { sourceOf, type BaseUrls } from './sources.ts';
import { verifyItem } from './verify/item.ts';
import type { Trust, VerifiedItem } from './verify/trust.ts';

/** Cache lifetimes of an endorsement, in milliseconds. */
export interface AgeOptions {
  /**
   * Maximum age since the fetch; older entries are refetched before use. Certificates are exempt.
   */
  readonly maximumAgeMs: number;
  /** Age since the fetch at which a background refresh starts. */
  readonly refreshAfterMs: number;
  /** Backoff after a failed download of an endorsement; doubles with each failure. */
  readonly failureDelayMs: number;
  readonly failureDelayMsMax: number;
}

/** Whether a cached endorsement may be used. */
export type ItemState = 'current' | 'due' | 'expired' | 'too-old';

/** An endorsement, or why there is none. */
export type Acquired =
  | {
      readonly kind: 'found';
      readonly item: VerifiedItem;
      readonly source: 'cache' | 'network';
      /** Why a fresh one could not be obtained. */
      readonly problem: EndorsementsError | undefined;
    }
  | { readonly kind: 'missing'; readonly problem: EndorsementsError };

/** Dependencies of an `Acquirer`. */
export interface AcquireContext {
  readonly keeper: EndorsementCache;
  readonly trust: Trust;
  readonly clock: Clock;
  readonly random: Random;
  readonly timer: Timer;
  readonly ages: AgeOptions;
  readonly offline: boolean;
  readonly baseUrls: BaseUrls;
  readonly fetch: HttpFetch;
  readonly pace: RateLimiter;
  /** For OCSP, where one pod needs a response for each of its GPUs. */
  readonly ocspPace: RateLimiter;
  readonly download: Required<DownloadOptions>;
  readonly onEvent: OnEndorsementEvent;
}

interface PastFailure {
  readonly error: EndorsementsError;
  readonly count: number;
  readonly untilMs: number;
}

const NO_CHAIN: Uint8Array = new Uint8Array();
const HOUR_MS: number = 60 * 60 * 1000;
/** Endorsements are refreshed this long before they expire, at most once an hour. */
const REFRESH_BEFORE_END_MS: number = 72 * HOUR_MS;
/**
 * Anyone can invent chip IDs. Beyond `shared` pending downloads of them, each caller gets only one
 * chip an hour. At `max`, the rate limit still lets a CRL or the program's own certificate meet its
 * deadline.
 */
const CHIP_DOWNLOADS = { shared: 3, max: 7 };
/** More than the rate limit serves in an hour. */
const CALLERS_MAX = 1024;
const REPORT_INTERVAL_MS = 1000;

/** Options of one request. */
export interface AcquireOptions {
  /** PEM chain to a root, for sources that do not send one. */
  readonly issuerChain?: Uint8Array | undefined;
  /** How long to wait for a download. */
  readonly patienceMs: number;
  readonly caller?: string | undefined;
  readonly isOwn?: boolean | undefined;
}

/** State of a cached endorsement at a time. */
export function stateOf(
  { item, fetchedAt }: HeldItem,
  now: UnixMillis,
  { maximumAgeMs, refreshAfterMs }: Pick<AgeOptions, 'maximumAgeMs' | 'refreshAfterMs'>,
): ItemState {
  const supersedable = item.version.issuedAt !== undefined;
  // A fetch time in the future is as suspect as one long past.
  const ageMs = Math.abs(now - fetchedAt);
  if (supersedable && ageMs > maximumAgeMs) return 'too-old';
  if (now < item.notBefore || now > item.notAfter) return 'expired';
  if (supersedable && ageMs > refreshAfterMs) return 'due';
  return item.notAfter - now < REFRESH_BEFORE_END_MS && ageMs > HOUR_MS ? 'due' : 'current';
}

/** Acquires endorsements for one store. */
export class Acquirer {
  readonly #context: AcquireContext;
  readonly #flights: Map<string, Promise<VerifiedItem>> = new Map();
  /** The keys of the chips' certificates that callers are waiting for. */
  readonly #chips: Set<string> = new Set();
  /** By caller, the one certificate for which it may exceed the shared limit. */
  readonly #turns = new LruMap<string, { key: string; untilMs: number }>(CALLERS_MAX);
  /** Downloads that a caller has waited for in vain. */
  readonly #overdue: WeakSet<Promise<VerifiedItem>> = new WeakSet();
  readonly #failures = new LruMap<string, PastFailure>(FAILURES_MAX);
  readonly #closing: AbortController = new AbortController();
  #nextReportMs: number = 0;

  constructor(context: AcquireContext) {
    this.#context = context;
  }

  /** Gets an endorsement. Never throws for network or disk failures. */
  async get(request: EndorsementRequest, options: AcquireOptions): Promise<Acquired> {
    const { issuerChain = NO_CHAIN, patienceMs, caller, isOwn } = options;
    const { keeper, offline } = this.#context;
    let held = await keeper.find(request);
    if (held !== undefined && this.#stateOf(held) !== 'current') {
      held = await keeper.findNewest(request);
    }
    const state = held === undefined ? 'none' : this.#stateOf(held, isOwn);
    if (held !== undefined && (state === 'current' || state === 'due')) {
      if (state === 'due') this.refresh(request, issuerChain);
      return { kind: 'found', item: held.item, source: 'cache', problem: undefined };
    }
    const lent = keeper.findLent(request, held);
    const canLend = lent !== undefined && ['current', 'due'].includes(this.#stateOf(lent, isOwn));
    try {
      if (offline) throw offlineProblem(state, held);
      if (request.kind === 'amd-vcek' && caller !== undefined) this.#admit(keyOf(request), caller);
      const flight = this.#fly(request, issuerChain);
      // A service that drops packets must not delay every handshake.
      const isAway = this.#overdue.has(flight) || this.#failures.peek(keyOf(request)) !== undefined;
      const skipsWait = canLend && isAway && Number.isFinite(patienceMs);
      const item = await this.#withRetries(flight, skipsWait ? 0 : patienceMs);
      return { kind: 'found', item, source: 'network', problem: undefined };
    } catch (error) {
      if (!(error instanceof EndorsementsError)) throw error;
      if (canLend) {
        const problem = offline ? undefined : error;
        return { kind: 'found', item: lent.item, source: 'cache', problem };
      }
      if (offline && caller !== undefined) this.#reportMissing(keyOf(request), error);
      if (held === undefined || state === 'too-old') return { kind: 'missing', problem: error };
      return { kind: 'found', item: held.item, source: 'cache', problem: error };
    }
  }

  /** Tells owners what to push. Callers can invent keys, so the rate is limited (I10). */
  #reportMissing(key: string, error: EndorsementsError): void {
    const nowMs = this.#context.timer.nowMs();
    if (nowMs < this.#nextReportMs || this.#failures.peek(key) !== undefined) return;
    this.#nextReportMs = nowMs + REPORT_INTERVAL_MS;
    this.#remember(key, error);
    this.#context.onEvent({ kind: 'fetch-failed', key, error, retryInMs: undefined });
  }

  /** Starts a background refresh. */
  refresh(request: EndorsementRequest, issuerChain: Uint8Array = NO_CHAIN): void {
    if (this.#context.offline) return;
    // The failure was reported as an event, and the cached endorsement is still valid.
    this.#fly(request, issuerChain).catch(() => undefined);
  }

  /** Whether a cached endorsement is due for a refresh. */
  isDue(held: HeldItem): boolean {
    return this.#stateOf(held) !== 'current';
  }

  /** Resolves when no download runs. */
  async idle(): Promise<void> {
    while (this.#flights.size > 0) await Promise.allSettled(this.#flights.values());
  }

  /** Cancels all downloads with ENDORSEMENTS_CLOSED. */
  close(): void {
    this.#closing.abort();
  }

  #stateOf(held: HeldItem, isOwn: boolean = false): ItemState {
    const { clock, ages } = this.#context;
    return stateOf(held, clock.now(), isOwn ? { ...ages, maximumAgeMs: Infinity } : ages);
  }

  /** @throws EndorsementsError ENDORSEMENTS_TIMEOUT; the download continues */
  async #withRetries(flight: Promise<VerifiedItem>, patienceMs: number): Promise<VerifiedItem> {
    if (!Number.isFinite(patienceMs)) return flight;
    const landed = new AbortController();
    const late = this.#context.timer.wait(patienceMs, landed.signal).then(() => {
      if (patienceMs > 0) this.#overdue.add(flight);
      const fields = { patienceMs };
      throw new EndorsementsError('ENDORSEMENTS_TIMEOUT', { fields });
    });
    try {
      return await Promise.race([flight, late]);
    } finally {
      landed.abort();
      late.catch(() => undefined);
      flight.catch(() => undefined);
    }
  }

  /** @throws EndorsementsError ENDORSEMENTS_BUSY */
  #admit(key: string, caller: string): void {
    if (this.#flights.has(key)) return;
    const [last, nowMs] = [this.#turns.peek(caller), this.#context.timer.nowMs()];
    const turn = last && nowMs < last.untilMs ? last : { key, untilMs: nowMs + HOUR_MS };
    const limit = turn.key === key ? CHIP_DOWNLOADS.max : CHIP_DOWNLOADS.shared;
    if (this.#chips.size >= limit) {
      const fields = { expected: `at most ${limit} pending certificates of chips` };
      throw new EndorsementsError('ENDORSEMENTS_BUSY', { fields });
    }
    this.#turns.set(caller, turn);
    this.#chips.add(key);
  }

  #fly(request: EndorsementRequest, issuerChain: Uint8Array): Promise<VerifiedItem> {
    const key = keyOf(request);
    const running = this.#flights.get(key);
    if (running !== undefined) return running;
    const flight = this.#fetch(request, issuerChain).finally(() => {
      this.#flights.delete(key);
      this.#chips.delete(key);
    });
    this.#flights.set(key, flight);
    return flight;
  }

  async #fetch(request: EndorsementRequest, issuerChain: Uint8Array): Promise<VerifiedItem> {
    const key = keyOf(request);
    const past = this.#failures.peek(key);
    const startMs = this.#context.timer.nowMs();
    if (past !== undefined && startMs < past.untilMs) throw past.error;
    try {
      const item = await this.#fetchOnce(request, issuerChain);
      this.#failures.delete(key);
      const durationMs = Math.round(this.#context.timer.nowMs() - startMs);
      const bytes = item.body.byteLength;
      this.#context.onEvent({ kind: 'fetched', key, durationMs, bytes });
      return item;
    } catch (error) {
      if (error instanceof EndorsementsError) this.#remember(key, error);
      throw error;
    }
  }

  async #fetchOnce(request: EndorsementRequest, issuerChain: Uint8Array): Promise<VerifiedItem> {
    const { baseUrls, clock, trust, keeper } = this.#context;
    const key = keyOf(request);
    const context: DownloadContext = {
      ...this.#context,
      ...(request.kind === 'nvidia-ocsp' && { pace: this.#context.ocspPace }),
      options: this.#context.download,
      signal: this.#closing.signal,
      now: () => clock.now(),
      onFailure: (error, retryInMs) => {
        this.#context.onEvent({ kind: 'fetch-failed', key, error, retryInMs });
      },
    };
    const answer = await download(sourceOf(request, baseUrls), context);
    try {
      const chain = answer.issuerChain ?? issuerChain;
      const item = verifyItem(request, { issuerChain: chain, body: answer.body }, trust);
      const now = clock.now();
      requireValid(item, now);
      await keeper.keep(item, now);
      return item;
    } catch (error) {
      if (!(error instanceof EndorsementsError)) throw error;
      const event =
        error.code === 'ENDORSEMENTS_ROLLBACK'
          ? ({ kind: 'rollback-refused', key, error } as const)
          : ({ kind: 'fetch-failed', key, error, retryInMs: undefined } as const);
      this.#context.onEvent(event);
      throw error;
    }
  }

  #remember(key: string, error: EndorsementsError): void {
    const { failureDelayMs, failureDelayMsMax } = this.#context.ages;
    const count = (this.#failures.peek(key)?.count ?? 0) + 1;
    const delayMs = backoffMs(count, { minMs: failureDelayMs, maxMs: failureDelayMsMax });
    this.#failures.set(key, { error, count, untilMs: this.#context.timer.nowMs() + delayMs });
  }
}

/** @throws EndorsementsError ENDORSEMENTS_EXPIRED unless the endorsement is valid at `now` */
export function requireValid(item: VerifiedItem, now: UnixMillis): void {
  if (item.notBefore <= now && now <= item.notAfter) return;
  throw expired(item, now);
}

function expired({ key, notBefore, notAfter }: VerifiedItem, now: UnixMillis): EndorsementsError {
  return new EndorsementsError('ENDORSEMENTS_EXPIRED', {
    fields: { key, expected: `${notBefore} to ${notAfter} ms`, found: `${now} ms` },
  });
}

function offlineProblem(state: ItemState | 'none', held: HeldItem | undefined): EndorsementsError {
  if (held === undefined) return new EndorsementsError('ENDORSEMENTS_OFFLINE');
  const { key, notBefore, notAfter } = held.item;
  if (state === 'too-old') {
    const fields = { key, fetchedAt: held.fetchedAt };
    return new EndorsementsError('ENDORSEMENTS_TOO_OLD', { fields });
  }
  const fields = { key, expected: `${notBefore} to ${notAfter} ms` };
  return new EndorsementsError('ENDORSEMENTS_EXPIRED', { fields });
}
