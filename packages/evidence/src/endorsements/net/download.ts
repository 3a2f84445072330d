/**
 * Downloads one endorsement from a vendor's service, with exponential backoff within one deadline.
 * Only the status and headers are checked here; the caller verifies the body.
 */
import { PEM_BYTES_MAX } from '@witan/attestation';
import {
  BytesError,
  fromHex,
  fromUtf8,
  utf8,
  backoffMs,
  type Random,
  type UnixMillis,
} from '@witan/core';
import { retryAfterMs } from '@witan/downloads';
import { EndorsementsError } from '../errors.ts';
import type { Source } from '../sources.ts';
import type { HttpAnswer, HttpFetch } from './http.ts';
import { pause, type RateLimiter } from './rate-limiter.ts';
import type { Timer } from './timer.ts';

/** Retry and timeout settings. */
export interface DownloadOptions {
  /** Attempts in all. Default 3. */
  readonly attemptsMax?: number;
  /** Wait before the second attempt in milliseconds, doubled each time. Default 500. */
  readonly delayMs?: number;
  /** Longest wait between two attempts. Default 10 000. */
  readonly delayMsMax?: number;
  /** Timeout of one attempt. Default 10 000. */
  readonly requestTimeoutMs?: number;
  /** Overall deadline. Default 45 000, enough for three attempts under AMD's rate limit. */
  readonly deadlineMs?: number;
}

/** Dependencies of a download. */
export interface DownloadContext {
  readonly fetch: HttpFetch;
  readonly pace: RateLimiter;
  readonly random: Random;
  readonly timer: Timer;
  readonly options: Required<DownloadOptions>;
  readonly signal: AbortSignal;
  readonly now: () => UnixMillis;
  /** Called for each failure; `retryInMs` is undefined if no retry follows. */
  readonly onFailure: (error: EndorsementsError, retryInMs: number | undefined) => void;
}

/** A body, and the issuer chain that a header carried. */
export interface Download {
  readonly body: Uint8Array;
  readonly issuerChain: Uint8Array | undefined;
}

/** Fills in defaults. */
export function downloadOptionsOf(given: DownloadOptions = {}): Required<DownloadOptions> {
  return {
    attemptsMax: Math.max(1, given.attemptsMax ?? 3),
    delayMs: Math.max(0, given.delayMs ?? 500),
    delayMsMax: Math.max(0, given.delayMsMax ?? 10_000),
    requestTimeoutMs: Math.max(1, given.requestTimeoutMs ?? 10_000),
    deadlineMs: Math.max(1, given.deadlineMs ?? 45_000),
  };
}

/** A failed attempt. */
interface Failure {
  readonly error: EndorsementsError;
  /**
   * Delay that the service requests: `unknown` if it is rate limiting without saying how long,
   * undefined if a retry cannot help.
   */
  readonly waitMs: number | 'unknown' | undefined;
}

/**
 * AMD's service allows one identical request per client address every ten seconds, and its 429 may
 * lack Retry-After.
 */
const RATE_LIMIT_MS = 10_000;

const RETRIED: readonly string[] = ['ENDORSEMENTS_UNREACHABLE', 'ENDORSEMENTS_TIMEOUT'];

/**
 * @throws EndorsementsError the error of the last attempt
 */
export async function download(source: Source, context: DownloadContext): Promise<Download> {
  const { options, random, signal, timer } = context;
  const deadlineMs = timer.nowMs() + options.deadlineMs;
  for (let attempt = 1; ; attempt += 1) {
    const outcome = await attemptOnce(source, deadlineMs, context);
    if (!('error' in outcome)) return outcome;
    const ceilingMs = backoffMs(attempt, { minMs: options.delayMs, maxMs: options.delayMsMax });
    // Replicas that start together must not retry in step.
    const jitter = (random.bytes(1)[0] ?? 0) / 255;
    const isLimited = outcome.waitMs === 'unknown';
    const waitMs = isLimited
      ? RATE_LIMIT_MS * (1 + jitter)
      : Math.max(outcome.waitMs ?? 0, ceilingMs * (0.5 + jitter * 0.5));
    const again =
      outcome.waitMs !== undefined &&
      attempt < options.attemptsMax &&
      timer.nowMs() + waitMs < deadlineMs;
    context.onFailure(outcome.error, again ? Math.ceil(waitMs) : undefined);
    if (!again) throw outcome.error;
    await pause(waitMs, signal, timer);
  }
}

