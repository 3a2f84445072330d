/**
 * Cryptography of the key broker: the tickets that carry a session from one replica to the next,
 * and the encryption of a resource to a guest's key.
 */
import { createCipheriv, createPublicKey, randomBytes, type KeyObject } from 'node:crypto';
import type { JWTPayload } from 'jose';
import { fromBase64Url, fromUtf8, inKeyOrder, toBase64Url, utf8, type Secret } from '@witan/core';
import { isRsaRecipient } from './rsa-recipient.ts';

/** A `challenge` holds a nonce. A `token` holds the result of an appraisal. */
export type TicketKind = 'challenge' | 'token';

/** Issues a JWT that only holders of `key` can verify; see `deriveKeyBrokerKey`. */
export async function issueTicket(
  key: Secret,
  kind: TicketKind,
  claims: JWTPayload,
  expiresMs: number,
): Promise<string> {
  const { SignJWT } = await import('jose/jwt/sign');
  return await new SignJWT(claims)
    .setProtectedHeader({ alg: 'HS256', typ: 'JWT' })
    .setAudience(audienceOf(kind))
    .setExpirationTime(Math.floor(expiresMs / 1000))
    .sign(key.expose());
}

/** @returns the claims; undefined if the ticket is malformed, expired, or of another kind or key */
export async function openTicket(
  key: Secret,
  kind: TicketKind,
  ticket: string,
  nowMs: number,
): Promise<JWTPayload | undefined> {
  const { jwtVerify } = await import('jose/jwt/verify');
  const { JOSEError } = await import('jose/errors');
  const rules = { algorithms: ['HS256'], audience: audienceOf(kind), currentDate: new Date(nowMs) };
  try {
    return (await jwtVerify(ticket, key.expose(), rules)).payload;
  } catch (error) {
    if (error instanceof JOSEError) return undefined;
    throw error;
  }
}

function audienceOf(kind: TicketKind): string {
  return `witan/v1/key-broker/${kind}`;
}

/** A guest's public key as a JWK, with the members that guests send. */
export type GuestJwk =
  | Readonly<{ kty: 'EC'; alg: 'ECDH-ES+A256KW'; crv: 'P-256' | 'P-521'; x: string; y: string }>
  | Readonly<{ kty: 'RSA'; alg: 'RSA-OAEP-256'; n: string; e: string }>;

const RSA_BITS_MIN = 2048;
const RSA_BITS_MAX = 4096;

/** @returns undefined unless it is a point on its curve, or an RSA key of 2048 to 4096 bits */
export function importGuestKey(jwk: GuestJwk): KeyObject | undefined {
  let key: KeyObject;
  try {
    key = createPublicKey({ key: jwk, format: 'jwk' });
  } catch {
    return undefined;
  }
  return jwk.kty === 'EC' || isRsaRecipient(key, RSA_BITS_MIN, RSA_BITS_MAX) ? key : undefined;
}

/** A JWE in the flattened JSON serialization (RFC 7516 section 7.2.2). */
export type GuestJwe = Readonly<
  Record<'protected' | 'encrypted_key' | 'iv' | 'ciphertext' | 'tag', string>
>;

/**
 * Encrypts a value with A256GCM.
 *
 * Guests do not authenticate the header's bytes: they parse it and serialize it again with sorted
 * keys. jose cannot write `epk` in that order, so it only wraps the content key, which does not
 * depend on the header's bytes. The result is a standard JWE.
 */
export async function encryptToGuest(jwk: GuestJwk, value: Uint8Array): Promise<GuestJwe> {
  const { FlattenedEncrypt } = await import('jose/jwe/flattened/encrypt');
  const contentKey = randomBytes(32);
  const wrapped = await new FlattenedEncrypt(new Uint8Array(0))
    .setProtectedHeader({ alg: jwk.alg, enc: 'A256GCM' })
    .setContentEncryptionKey(contentKey)
    .encrypt(createPublicKey({ key: jwk, format: 'jwk' }));
  const members: unknown = JSON.parse(fromUtf8(fromBase64Url(wrapped.protected ?? '')));
  const header = toBase64Url(utf8(JSON.stringify(members, inKeyOrder)));
  const iv = randomBytes(12);
  const cipher = createCipheriv('aes-256-gcm', contentKey, iv).setAAD(utf8(header));
  contentKey.fill(0);
  const ciphertext = Buffer.concat([cipher.update(value), cipher.final()]);
  return {
    protected: header,
    encrypted_key: wrapped.encrypted_key ?? '',
    iv: iv.toString('base64url'),
    ciphertext: ciphertext.toString('base64url'),
    tag: cipher.getAuthTag().toString('base64url'),
  };
}
