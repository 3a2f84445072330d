/** The two unary calls of the Workload API's JWT-SVID profile. Messages are protobuf bytes. */
import {
  create,
  fromBinary,
  toBinary,
  type DescMessage,
  type JsonObject,
  type MessageShape,
} from '@bufbuild/protobuf';
import { status as Status } from '@grpc/grpc-js';
import { explainError } from '@witan/core';
import { checkAudiences, KeysError, validateJwtSvid, type TokenExpectations } from '@witan/keys';
import {
  JWTSVIDRequestSchema,
  JWTSVIDResponseSchema,
  ValidateJWTSVIDRequestSchema,
  ValidateJWTSVIDResponseSchema,
} from '@witan/protocol';
import type { Identity } from '../../shared/identity.ts';
import { isRefused, PENDING_MAX, TokenCache, type Token } from '../../shared/tokens/cache.ts';

/** A failed call, in the form that grpc-js sends. */
export interface Refusal {
  readonly code: Status;
  readonly details: string;
}

/** Requests a token from a Coordinator. */
export type AskCoordinator = (audiences: readonly string[]) => Promise<string>;

/** Serves tokens for the identity that `current` returns. The methods never reject. */
export class JwtProfile {
  readonly cache: TokenCache;
  readonly #current: () => Identity | undefined;

  constructor(ask: AskCoordinator, current: () => Identity | undefined) {
    this.#current = current;
    this.cache = new TokenCache(async (audiences): Promise<Token> => {
      const text = await ask(audiences);
      // Only the pod's own cluster has the keys of its bundle (I12).
      const { notAfter } = await validateJwtSvid(text, this.#expecting(audiences[0] ?? ''));
      return { text, notAfter };
    });
  }

  /** `FetchJWTSVID`. */
  async fetch(bytes: Uint8Array, { spiffeId }: Identity): Promise<Uint8Array | Refusal> {
    const request = parse(JWTSVIDRequestSchema, bytes);
    if (request === undefined) return MALFORMED;
    try {
      checkAudiences(request.audience);
    } catch (error) {
      return { code: Status.INVALID_ARGUMENT, details: explainError(error) };
    }
    if (request.spiffeId !== '' && request.spiffeId !== spiffeId) {
      return { code: Status.PERMISSION_DENIED, details: `this pod's only identity is ${spiffeId}` };
    }
    try {
      const token = await this.cache.get(request.audience);
      if (token === undefined) return BUSY;
      const svids = [{ spiffeId, svid: token.text }];
      return toBinary(JWTSVIDResponseSchema, create(JWTSVIDResponseSchema, { svids }));
    } catch (error) {
      const code = isRefused(error) ? Status.PERMISSION_DENIED : Status.UNAVAILABLE;
      return { code, details: explainError(error) };
    }
  }

  /** `ValidateJWTSVID`. */
  async validate(bytes: Uint8Array): Promise<Uint8Array | Refusal> {
    const request = parse(ValidateJWTSVIDRequestSchema, bytes);
    if (request === undefined) return MALFORMED;
    try {
      checkAudiences([request.audience]);
      const valid = await validateJwtSvid(request.svid, this.#expecting(request.audience));
      const response = { spiffeId: valid.spiffeId, claims: valid.claims as JsonObject };
      const schema = ValidateJWTSVIDResponseSchema;
      return toBinary(schema, create(schema, response));
    } catch (error) {
      const code = error instanceof KeysError ? Status.INVALID_ARGUMENT : Status.INTERNAL;
      return { code, details: explainError(error) };
    }
  }

  #expecting(audience: string): TokenExpectations {
    const { trustDomain = '', tokenKeys = { keys: [] } } = this.#current() ?? {};
    return { keySet: tokenKeys, trustDomain, audience };
  }
}

const MALFORMED: Refusal = {
  code: Status.INVALID_ARGUMENT,
  details: 'the request is not a valid protobuf message',
};
const BUSY: Refusal = {
  code: Status.RESOURCE_EXHAUSTED,
  details: `${PENDING_MAX} token requests are waiting for a Coordinator; try again`,
};

function parse<Schema extends DescMessage>(
  schema: Schema,
  bytes: Uint8Array,
): MessageShape<Schema> | undefined {
  try {
    return fromBinary(schema, bytes);
  } catch {
    return undefined;
  }
}
