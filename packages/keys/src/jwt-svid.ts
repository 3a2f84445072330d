/** Signs JWT-SVIDs (github.com/spiffe/spiffe, standards/JWT-SVID.md) with `jose`. */
import { randomUUID, type KeyObject } from 'node:crypto';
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

export const ALGORITHM = 'ES256';
/** `nbf` is backdated for validators whose clocks are behind. */
const CLOCK_SKEW_SECONDS = 60;
const AUDIENCES_MAX = 16;
const AUDIENCE_BYTES_MAX = 512;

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

export function algorithmOf(key: KeyObject): string {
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