async function attemptOnce(
  source: Source,
  deadlineMs: number,
  { fetch, pace, options, signal, now, timer }: DownloadContext,
): Promise<Download | Failure> {
  const { url, bytesMax } = source;
  const { host } = new URL(url);
  try {
    const answer = await pace.run(host, deadlineMs, signal, () => {
      const leftMs = Math.max(1, deadlineMs - timer.nowMs());
      const timeoutMs = Math.min(options.requestTimeoutMs, Math.ceil(leftMs));
      return fetch({ url, bytesMax, timeoutMs, signal, ...source.post });
    });
    if (answer.status === 200) return read(answer, source);
    return refused(answer, host, pace, now());
  } catch (error) {
    if (!(error instanceof EndorsementsError)) throw error;
    return { error, waitMs: RETRIED.includes(error.code) ? 0 : undefined };
  }
}

function refused(answer: HttpAnswer, host: string, pace: RateLimiter, now: UnixMillis): Failure {
  const { status } = answer;
  const waitMs = retryAfterMs(answer.headers['retry-after'], now);
  if (status === 404) {
    const error = new EndorsementsError('ENDORSEMENTS_NOT_FOUND', { fields: { host, status } });
    return { error, waitMs: undefined };
  }
  if (status === 429) {
    // Without Retry-After the limit applies to this request only, so the host is not blocked.
    if (waitMs !== undefined) pace.block(host, waitMs);
    const fields = { host, status, retryInMs: waitMs ?? RATE_LIMIT_MS };
    const error = new EndorsementsError('ENDORSEMENTS_RATE_LIMITED', { fields });
    return { error, waitMs: waitMs ?? 'unknown' };
  }
  const error = new EndorsementsError('ENDORSEMENTS_HTTP_STATUS', {
    fields: { host, expected: 200, found: status },
  });
  if (status === 503 && waitMs !== undefined) pace.block(host, waitMs);
  return { error, waitMs: status >= 500 ? (waitMs ?? 0) : undefined };
}

function read(answer: HttpAnswer, { chainHeader, bytesMax, isHex = false }: Source): Download {
  const { body, headers } = answer;
  if (body.byteLength > bytesMax) {
    throw new EndorsementsError('ENDORSEMENTS_TOO_LARGE', {
      fields: { expected: `at most ${bytesMax} bytes`, found: body.byteLength },
    });
  }
  if (isHex) return { body: fromHexText(body), issuerChain: undefined };
  if (chainHeader === undefined) return { body, issuerChain: undefined };
  const value = headers[chainHeader];
  const chain = value === undefined ? undefined : decoded(value);
  if (chain === undefined || chain.byteLength > PEM_BYTES_MAX) {
    throw new EndorsementsError('ENDORSEMENTS_ANSWER_UNUSABLE', {
      fields: {
        expected: `header ${chainHeader}`,
        found: value === undefined ? 'none' : 'unusable',
      },
    });
  }
  return { body, issuerChain: chain };
}

/** @throws EndorsementsError ENDORSEMENTS_ANSWER_UNUSABLE */
function fromHexText(body: Uint8Array): Uint8Array {
  try {
    return fromHex(fromUtf8(body).trim());
  } catch (cause) {
    if (!(cause instanceof BytesError)) throw cause;
    const fields = { expected: 'text in hex', found: 'something else' };
    throw new EndorsementsError('ENDORSEMENTS_ANSWER_UNUSABLE', { fields, cause });
  }
}

/** URL-encoded text. Undefined for anything malformed. */
function decoded(text: string): Uint8Array | undefined {
  try {
    return utf8(decodeURIComponent(text));
  } catch (error) {
    if (!(error instanceof URIError)) throw error;
    return undefined;
  }
}
