/**
 * Retries when a registry is busy or a connection fails, after the delay that the registry requests
 * or with exponential backoff. The final error describes the last failure.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { unixMillis, backoffMs, type Secret } from '@witan/core';
import { DownloadError, retryAfterMs, type HttpResponse } from '@witan/downloads';
import { ImageError } from '../errors.ts';
import { readReason } from './reason.ts';

/** The retry policy. */
export interface RetryPolicy {
  /** Total attempts. Default 4. */
  readonly attemptsMax: number;
  /** Before the second attempt, in milliseconds; doubled each time. Default 500. */
  readonly delayMs: number;
  /** Longest wait that a registry may ask for. Default a minute. */
  readonly waitMsMax: number;
}

/** The default retry policy. */
export const PATIENCE: RetryPolicy = { attemptsMax: 4, delayMs: 500, waitMsMax: 60_000 };

/** A retryable response. */
class Busy extends Error {
  readonly refusal: ImageError;
  readonly waitMs: number;

  constructor(refusal: ImageError, waitMs: number) {
    super(refusal.message);
    this.refusal = refusal;
    this.waitMs = waitMs;
  }
}

/**
 * @param secrets credentials that were sent, which the error must not contain
 * @throws Busy for a retryable status, after closing the response
 */
export async function refuseBusy(
  response: HttpResponse,
  secrets: readonly Secret[],
): Promise<void> {
  const { host, status, headers } = response;
  if (status !== 429 && status < 500) return;
  const reason = await readReason(response, secrets);
  const waitMs = retryAfterMs(headers['retry-after'], unixMillis(Date.now())) ?? 0;
  const pause = waitMs === 0 ? '' : `, come back in ${Math.ceil(waitMs / 1000)} s`;
  const more = status === 429 ? { nextStep: 'log in for a higher limit, or try later' } : {};
  throw new Busy(unreachable(host, `HTTP ${status}${reason}${pause}`, undefined, more), waitMs);
}

/** @throws ImageError IMAGE_UNREACHABLE, IMAGE_SETTING_INVALID; and what `work` throws */
export async function withRetries<Result>(
  { attemptsMax, delayMs, waitMsMax }: RetryPolicy,
  work: () => Promise<Result>,
): Promise<Result> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await work();
    } catch (error) {
      const { refusal, waitMs } = failureOf(error);
      if (waitMs === undefined || waitMs > waitMsMax || attempt >= attemptsMax) throw refusal;
      await sleep(Math.max(waitMs, backoffMs(attempt, { minMs: delayMs, maxMs: Infinity })));
    }
  }
}

/** The error to report, and the delay if a retry may help. */
export function failureOf(error: unknown): {
  readonly refusal: unknown;
  readonly waitMs?: number;
} {
  if (error instanceof Busy) return error;
  if (!(error instanceof DownloadError)) return { refusal: error };
  const { host, reason, expected, found } = error.fields;
  switch (error.code) {
    case 'DOWNLOAD_PROXY_UNUSABLE':
      return {
        refusal: new ImageError('IMAGE_SETTING_INVALID', {
          what: 'proxy',
          expected: String(expected),
          found: String(found ?? 'something else'),
        }),
      };
    case 'DOWNLOAD_TIMEOUT':
      return { refusal: unreachable(String(host), 'silence', error), waitMs: 0 };
    default: {
      const refusal = unreachable(String(host), String(reason ?? error.code), error);
      // Certificate errors are permanent, and resolvers already retry name lookups.
      const stays = /CERT|ERR_TLS|UNABLE_TO|ENOTFOUND|EAI_AGAIN/.test(String(reason));
      return stays ? { refusal } : { refusal, waitMs: 0 };
    }
  }
}

function unreachable(host: string, found: string, cause?: unknown, more = {}): ImageError {
  const fields = { what: host, expected: 'an answer', found, ...more };
  return new ImageError('IMAGE_UNREACHABLE', fields, cause);
}
