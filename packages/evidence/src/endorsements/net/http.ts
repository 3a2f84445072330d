/** The client of `@witan/downloads` with the errors of endorsements. */
import {
  ask,
  createHttp,
  DownloadError,
  type BoundedAnswer,
  type BoundedRequest,
  type DownloadErrorCode,
  type HttpOptions,
} from '@witan/downloads';
import { EndorsementsError, type EndorsementsErrorCode } from '../errors.ts';

/** An HTTP request. */
export type HttpRequest = BoundedRequest;

/** An HTTP response of any status. Header names are lower case. */
export type HttpAnswer = BoundedAnswer;

/**
 * Fetches a URL.
 *
 * @throws EndorsementsError ENDORSEMENTS_UNREACHABLE, ENDORSEMENTS_TIMEOUT, ENDORSEMENTS_TOO_LARGE
 *   or ENDORSEMENTS_CLOSED
 */
export type HttpFetch = (request: HttpRequest) => Promise<HttpAnswer>;

/** Options of the HTTP client. */
export type HttpFetchOptions = Omit<HttpOptions, 'agent'>;

const CODES: Readonly<Record<DownloadErrorCode, EndorsementsErrorCode>> = {
  DOWNLOAD_UNREACHABLE: 'ENDORSEMENTS_UNREACHABLE',
  DOWNLOAD_TIMEOUT: 'ENDORSEMENTS_TIMEOUT',
  DOWNLOAD_TOO_LARGE: 'ENDORSEMENTS_TOO_LARGE',
  DOWNLOAD_ABORTED: 'ENDORSEMENTS_CLOSED',
  DOWNLOAD_PROXY_UNUSABLE: 'ENDORSEMENTS_OPTION_INVALID',
};

/**
 * Makes a fetch function.
 *
 * @throws EndorsementsError ENDORSEMENTS_OPTION_INVALID for a proxy that is no http(s) URL
 */
export function createHttpFetch(options: HttpFetchOptions = {}): HttpFetch {
  try {
    const http = createHttp({ ...options, agent: 'witan-endorsements' });
    return (request) => ask(http, request).catch(rethrow);
  } catch (error) {
    return rethrow(error);
  }
}

/** Translates a download error to this package's code; other errors pass through. */
function rethrow(error: unknown): never {
  if (!(error instanceof DownloadError)) throw error;
  const { code, fields, cause } = error;
  throw new EndorsementsError(CODES[code], { fields, cause });
}
