/** Which RSA keys Witan encrypts to. */
import { createPublicKey, type KeyObject } from 'node:crypto';

/**
 * OpenSSL imports any two numbers as an RSA key. It fails only when it encrypts to an even modulus,
 * and with the exponent 1 it leaves the plaintext readable.
 */
export function isRsaRecipient(key: KeyObject, bitsMin: number, bitsMax: number): boolean {
  const { modulusLength: bits = 0, publicExponent } = key.asymmetricKeyDetails ?? {};
  if (key.asymmetricKeyType !== 'rsa' || bits < bitsMin || bits > bitsMax) return false;
  const { n = '' } = (key.type === 'public' ? key : createPublicKey(key)).export({ format: 'jwk' });
  return publicExponent === 65_537n && (Buffer.from(n, 'base64url').at(-1) ?? 0) % 2 === 1;
}
