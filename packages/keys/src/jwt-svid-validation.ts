/** Validates JWT-SVIDs, and exports the key sets that other validators need. */
import { createPublicKey } from 'node:crypto';
import { KeysError } from './errors.ts';
import { spkiFingerprint } from './p256.ts';
import { ALGORITHM, algorithmOf } from './jwt-svid.ts';

/** More than a token with the largest audiences has. */
const TOKEN_CHARS_MAX = 32_768;
/** The standard forbids all other header parameters. */
const HEADER_PARAMETERS: readonly string[] = ['alg', 'kid', 'typ'];

/** A JWK Set (RFC 7517). */
export interface TokenKeySet {
  readonly keys: readonly Readonly<Record<string, string>>[];
}

/** What a validator expects of a token. */
export interface TokenExpectations {
  /** The keys of `trustDomain`. */
  readonly keySet: TokenKeySet;
  /** The name, without `spiffe://`. */
  readonly trustDomain: string;
  readonly audience: string;
}

/** A valid token's contents. */
export interface ValidToken {
  readonly spiffeId: string;
  /** Unix milliseconds. */
  readonly notAfter: number;
  readonly claims: Readonly<Record<string, unknown>>;
}

/**
 * @param publicKeys DER SubjectPublicKeyInfo, P-256 or RSA
 * @param use `jwt-svid` in a SPIFFE bundle, `sig` for OpenID Connect
 */
export function tokenKeySet(
  publicKeys: readonly Uint8Array[],
  use: 'jwt-svid' | 'sig',
): TokenKeySet {
  const keys = publicKeys.map((spki) => {
    const key = createPublicKey({ key: Buffer.from(spki), format: 'der', type: 'spki' });
    const { x = '', y = '', n = '', e = '' } = key.export({ format: 'jwk' });
    const alg = algorithmOf(key);
    const members = alg === ALGORITHM ? { kty: 'EC', crv: 'P-256', x, y } : { kty: 'RSA', n, e };
    return { ...members, kid: spkiFingerprint(spki), alg, use };
  });
  return { keys };
}

/** @throws KeysError KEYS_TOKEN_INVALID, whose fields never quote the token */
export async function validateJwtSvid(
  token: string,
  { keySet, trustDomain, audience }: TokenExpectations,
): Promise<ValidToken> {
  if (token.length > TOKEN_CHARS_MAX) throw invalid(`more than ${TOKEN_CHARS_MAX} characters`);
  const { jwtVerify } = await import('jose/jwt/verify');
  const { createLocalJWKSet } = await import('jose/jwks/local');
  const { JOSEError } = await import('jose/errors');
  // `jose` selects only keys whose `use` is `sig`.
  const keys = createLocalJWKSet({ keys: keySet.keys.map((key) => ({ ...key, use: 'sig' })) });
  const options = { algorithms: [ALGORITHM], audience, requiredClaims: ['sub', 'aud', 'exp'] };
  const { payload, protectedHeader: header } = await jwtVerify(token, keys, options).catch(
    (error: unknown) => {
      if (!(error instanceof JOSEError)) throw error;
      throw invalid('claim' in error ? `${error.code} (${String(error.claim)})` : error.code);
    },
  );
  if (Object.keys(header).some((name) => !HEADER_PARAMETERS.includes(name))) {
    throw invalid('a forbidden header parameter');
  }
  if (![undefined, 'JWT', 'JOSE'].includes(header.typ)) throw invalid('another type');
  const { sub, exp = 0 } = payload;
  if (typeof sub !== 'string' || !sub.startsWith(`spiffe://${trustDomain}/`)) {
    throw invalid('a subject outside the trust domain');
  }
  return { spiffeId: sub, notAfter: exp * 1000, claims: payload };
}

function invalid(reason: string): KeysError {
  return new KeysError('KEYS_TOKEN_INVALID', { fields: { reason } });
}
