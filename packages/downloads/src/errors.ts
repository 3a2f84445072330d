/** The errors of this package. Packages that fetch translate them into errors of their own. */
import { CodedError, type ErrorFields } from '@witan/core';

const ERRORS = {
  DOWNLOAD_UNREACHABLE:
    'the server is unreachable or closed the connection; check DNS, the proxy setting and the firewall',
  DOWNLOAD_TIMEOUT: 'the request timed out; retry later',
  DOWNLOAD_TOO_LARGE: 'the response exceeds its size limit; check the URL',
  DOWNLOAD_ABORTED: 'the request was aborted',
  DOWNLOAD_PROXY_UNUSABLE: 'the proxy setting cannot be used',
} as const;

/** Error codes of a request. An HTTP error status is a response, not one of these. */
export type DownloadErrorCode = keyof typeof ERRORS;

/** A request without a complete response. Fields name the host, never a URL with a password. */
export class DownloadError extends CodedError<DownloadErrorCode> {
  constructor(code: DownloadErrorCode, fields: ErrorFields, cause?: unknown) {
    super(code, ERRORS[code], { fields, cause });
  }
}

/** The `code` of a Node.js system error such as `ENOSPC`; undefined for anything else. */
export function errnoOf(error: unknown): string | undefined {
  if (!(error instanceof Error) || !('code' in error)) return undefined;
  return typeof error.code === 'string' ? error.code : undefined;
}
