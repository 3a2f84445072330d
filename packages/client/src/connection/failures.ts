/**
 * Classifies a failed attempt: retry elsewhere, or give up. Retries reuse the idempotency key, so
 * they are always safe.
 */
import { RemoteError, RETRY_AFTER_MS_MAX, TransportError } from '@witan/transport';
import { ClientError } from '../errors.ts';

/** The classification of a failed attempt. */
export type Failure =
  /** Transient: another replica, or this one later, may succeed. */
  | { readonly kind: 'elsewhere'; readonly error: ClientError; readonly hint?: string }
  /** The replica is overloaded, and has said when to retry. */
  | { readonly kind: 'deferred'; readonly error: ClientError; readonly retryAfterMs: number }
  /** This endpoint will answer the same again; others may not. */
  | { readonly kind: 'refused'; readonly error: ClientError }
  /** No replica will answer anything else. */
  | { readonly kind: 'final'; readonly error: ClientError };

/** Statuses after which another attempt makes sense (grpc.io, "Status codes"). */
const TRANSIENT: ReadonlySet<string> = new Set([
  'CANCELLED',
  'DEADLINE_EXCEEDED',
  'INTERNAL',
  'RESOURCE_EXHAUSTED',
  'UNAVAILABLE',
  'UNKNOWN',
]);

const ENDPOINT_CHARS_MAX = 300;

/**
 * Classifies an error.
 *
 * @throws any error that is not from a channel, a call or this package
 */
export function failureOf(error: unknown, endpoint: string): Failure {
  if (error instanceof ClientError) {
    if (error.code === 'CLIENT_HISTORY_UNAPPROVED') return { kind: 'refused', error };
    return { kind: error.code === 'CLIENT_NOT_SERVED' ? 'elsewhere' : 'final', error };
  }
  if (error instanceof RemoteError) return remoteFailure(error, endpoint);
  if (!(error instanceof TransportError)) throw error;
  switch (error.code) {
    case 'EVIDENCE_REFUSED':
    case 'EVIDENCE_TYPE_UNACCEPTED':
    case 'ROLE_REFUSED': {
      const { verifierCode, detail } = error.fields;
      const fields = { endpoint, check: verifierCode ?? error.code, detail: detail ?? '' };
      return {
        kind: 'refused',
        error: new ClientError('CLIENT_COORDINATOR_REFUSED', fields, error),
      };
    }
    case 'PEER_REFUSED': {
      if (error.fields['verdict'] === 'unavailable') {
        const waits = new ClientError('CLIENT_NOT_SERVED', { endpoint }, error);
        return { kind: 'elsewhere', error: waits };
      }
      const fields = { endpoint, ...error.fields };
      return { kind: 'refused', error: new ClientError('CLIENT_EVIDENCE_REFUSED', fields, error) };
    }
    case 'PEER_OVERLOADED':
      return deferred(endpoint, error.fields['retryAfterMs'], error);
    case 'CONNECT_ABORTED':
    case 'CALL_CANCELLED':
      return { kind: 'final', error: new ClientError('CLIENT_ABORTED', {}, error) };
    case 'ADDRESS_MALFORMED': {
      const fields = { expected: 'host:port', found: endpoint };
      return { kind: 'final', error: new ClientError('CLIENT_ENDPOINTS_INVALID', fields, error) };
    }
    case 'RESPONSE_MALFORMED': {
      const fields = { endpoint };
      return { kind: 'final', error: new ClientError('CLIENT_ANSWER_MALFORMED', fields, error) };
    }
    default:
      return {
        kind: 'elsewhere',
        error: new ClientError('CLIENT_UNREACHABLE', { endpoint, reason: error.code }, error),
      };
  }
}

/** Whether the attempt ended because its TCP connect timed out. */
export function isSilence({ error: { cause } }: Failure): boolean {
  return cause instanceof TransportError && cause.fields['waitedMs'] !== undefined;
}

/** Whether the attempt ended without a TCP connection. */
export function isUnconnected({ error: { cause } }: Failure): boolean {
  return cause instanceof TransportError && cause.code === 'CONNECT_FAILED';
}

function remoteFailure(error: RemoteError, endpoint: string): Failure {
  const { status, detail } = error;
  const code = detail?.code ?? '';
  if (code === 'CONFLICT') {
    const { expected = '', found = '' } = detail?.fields ?? {};
    const fields = { endpoint, expected, found };
    return { kind: 'final', error: new ClientError('CLIENT_CONFLICT', fields, error) };
  }
  if (code === 'NO_MANIFEST') {
    return { kind: 'final', error: new ClientError('CLIENT_NO_MANIFEST', { endpoint }, error) };
  }
  if (code === 'OVERLOADED') return deferred(endpoint, detail?.fields['retryAfterMs'], error);
  if (TRANSIENT.has(status)) {
    const fields = { endpoint, reason: code === '' ? status : code, ...remoteFields(detail) };
    const unreachable = new ClientError('CLIENT_UNREACHABLE', fields, error);
    const hint = detail?.fields['address'];
    return code === 'NOT_LEADER' && hint !== undefined && isAddress(hint)
      ? { kind: 'elsewhere', error: unreachable, hint }
      : { kind: 'elsewhere', error: unreachable };
  }
  const fields = { endpoint, status, remoteCode: code, ...remoteFields(detail) };
  return { kind: 'final', error: new ClientError('CLIENT_REQUEST_REFUSED', fields, error) };
}

function deferred(endpoint: string, asked: unknown, cause: Error): Failure {
  const retryAfterMs = Math.min(Math.max(Number(asked) || 0, 1), RETRY_AFTER_MS_MAX);
  const fields = { endpoint, reason: 'OVERLOADED', retryAfterMs };
  const error = new ClientError('CLIENT_UNREACHABLE', fields, cause);
  return { kind: 'deferred', error, retryAfterMs };
}

function remoteFields(detail: RemoteError['detail']): Readonly<Record<string, string>> {
  const { address: _hint, ...fields } = detail?.fields ?? {};
  return fields;
}

/** Whether text has the form `host:port`, with brackets around IPv6 addresses. */
export function isAddress(text: string): boolean {
  const match = /^(?:\[[0-9a-fA-F:.]+\]|[^\s:/[\]]+):([0-9]{1,5})$/.exec(text);
  const port = Number(match?.[1]);
  return text.length <= ENDPOINT_CHARS_MAX && port >= 1 && port <= 65_535;
}
