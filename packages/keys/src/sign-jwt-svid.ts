/** Signs JWT-SVIDs, which only Coordinators do. */
import { randomUUID, type KeyObject } from 'node:crypto';
import { algorithmOf } from './jwt-svid.ts';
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
/** `nbf` is backdated for validators whose clocks are behind. */
const CLOCK_SKEW_SECONDS = 60;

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
