/** Signs and validates JWT-SVIDs (github.com/spiffe/spiffe, standards/JWT-SVID.md) with `jose`. */
import { createPublicKey, randomUUID, type KeyObject } from 'node:crypto';
import { KeysError } from './errors.ts';
import { spkiFingerprint, spkiOf } from './p256.ts';

/** The lifetime of a token, unless the workload's certificates have a shorter one. */
export const TOKEN_LIFETIME_SECONDS = 300;
/**
 * The same for RS256. Azure's SDKs keep using a token for 10 minutes after they have read its file,
 * which is replaced after half of `TOKEN_LIFETIME_SECONDS`.
 */
export const RSA_TOKEN_LIFETIME_SECONDS = 900;
/** The claim, and the member of exported documents, that marks a simulated cluster (I11). */
export const SIMULATED_CLAIM = 'dev.witan.simulated';

const ALGORITHM = 'ES256';
/** `nbf` is backdated for validators whose clocks are behind. */
const CLOCK_SKEW_SECONDS = 60;
const AUDIENCES_MAX = 16;
const AUDIENCE_BYTES_MAX = 512;
/** More than a token with the largest audiences has. */
const TOKEN_CHARS_MAX = 32_768;
/** The standard forbids all other header parameters. */
const HEADER_PARAMETERS: readonly string[] = ['alg', 'kid', 'typ'];

/** A JWK Set (RFC 7517). */
export interface TokenKeySet {
  readonly keys: readonly Readonly<Record<string, string>>[];
}

/** The contents of a new token. */
export interface TokenRequest {
  readonly spiffeId: string;
  readonly audiences: readonly string[];
  /** The `iss` claim; undefined for none. */
  readonly issuer: string | undefined;
  /** Unix milliseconds. */
  readonly now: number;
  readonly lifetimeSeconds: number;
  readonly simulated: boolean;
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

/** @throws KeysError KEYS_TOKEN_AUDIENCE_INVALID */
export function checkAudiences(audiences: readonly string[]): void {
  const refuse = (expected: string, found: string | number): KeysError =>
    new KeysError('KEYS_TOKEN_AUDIENCE_INVALID', { fields: { expected, found } });
  if (audiences.length === 0 || audiences.length > AUDIENCES_MAX) {
    throw refuse(`1 to ${AUDIENCES_MAX} audiences`, audiences.length);
  }
  for (const audience of audiences) {
    const bytes = Buffer.byteLength(audience);
    if (bytes === 0 || bytes > AUDIENCE_BYTES_MAX) {
      throw refuse(`1 to ${AUDIENCE_BYTES_MAX} bytes`, bytes);
    }
    if (/\p{Cc}/u.test(audience)) throw refuse('printable text', 'a control character');
  }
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

function algorithmOf(key: KeyObject): string {
  return key.asymmetricKeyType === 'rsa' ? 'RS256' : ALGORITHM;
}

/** @param request its audiences must have passed `checkAudiences` */
export async function signJwtSvid(key: KeyObject, request: TokenRequest): Promise<string> {
  const { SignJWT } = await import('jose/jwt/sign');
  const { spiffeId, audiences, issuer, now, lifetimeSeconds, simulated } = request;
  const iat = Math.floor(now / 1000);
  return await new SignJWT({
    ...(issuer !== undefined && { iss: issuer }),
    sub: spiffeId,
    aud: [...audiences],
    iat,
    // Otherwise a host that sets the signer's clock ahead would extend the token's life (I5).
    nbf: iat - CLOCK_SKEW_SECONDS,
    exp: iat + lifetimeSeconds,
    jti: randomUUID(),
    ...(simulated && { [SIMULATED_CLAIM]: true }),
  })
    .setProtectedHeader({ alg: algorithmOf(key), kid: spkiFingerprint(spkiOf(key)), typ: 'JWT' })
    .sign(key);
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
