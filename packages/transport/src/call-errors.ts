/** Converts gRPC statuses to errors. `server/public-error.ts` converts the other way. */
import { Metadata, status as Status, type ServiceError } from '@grpc/grpc-js';
import { fromBinary } from '@bufbuild/protobuf';
import { ErrorDetailSchema } from '@witan/protocol';
import { RemoteError, TransportError, type CallErrorDetail, type GrpcStatus } from './errors.ts';

export const STATUS_NUMBERS: Readonly<Record<GrpcStatus, number>> = {
  CANCELLED: Status.CANCELLED,
  UNKNOWN: Status.UNKNOWN,
  INVALID_ARGUMENT: Status.INVALID_ARGUMENT,
  DEADLINE_EXCEEDED: Status.DEADLINE_EXCEEDED,
  NOT_FOUND: Status.NOT_FOUND,
  ALREADY_EXISTS: Status.ALREADY_EXISTS,
  PERMISSION_DENIED: Status.PERMISSION_DENIED,
  RESOURCE_EXHAUSTED: Status.RESOURCE_EXHAUSTED,
  FAILED_PRECONDITION: Status.FAILED_PRECONDITION,
  ABORTED: Status.ABORTED,
  OUT_OF_RANGE: Status.OUT_OF_RANGE,
  UNIMPLEMENTED: Status.UNIMPLEMENTED,
  INTERNAL: Status.INTERNAL,
  UNAVAILABLE: Status.UNAVAILABLE,
  DATA_LOSS: Status.DATA_LOSS,
  UNAUTHENTICATED: Status.UNAUTHENTICATED,
};

const NAMES: ReadonlyMap<number, GrpcStatus> = new Map(
  Object.entries(STATUS_NUMBERS).map(([name, number]) => [number, name as GrpcStatus]),
);

/** Trailer that carries `witan.common.v1.ErrorDetail`. */
export const ERROR_TRAILER = 'witan-error-bin';

const CODE = /^[A-Z][A-Z0-9_]{0,63}$/;
export const FIELDS_MAX = 16;
export const FIELD_NAME_CHARS_MAX = 64;
export const FIELD_CHARS_MAX = 512;
const DETAIL_BYTES_MAX = 32 * 1024;

/** Local causes that may have ended a call. */
export interface CallEnd {
  readonly cancelledHere: boolean;
  readonly connectionEnded: boolean;
}

/**
 * Converts a grpc-js error to the error that the caller sees.
 *
 * @returns RemoteError for a server response, TransportError for a transport failure
 */
export function fromWireError(error: unknown, end: CallEnd): RemoteError | TransportError {
  if (error instanceof RemoteError || error instanceof TransportError) return error;
  if (end.cancelledHere) return new TransportError('CALL_CANCELLED', 'call was cancelled locally');
  const { code, metadata } = readServiceError(error);
  const detail = metadata === undefined ? undefined : readDetail(metadata);
  if (detail === undefined) {
    if (code === Status.DEADLINE_EXCEEDED) {
      return new TransportError('CALL_DEADLINE_EXCEEDED', 'call timed out');
    }
    // This package's servers always add detail to UNAVAILABLE, so one without it is from grpc-js.
    if (code === Status.UNAVAILABLE || end.connectionEnded) {
      return new TransportError('CONNECTION_LOST', 'connection ended during the call', {}, error);
    }
  }
  return new RemoteError(statusName(code), detail);
}

function readServiceError(error: unknown): {
  readonly code: number;
  readonly metadata: Metadata | undefined;
} {
  if (!(error instanceof Error) || !('code' in error)) {
    return { code: Status.UNKNOWN, metadata: undefined };
  }
  const { code, metadata } = error as Partial<ServiceError>;
  return {
    code: typeof code === 'number' ? code : Status.UNKNOWN,
    metadata: metadata instanceof Metadata ? metadata : undefined,
  };
}

/** Reads the server's error detail, if present and well formed. The content is unverified. */
function readDetail(metadata: Metadata): CallErrorDetail | undefined {
  const bytes = metadata.get(ERROR_TRAILER)[0];
  if (!(bytes instanceof Uint8Array) || bytes.byteLength > DETAIL_BYTES_MAX) return undefined;
  try {
    const detail = fromBinary(ErrorDetailSchema, bytes);
    if (!CODE.test(detail.code)) return undefined;
    const entries = Object.entries(detail.fields).slice(0, FIELDS_MAX);
    const fields = entries.map(([name, value]) => [
      name.slice(0, FIELD_NAME_CHARS_MAX),
      value.slice(0, FIELD_CHARS_MAX),
    ]);
    return { code: detail.code, fields: Object.fromEntries(fields) as Record<string, string> };
  } catch {
    return undefined;
  }
}

/** Maps a status number that gRPC does not define to UNKNOWN. */
function statusName(number: number): GrpcStatus {
  return NAMES.get(number) ?? 'UNKNOWN';
}
