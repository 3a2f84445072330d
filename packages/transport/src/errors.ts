/**
 * Errors of this package. `TransportError` is a locally detected failure of a channel or call.
 * `RemoteError` is an error response from the peer.
 */
import {
  CodedError,
  errorDetails,
  InvariantViolation,
  type PositionalErrorDetails,
} from '@witan/core';

const ERRORS = {
  ADDRESS_MALFORMED: 'address is not host:port; write IPv6 addresses in brackets',
  ADDRESS_UNRESOLVED:
    'the host name does not resolve to an IP address; check the name and DNS, then retry',
  ADMISSION_UNSUPPORTED: 'the server did not answer the admission request; connect without one',
  APPLICATION_DATA_EARLY: 'peer did not wait for the verdict; treat it as hostile or broken',
  CALL_CANCELLED: 'the caller cancelled the call',
  CALL_DEADLINE_EXCEEDED:
    'the call timed out and may or may not have taken effect; retry with the same idempotency key',
  CONNECTION_CLOSED: 'connection has ended; open a new one',
  CONNECTION_LOST:
    'the connection closed during the call, which may or may not have taken effect; reconnect and retry with the same idempotency key',
  CONNECT_ABORTED: 'the caller cancelled the connection attempt',
  CONNECT_FAILED:
    'a TCP or HTTP/2 connection to the address could not be established; check that the server is running and reachable',
  EVIDENCE_REFUSED: "the verifier refused the peer's evidence",
  EVIDENCE_TYPE_UNACCEPTED:
    'peer accepts none of the local evidence types; use a peer whose reference values include this hardware',
  EVIDENCE_UNAVAILABLE:
    'this endpoint could not generate its evidence; see the cause, and check configfs-tsm or the simulated TEE',
  FRAME_TOO_LARGE: 'frame exceeds the size limit',
  FRAME_TYPE_UNKNOWN: 'frame has an unknown type',
  FRAME_UNEXPECTED: 'frame came out of order',
  HANDSHAKE_DEADLINE_EXCEEDED: 'handshake timed out',
  HELLO_MALFORMED: 'HELLO is malformed',
  HELLO_VERSION_UNSUPPORTED: 'peer uses an unsupported protocol version; upgrade the older side',
  IDENTITY_MISMATCH:
    'the private key, certificate and public key of the local identity do not match or are not P-256; create a new identity',
  LISTEN_FAILED: 'cannot listen; see the cause, as the port may be in use',
  MEMORY_BUDGET_EXCEEDED:
    'the caller held the most memory when the budget of all callers ran out; retry later',
  PEER_CERTIFICATE_MISSING: 'peer sent no certificate',
  PEER_CERTIFICATE_REFUSED:
    "the peer's certificate is too large, unreadable or not for a P-256 key",
  PEER_CLOSED: 'the connection closed before the attestation exchange finished; retry',
  PEER_IS_SELF: 'peer uses the local key',
  PEER_OVERLOADED: 'the server is overloaded; retry after the given time',
  PEER_REFUSED: 'the peer rejected the connection',
  REQUEST_FRAMING_REFUSED:
    'a gRPC request is compressed, too large, or has too many messages; send it uncompressed and within the limits',
  RESPONSE_MALFORMED: "the server's response is malformed",
  ROLE_REFUSED:
    'this endpoint does not accept peers of that role; use the correct address for the role',
  SERVER_CLOSED: 'server was closed',
  SERVICES_FAILED: 'services for the peer could not be set up',
  TLS_HANDSHAKE_FAILED: 'TLS handshake failed',
  TLS_PROTOCOL_REFUSED: 'unexpected ALPN protocol',
  TLS_SESSION_REUSED: 'TLS session was resumed',
  TLS_VERSION_REFUSED: 'TLS version is not 1.3',
  TOO_MANY_CONNECTIONS: 'too many connections; retry later',
  TOO_MANY_HANDSHAKES: 'too many handshakes in flight; retry later',
  VERDICT_MALFORMED: 'VERDICT is malformed',
  VERIFIER_FAILED: 'verifier failed; see the cause',
  VERIFIER_NOT_READY: 'verifier is not ready',
} as const;

/** Error codes of the channel. */
export type TransportErrorCode = keyof typeof ERRORS;

/** A locally detected failure of a channel or call. */
export class TransportError extends CodedError<TransportErrorCode> {
  constructor(code: TransportErrorCode, ...details: PositionalErrorDetails) {
    super(code, ERRORS[code], ...errorDetails(details));
  }
}

/** Status codes of gRPC by name (grpc.io, "Status codes and their use in gRPC"). */
export type GrpcStatus =
  | 'CANCELLED'
  | 'UNKNOWN'
  | 'INVALID_ARGUMENT'
  | 'DEADLINE_EXCEEDED'
  | 'NOT_FOUND'
  | 'ALREADY_EXISTS'
  | 'PERMISSION_DENIED'
  | 'RESOURCE_EXHAUSTED'
  | 'FAILED_PRECONDITION'
  | 'ABORTED'
  | 'OUT_OF_RANGE'
  | 'UNIMPLEMENTED'
  | 'INTERNAL'
  | 'UNAVAILABLE'
  | 'DATA_LOSS'
  | 'UNAUTHENTICATED';

/** Detail of a failed call: a stable code and named values, never a secret. */
export interface CallErrorDetail {
  readonly code: string;
  readonly fields: Readonly<Record<string, string>>;
}

const REMOTE_ERRORS = { REMOTE_ERROR: 'the server returned an error' } as const;

/** The only code of `RemoteError`; the server's error is in its fields. */
export type RemoteErrorCode = keyof typeof REMOTE_ERRORS;

/** An error response from the peer. Its text is unverified. */
export class RemoteError extends CodedError<RemoteErrorCode> {
  readonly status: GrpcStatus;
  /** Absent when the server gave none, for example for an unknown method. */
  readonly detail: CallErrorDetail | undefined;

  constructor(status: GrpcStatus, detail: CallErrorDetail | undefined) {
    super('REMOTE_ERROR', REMOTE_ERRORS.REMOTE_ERROR, {
      fields: { status, ...(detail === undefined ? {} : { remoteCode: detail.code }) },
    });
    this.status = status;
    this.detail = detail;
  }
}

/**
 * Rethrows an invariant violation. It must crash the process, so no catch block in this package may
 * convert it to an operational error.
 *
 * @throws InvariantViolation if `error` is one
 */
export function throwIfBroken(error: unknown): void {
  if (error instanceof InvariantViolation) throw error;
}
