/**
 * Errors that a server sends to its caller. Only the code and fields of a `PublicError` are sent;
 * any other error reveals nothing to the client.
 */
import { create, toBinary } from '@bufbuild/protobuf';
import { Metadata, status as Status } from '@grpc/grpc-js';
import { CodedError, type ErrorFields } from '@witan/core';
import { ErrorDetailSchema } from '@witan/protocol';
import {
  ERROR_TRAILER,
  FIELD_CHARS_MAX,
  FIELD_NAME_CHARS_MAX,
  FIELDS_MAX,
  STATUS_NUMBERS,
} from '../call-errors.ts';
import type { GrpcStatus } from '../errors.ts';

/**
 * Thrown by a handler to tell the caller something. Code and fields go over the wire; the message
 * and the cause stay in the local log.
 */
export class PublicError extends CodedError {
  readonly status: GrpcStatus;

  /**
   * @param status gRPC status of the answer
   * @param code stable code for the caller, SCREAMING_SNAKE, at most 64 characters
   * @param message constant text for the local log
   * @param fields values for the caller; never a secret
   */
  constructor(
    status: GrpcStatus,
    code: string,
    message: string,
    fields: ErrorFields = {},
    cause?: unknown,
  ) {
    super(code, message, { fields, cause });
    this.status = status;
  }
}

/** The parser's message stays in the local log. */
export function malformedRequest(cause: unknown): PublicError {
  const message = 'request is not a well-formed message';
  return new PublicError('INVALID_ARGUMENT', 'REQUEST_MALFORMED', message, {}, cause);
}

/** The status that grpc-js sends for a failed call. */
export interface WireError {
  readonly code: number;
  readonly details: string;
  readonly metadata: Metadata;
}

/**
 * Converts a thrown error to a gRPC status. Every server error passes through here.
 *
 * @returns the status, and whether the error was private and so has to be logged locally
 */
export function toWireError(error: unknown): {
  readonly wire: WireError;
  readonly isPrivate: boolean;
} {
  const metadata = new Metadata();
  if (!(error instanceof PublicError)) {
    return { wire: { code: Status.INTERNAL, details: '', metadata }, isPrivate: true };
  }
  const fields: Record<string, string> = {};
  for (const [name, value] of Object.entries(error.fields).slice(0, FIELDS_MAX)) {
    fields[name.slice(0, FIELD_NAME_CHARS_MAX)] = String(value).slice(0, FIELD_CHARS_MAX);
  }
  const detail = create(ErrorDetailSchema, { code: error.code, fields });
  metadata.set(ERROR_TRAILER, Buffer.from(toBinary(ErrorDetailSchema, detail)));
  const code = STATUS_NUMBERS[error.status];
  return { wire: { code, details: '', metadata }, isPrivate: false };
}
