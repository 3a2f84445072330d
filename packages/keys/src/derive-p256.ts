/**
 * Derives P-256 private keys. BigInt arithmetic on the scalar is not constant-time; it runs once
 * per derived key, inside the trusted environment (CPU side channels are outside the threat
 * model).
 */
import { createECDH, createPrivateKey, type KeyObject } from 'node:crypto';
import { assert, concatBytes, fromHex, type Secret } from '@witan/core';

/** Bytes of input for one scalar: at least 64 bits more than the order has (FIPS 186-5 A.2.1). */
export const P256_SEED_BYTES = 48;

/** Order of the P-256 group (FIPS 186-5 / SP 800-186 section 3.2.1.3). */
const P256_ORDER = 0xffffffff00000000ffffffffffffffffbce6faada7179e84f3b9cac2fc632551n;

// PrivateKeyInfo (RFC 5208) around ECPrivateKey (RFC 5915) for id-ecPublicKey on prime256v1, with
// a 32-byte scalar before and a 65-byte uncompressed point after PKCS8_MIDDLE.
const PKCS8_HEAD = fromHex(
  '308187020100301306072a8648ce3d020106082a8648ce3d030107046d306b0201010420',
);
const PKCS8_MIDDLE = fromHex('a144034200');

/**
 * Makes a private key from 48 uniformly random bytes by FIPS 186-5 A.2.1 (extra random bits):
 * d = (c mod (n - 1)) + 1. Wipes its input.
 */
export function p256KeyFromUniformBytes(uniform: Secret): KeyObject {
  assert(uniform.byteLength === P256_SEED_BYTES, 'a scalar is made from 48 bytes');
  const c = BigInt(`0x${Buffer.from(uniform.expose()).toString('hex')}`);
  const d = (c % (P256_ORDER - 1n)) + 1n;
  const scalar = fromHex(d.toString(16).padStart(64, '0'));
  const ecdh = createECDH('prime256v1');
  ecdh.setPrivateKey(scalar);
  const point = ecdh.getPublicKey(null, 'uncompressed');
  const pkcs8 = concatBytes(PKCS8_HEAD, scalar, PKCS8_MIDDLE, point);
  try {
    return createPrivateKey({ key: Buffer.from(pkcs8.buffer), format: 'der', type: 'pkcs8' });
  } finally {
    uniform.wipe();
    scalar.fill(0);
    pkcs8.fill(0);
  }
}
